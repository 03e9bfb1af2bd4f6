// Package admission admits nodes to a restricted group for a credential: a signed token that fits a rule of the group, or
// anything that the program's own check accepts. A Newcomer shows the credential, and the Desk of a member checks it and
// writes a permit. Only this package knows the JOSE library. docs/admission.md is the manual.
package admission

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/status"
)

// Limits of rules. They bound the work for one token.
const (
	MaxRules    = 64 // in a group
	maxClaims   = 32 // in a rule
	maxRuleText = 1024
)

// CheckRule returns a rule with its keys as a JWK set, or says what is wrong with it. It does not check the name.
func CheckRule(r status.Rule) (status.Rule, error) {
	switch {
	case r.Right < codec.RightRead || r.Right > codec.RightOperate:
		return r, fmt.Errorf("the right is %v: read, write or operate are allowed", r.Right)
	case r.Replica && r.Right == codec.RightOperate:
		return r, errors.New("it is for replicas, and has the right to operate: a replica may read or write")
	case r.Issuer == "" && r.Keys == "":
		return r, errors.New("it needs an issuer or keys")
	case r.Audience == "":
		return r, errors.New("it needs an audience: otherwise a token for any other service would admit a node")
	case len(r.Claims) == 0:
		return r, errors.New("it needs a claim, such as sub: otherwise each user of the issuer could join")
	case len(r.Claims) > maxClaims:
		return r, fmt.Errorf("it has %d claims, at most %d are allowed", len(r.Claims), maxClaims)
	}
	err := errors.Join(checkText("the issuer", r.Issuer), checkText("the audience", r.Audience), checkText("the claim with the peer id", r.PeerClaim))
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		if name == "" || r.Claims[name] == "" {
			return r, fmt.Errorf("the claim %.100q has an empty name or value", name)
		}
		err = errors.Join(err, checkText("the name of a claim", name), checkText("the value of a claim", r.Claims[name]))
	}
	if err != nil {
		return r, err
	}
	if r.Keys != "" {
		r.Keys, err = publicKeySet(r.Keys)
		return r, err
	}
	u, err := url.Parse(r.Issuer)
	if err != nil || !fetchable(u, true) || strings.ContainsAny(r.Issuer, "?#") {
		return r, errors.New("the issuer must be a URL with https, or with http on loopback, and without a user or a query; give any other issuer with its keys")
	}
	return r, nil
}

func checkText(what, s string) error {
	if len(s) > maxRuleText || codec.Printable(s) != s {
		return fmt.Errorf("%s: at most %d bytes of printable text are allowed", what, maxRuleText)
	}
	if slip := text.Slip(s); slip != nil {
		return fmt.Errorf("%s: %w", what, slip)
	}
	return nil
}

// fetchable reports whether keys may be fetched from a URL. plain allows http on loopback.
func fetchable(u *url.URL, plain bool) bool {
	ip, _ := netip.ParseAddr(u.Hostname())
	local := ip.IsLoopback() || u.Hostname() == "localhost"
	return u.Hostname() != "" && u.User == nil && (u.Scheme == "https" || u.Scheme == "http" && plain && local)
}

// Describe returns the demands of a rule, for people.
func Describe(r status.Rule) string {
	from := "tokens of " + r.Issuer
	if r.Keys != "" {
		keys, _ := parseKeySet([]byte(r.Keys)) // CheckRule has made it
		from = fmt.Sprintf("tokens that are signed by the stored keys (%s)", keyNames(keys))
		if r.Issuer != "" {
			from += " of " + r.Issuer
		}
	}
	var claims []string
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		claims = append(claims, name+"="+r.Claims[name])
	}
	if r.PeerClaim != "" {
		claims = append(claims, "the peer id in "+r.PeerClaim)
	}
	return fmt.Sprintf("%s for %s with %s", from, r.Audience, strings.Join(claims, ", "))
}

// claimAt returns a claim by its name. A name that begins with a slash is a path into nested objects (RFC 6901).
func claimAt(claims map[string]any, name string) any {
	path, nested := strings.CutPrefix(name, "/")
	if !nested {
		return claims[name]
	}
	var at any = claims
	for step := range strings.SplitSeq(path, "/") {
		object, _ := at.(map[string]any)
		at = object[strings.NewReplacer("~1", "/", "~0", "~").Replace(step)]
	}
	return at
}

// says reports whether a claim has a value, or is a list that has it. Numbers and booleans count as they are written.
func says(claim any, want string) bool {
	switch c := claim.(type) {
	case string:
		return c == want
	case json.Number:
		return c.String() == want
	case bool:
		return strconv.FormatBool(c) == want
	case []any:
		return slices.ContainsFunc(c, func(item any) bool { return says(item, want) })
	}
	return false
}
