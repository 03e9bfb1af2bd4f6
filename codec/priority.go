package codec

import "fmt"

// Priority says how much a voter should lead. The zero value is PriorityNormal.
type Priority uint8

// The priorities. A voter leads only if no voter with a higher one can.
const (
	PriorityNormal Priority = 0
	PriorityHigh   Priority = 1
	PriorityLow    Priority = 2
)

var priorityNames = [...]string{PriorityNormal: "normal", PriorityHigh: "high", PriorityLow: "low"}

// String returns "high", "normal" or "low".
func (p Priority) String() string {
	if p > PriorityLow {
		return fmt.Sprintf("priority(%d)", uint8(p))
	}
	return priorityNames[p]
}

// MarshalText returns the priority's name.
func (p Priority) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText parses a priority's name.
func (p *Priority) UnmarshalText(text []byte) error {
	for i, name := range priorityNames {
		if name == string(text) {
			*p = Priority(i)
			return nil
		}
	}
	return fmt.Errorf("priority %q: it must be high, normal or low", text)
}

// Stance says whether a voter wants to lead at present.
type Stance uint8

// The stances.
const (
	StanceWilling Stance = 0
	StanceUnfit   Stance = 1 // it would lead badly: its disk is full or slow, or it does not reach a majority
	StanceResigns Stance = 2 // it hands over, or has just done so, although it has not failed
)
