package p2p

import "strings"

// ReasonKind names the reasons of Group.Unreachable on which a caller acts.
type ReasonKind int

// The kinds of reasons.
const (
	ReasonOther  ReasonKind = iota
	ReasonSilent            // the peer has a bond, but does not answer
	ReasonNoPass            // a keyless relay has no pass of the group
)

// The errors of these kinds begin with these words. Keep them: the reason may come from a node of another version.
const (
	silentWords = "it no longer answers"
	noPassWords = "the relay has no pass"
)

// KindOf returns the kind of a reason of Group.Unreachable. A node's API gives only the text of a reason.
func KindOf(reason string) ReasonKind {
	switch {
	case strings.HasPrefix(reason, silentWords):
		return ReasonSilent
	case strings.Contains(reason, noPassWords): // a reason lists the failures at all addresses
		return ReasonNoPass
	}
	return ReasonOther
}
