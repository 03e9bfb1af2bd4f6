package api

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/logmesh/logmesh/internal/ops/kv"
)

// conditionOf returns a request's condition on the value of a key.
func conditionOf(r *http.Request, key string) (c kv.Condition, err error) {
	c.Key = key
	if c.Match, err = tagsOf(r, "If-Match"); err == nil {
		c.NoneMatch, err = tagsOf(r, "If-None-Match")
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
