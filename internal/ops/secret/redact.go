package secret

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// Removed stands in a text in place of a secret.
const Removed = "(removed)"

// forms match the secrets that show what they are. The first group of each stays.
var forms = []*regexp.Regexp{
	regexp.MustCompile(`(logmesh1:)[A-Za-z0-9_-]+`),              // a ticket
	regexp.MustCompile(`(lmtok_)[A-Za-z0-9]+`),                   // a token of the group
	regexp.MustCompile(`(lmpass_)[A-Za-z0-9]+`),                  // a pass for a relay
	regexp.MustCompile(`()eyJ[\w-]{6,}\.[\w-]{6,}\.[\w-]*`),      // a signed token
	regexp.MustCompile(`(Bearer +)[A-Za-z0-9._~+/=-]{6,}`),       // a token in a header, but not the word TOKEN
	regexp.MustCompile(`()[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=`), // a group key: 32 bytes in base64
}

// Redact returns a text without tickets, tokens of the group, signed tokens, passes, and keys in the form of `logmesh key new`.
func Redact(text string) string {
	for _, form := range forms {
		text = form.ReplaceAllString(text, "${1}"+Removed)
	}
	return text
}

// piece is the length of the shortest part of a secret that a Redactor removes. Shorter ones occur in ordinary text.
const piece = 12

// Redactor removes what Redact removes, and the secrets that it was told, also if they were cut.
// The zero value knows none.
type Redactor struct{ known []string }

// Add adds a secret, which is removed as it is, in quotes, in base64 and in hexadecimal.
func (r *Redactor) Add(secret []byte) {
	if len(secret) < piece {
		return
	}
	digits := hex.EncodeToString(secret)
	r.add(string(secret))
	r.known = append(r.known, base64.StdEncoding.EncodeToString(secret), base64.URLEncoding.EncodeToString(secret), digits, strings.ToUpper(digits))
}

// add adds a text as it is, and as Go and JSON quote it.
func (r *Redactor) add(text string) {
	inGo := strconv.Quote(text)
	inJSON, _ := json.Marshal(text) // each string can be encoded
	r.known = append(r.known, text, inGo[1:len(inGo)-1], string(inJSON[1:len(inJSON)-1]))
}

var (
	peerID   = regexp.MustCompile(`12D3KooW[1-9A-Za-z]{0,44}`)
	word     = regexp.MustCompile(`[A-Za-z0-9+/=_-]{20,}`)
	digits   = regexp.MustCompile(`[0-9a-fA-F]{24,}|[A-Z2-7]{20,}`) // hexadecimal, or base32
	password = regexp.MustCompile(`(?s)^(?:[^:@]*://)?(.*:.*@)`)
)

// Suspect adds the parts of a user's input that may be a secret in the wrong place: the password of
// an address, and long random words. Peer ids and the names of existing files are no secrets.
func (r *Redactor) Suspect(input string) {
	if m := password.FindStringSubmatch(input); m != nil && !strings.HasPrefix(m[1], "unix:") {
		r.add(m[1])
	}
	for _, w := range word.FindAllString(peerID.ReplaceAllString(missingPart(input), " "), -1) {
		if isMixed(w) {
			r.known = append(r.known, w)
		} else {
			r.known = append(r.known, digits.FindAllString(w, -1)...)
		}
	}
}

// isMixed reports whether a word changes between capitals, small letters and digits as often as base64 does.
// That is at about two of three characters.
func isMixed(word string) bool {
	class := func(c byte) byte { return c >> 5 } // digits, capitals and small letters have their own quarters of ASCII
	changes := 0
	for i := 1; i < len(word); i++ {
		if class(word[i]) != class(word[i-1]) {
			changes++
		}
	}
	return 3*changes >= len(word) && word != strings.ToLower(word) && word != strings.ToUpper(word)
}

// missingPart returns the end of a path that does not exist.
func missingPart(path string) string {
	slashed := filepath.ToSlash(path)
	for end := len(path); end > 0; end = strings.LastIndex(slashed[:end], "/") {
		if _, err := os.Lstat(path[:end]); err == nil {
			return path[min(end+1, len(path)):]
		}
	}
	return path
}

// fileName matches paths as people choose them: short names in lower case, or one with an extension.
var fileName = regexp.MustCompile(`^[/\\]?([a-z0-9._-]{1,15}[/\\])*([a-z0-9._-]{0,15}|[^:]*\.[a-z]{2,8})$`)

// SuspectFile is Suspect for the path of a file with a secret. If the file is missing and the path
// looks like none, it may be the secret itself.
func (r *Redactor) SuspectFile(path string) {
	if missing := missingPart(path); len(missing) >= piece && !fileName.MatchString(missing) {
		r.add(missing)
	}
}

// Text returns s without secrets.
func (r *Redactor) Text(s string) string {
	s = Redact(s)
	hidden := make([]bool, len(s))
	for _, secret := range r.known {
		n := min(piece, len(secret))
		for i := 0; i+n <= len(secret); i++ {
			mark(hidden, s, secret[i:i+n])
		}
	}
	var out strings.Builder
	for i := range len(s) {
		switch {
		case !hidden[i]:
			out.WriteByte(s[i])
		case i == 0 || !hidden[i-1]:
			out.WriteString(Removed)
		}
	}
	return out.String()
}

// mark sets the places of all occurrences of part in s.
func mark(hidden []bool, s, part string) {
	for from := 0; ; from++ {
		i := strings.Index(s[from:], part)
		if i < 0 {
			return
		}
		from += i
		for j := range len(part) {
			hidden[from+j] = true
		}
	}
}
