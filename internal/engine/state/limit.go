package state

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/logmesh/logmesh/codec"
)

// MaxWrites limits the writes of a transaction, in bytes: 1 MiB, and some room for a key.
// Leaders send heartbeats between entries, so an entry must not be large.
const MaxWrites = 1<<20 + 32<<10

// MaxSpare limits Tx.Spare, so that the writes still fit into a command.
const MaxSpare = 24 << 10

// maxKey limits the key of a row, in bytes, so that an entry can delete it when it expires.
const maxKey = 64 << 10

// KeyFits reports whether a row can have this key.
func KeyFits(key string) bool { return len(key) <= maxKey }

// RowFits reports whether a transaction can write this row alone.
func RowFits(key string, data []byte) bool { return len(key)+len(data)+8 <= MaxWrites }

// ErrTooLarge says that a transaction exceeds a limit: of its writes, of a key, of its request, or of its entry.
var ErrTooLarge = errors.New("the transaction is too large")

// limitError is an ErrTooLarge whose text names the limit.
type limitError string

func (e limitError) Error() string { return string(e) }
func (limitError) Unwrap() error   { return ErrTooLarge }

var (
	errWrites = limitError(fmt.Sprintf("the transaction writes more than %d MiB: use several, or keep large values elsewhere", MaxWrites>>20))
	errEntry  = limitError("the writes and the answer do not fit into one entry of the log")
)

func errKeySize(key string) error {
	return limitError(fmt.Sprintf("a key has %d bytes, at most %d are allowed", len(key), maxKey))
}

// CheckRequest returns an ErrTooLarge if an encoded Request does not fit into a command.
func CheckRequest(request []byte) error {
	if len(request) <= codec.MaxCommand {
		return nil
	}
	return limitError(fmt.Sprintf("the request has %d bytes, at most %d are allowed: use several, or keep large values elsewhere", len(request), codec.MaxCommand))
}

var keySizeText = regexp.MustCompile(`^a key has \d+ bytes, at most 65536 are allowed$`)

// IsLimitText reports whether an error with this text is an ErrTooLarge. Leaders of the releases send only this text.
func IsLimitText(text string) bool {
	return text == string(errWrites) || text == string(errEntry) || keySizeText.MatchString(text)
}
