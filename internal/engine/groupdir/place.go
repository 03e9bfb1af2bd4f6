package groupdir

import (
	"encoding/base32"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// GroupsDir is the name of the directory with the groups of a node.
const GroupsDir = "groups"

// A group has a directory in the node's directory "groups". The directory has
// the name of the group, escaped as in a URL. Some file systems refuse certain names, or
// confuse them with those of other groups. Such names are written in base32 after a
// comma, which an escaped name never contains.
var (
	base32Name = base32.NewEncoding("0123456789abcdefghijklmnopqrstuv").WithPadding(base32.NoPadding)
	unportable = regexp.MustCompile(`(?i)^\.|\.$|:|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)`) // hidden, and what Windows refuses
)

const (
	base32Prefix = ","
	longestName  = 200 // bytes of an escaped name. In base32, 128 bytes have 205
)

// Path returns the directory of a group's member in a node's directory, whether it exists or not.
func Path(data, group string) string {
	groups := filepath.Join(data, GroupsDir)
	entries, _ := os.ReadDir(groups) // without them, Open fails or makes the first
	has := func(is func(name string) bool) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return is(e.Name()) })
	}
	plain, coded := url.PathEscape(group), base32Prefix+base32Name.EncodeToString([]byte(group))
	switch {
	case has(func(name string) bool { return name == coded }):
		return filepath.Join(groups, coded)
	case has(func(name string) bool { return name == plain }), isLegacyDots(groups, group):
		return filepath.Join(groups, plain)
	case len(plain) > longestName, unportable.MatchString(plain), has(func(name string) bool { return strings.EqualFold(name, plain) }):
		return filepath.Join(groups, coded)
	}
	return filepath.Join(groups, plain)
}

// HasGroups reports whether the node of a data directory has taken part in a group.
func HasGroups(data string) bool {
	entries, _ := os.ReadDir(filepath.Join(data, GroupsDir)) // a new directory lacks it
	return len(entries) > 0
}

// isLegacyDots reports whether an older version put the ledger of the group . or .. into
// the directory of that name.
func isLegacyDots(groups, group string) bool {
	if group != "." && group != ".." {
		return false
	}
	entries, _ := os.ReadDir(filepath.Join(groups, group))
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "LOCK" && e.Type().IsRegular() })
}

// Groups returns the names of the groups in a node's directory.
func Groups(data string) (names []string, err error) {
	entries, err := os.ReadDir(filepath.Join(data, GroupsDir))
	for _, e := range entries {
		name, err := url.PathUnescape(e.Name())
		if coded, ok := strings.CutPrefix(e.Name(), base32Prefix); ok {
			var text []byte
			text, err = base32Name.DecodeString(coded)
			name = string(text)
		}
		if err == nil && e.IsDir() {
			names = append(names, name)
		}
	}
	return names, err
}
