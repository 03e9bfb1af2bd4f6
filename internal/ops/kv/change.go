package kv

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// Change writes keys if all its conditions hold.
type Change struct {
	If     []Condition
	Set    []Setting
	Delete []string
}

// Setting is a new value of a key.
type Setting struct {
	Key   string
	Value []byte
	For   time.Duration // the lifetime; 0: none
}

// Condition is what must be true of the value of a key (RFC 9110, section 13).
type Condition struct {
	Key       string
	Match     []string // the tags of If-Match, or "*"; nil: not sent
	NoneMatch []string // the tags of If-None-Match
}

// ETag is the entity tag of a value.
func ETag(value []byte) string {
	sum := sha256.Sum256(value)
	return `"` + hex.EncodeToString(sum[:]) + `"`
}

// Matched checks Match. It uses the strong comparison, which never matches a weak tag.
func (c *Condition) Matched(value []byte, found bool) bool {
	return c.Match == nil || found && (slices.Contains(c.Match, "*") || slices.Contains(c.Match, ETag(value)))
}

// NoneMatched checks NoneMatch. It uses the weak comparison: it ignores W/, which a proxy adds when it compresses.
func (c *Condition) NoneMatched(value []byte, found bool) bool {
	if c.NoneMatch == nil || !found {
		return true
	}
	if slices.Contains(c.NoneMatch, "*") {
		return false
	}
	tag := ETag(value)
	return !slices.Contains(c.NoneMatch, tag) && !slices.Contains(c.NoneMatch, "W/"+tag)
}

// ConditionError is the number of a condition that does not hold, from 0. errors.Is also finds it in a
// *machine.RejectedError.
type ConditionError int

func (e ConditionError) Error() string { return fmt.Sprintf("condition %d does not hold", int(e)) }

// maxCompared limits the values that the leader reads for the conditions of one Change, in bytes. Other requests wait
// meanwhile.
const maxCompared = 4 << 20

// apply makes the change, and reports whether the key of a condition had a value.
func (c *Change) apply(tx *machine.Tx) (existed bool, err error) {
	size := 0
	for i := range c.If {
		condition := &c.If[i]
		value, found := rows.Get(tx, condition.Key)
		if size += len(value); size > maxCompared && machine.StateTx(tx).Exact {
			return false, state.ErrOlder // so the caller's node runs it
		}
		if !condition.Matched(value, found) || !condition.NoneMatched(value, found) {
			return false, ConditionError(i)
		}
		existed = existed || found
	}
	for _, s := range c.Set {
		Set(tx, s.Key, s.Value, s.For)
	}
	for _, key := range c.Delete {
		rows.Delete(tx, key)
	}
	return existed, nil
}
