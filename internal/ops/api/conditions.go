package api

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// conditions has a request's conditions on the value of a key (RFC 9110, section 13).
type conditions struct {
	match     []string // the tags of If-Match, or "*"; nil: not sent
	noneMatch []string // those of If-None-Match
}

func conditionsOf(r *http.Request) (c conditions, err error) {
	if c.match, err = tagsOf(r, "If-Match"); err == nil {
		c.noneMatch, err = tagsOf(r, "If-None-Match")
	}
	return c, err
}

// A list may have empty elements.
var (
	entityTag = regexp.MustCompile(`(?:W/)?"[^\x00-\x20"\x7f]*"`)
	tagList   = regexp.MustCompile(`^[ \t]*(?:` + entityTag.String() + `)?[ \t]*(?:,[ \t]*(?:` + entityTag.String() + `)?[ \t]*)*$`)
)

func tagsOf(r *http.Request, header string) ([]string, error) {
	lines := r.Header.Values(header)
	if len(lines) == 0 {
		return nil, nil
	}
	text := strings.Join(lines, ",")
	if strings.Trim(text, " \t") == "*" {
		return []string{"*"}, nil
	}
	tags := entityTag.FindAllString(text, -1)
	if len(tags) == 0 || !tagList.MatchString(text) {
		return nil, fail(CodeBadRequest, `send * or tags as ETag has them, with their quotes: "4c94…", "9f86…"`, "%s: %.200q is no list of entity tags", header, text)
	}
	return tags, nil
}

// sent reports whether the request has conditions.
func (c conditions) sent() bool { return c.match != nil || c.noneMatch != nil }

// matched uses the strong comparison, which never matches a weak tag.
func (c conditions) matched(v Value) bool {
	return c.match == nil || v.Found && (slices.Contains(c.match, "*") || slices.Contains(c.match, ETag(v.Data)))
}

// noneMatched uses the weak comparison. It ignores W/, which a proxy adds when it compresses.
func (c conditions) noneMatched(v Value) bool {
	return c.noneMatch == nil || !v.Found || !c.onlyAbsent() && !slices.Contains(c.noneMatch, ETag(v.Data)) && !slices.Contains(c.noneMatch, "W/"+ETag(v.Data))
}

// onlyAbsent reports whether the conditions can hold only if the key has no value.
func (c conditions) onlyAbsent() bool { return slices.Contains(c.noneMatch, "*") }

// writeIf sets the value of a key, or deletes it if value is nil, if the conditions
// hold. The conditions use tags, but the machine compares values. So writeIf reads the
// value, checks its tag, and swaps exactly this value. If there was another write
// meanwhile, it tries again. If the conditions require that there is no value, it does
// not read first.
func (s *Server) writeIf(ctx context.Context, key string, c conditions, value []byte) (Written, error) {
	for {
		var now Value
		if !c.onlyAbsent() {
			var err error
			if now, err = s.node.Store.Get(ctx, key, Strong); err != nil {
				return Written{}, err
			}
		}
		if !c.matched(now) || !c.noneMatched(now) {
			return Written{}, ErrSwapped(key)
		}
		swap := Swap{New: value}
		if now.Found {
			swap.Old = append([]byte{}, now.Data...) // never nil
		}
		done, err := s.node.Store.Swap(ctx, key, swap)
		if c.onlyAbsent() || !errors.Is(err, &Error{Code: CodePrecondition}) {
			return done, err
		}
	}
}
