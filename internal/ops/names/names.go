// Package names has the names by which people know nodes. Each node chooses its own name, and nothing proves it. So a name
// gives no right, always stands beside an id, and never takes the place of one.
//
//	names.go   which names are valid, and which nodes a text means
//	labels.go  ids with their names, for people
//	book.go    the names that a node knows in a group, and their file
//	keeper.go  asks for missing names, and saves the book
//	log.go     adds names to log records
package names

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/text"
)

// shortID is the length of codec.PeerID.Short.
const shortID = 6

// idForm matches the beginning of a node's peer id, and a raft id.
var idForm = regexp.MustCompile(`^(12D3Ko|[0-9a-f]{16}$)`)

// Check returns why a node cannot have a name.
func Check(name string) error {
	switch slip := text.Slip(name); {
	case name == "":
		return errors.New("it is empty")
	case len(name) > codec.MaxNodeName:
		return fmt.Errorf("it has %d bytes, and at most %d are allowed", len(name), codec.MaxNodeName)
	case slip != nil:
		return slip
	case codec.Printable(name) != name:
		return errors.New("it has characters that cannot be printed")
	case idForm.MatchString(name):
		return errors.New("it looks like a peer id or a raft id")
	}
	return nil
}

// First returns the first valid name, or an empty string.
func First(names ...string) string {
	for _, name := range names {
		if name != "" && Check(name) == nil {
			return name
		}
	}
	return ""
}

// random matches the results of RandomInvitation.
var random = regexp.MustCompile(`^ticket-[a-z2-7]{8}$`)

// RandomInvitation returns a name for an invitation that has none.
func RandomInvitation() string { return "ticket-" + strings.ToLower(rand.Text()[:8]) }

// OfInvitation returns the name that an invitation gives to its nodes. A random one gives none.
func OfInvitation(name string) string {
	if random.MatchString(name) {
		return ""
	}
	return First(name)
}

// Host returns the name of the host, cut to the length of a name. It may be invalid.
func Host() string {
	name, _ := os.Hostname() // a node needs no name
	return cut(name)
}

func cut(name string) string {
	for len(name) > codec.MaxNodeName {
		_, size := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-size]
	}
	return name
}

// IsID reports whether a text is a peer's id, or an end of it that is no shorter than its short id. Such a text never means a name.
func IsID(peer codec.PeerID, text string) bool {
	return string(peer) == text || len(text) >= shortID && inID(peer, text)
}

func inID(peer codec.PeerID, text string) bool {
	return strings.HasPrefix(string(peer), text) || strings.HasSuffix(string(peer), text)
}

// Match returns the nodes that a text means. These are the nodes for which IsID holds, if there are any. Otherwise they are
// the nodes with that name, and those whose ids begin or end with the text. of returns a node's id and name.
func Match[T any](nodes []T, text string, of func(T) (codec.PeerID, string)) []T {
	byID := slices.ContainsFunc(nodes, func(n T) bool {
		peer, _ := of(n)
		return IsID(peer, text)
	})
	return slices.DeleteFunc(slices.Clone(nodes), func(n T) bool {
		peer, name := of(n)
		return !inID(peer, text) && (byID || name != text)
	})
}
