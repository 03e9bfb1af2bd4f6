package codec

import (
	"errors"
	"fmt"
)

// Limits of the messages about a page's rows.
const (
	FingerprintBytes = 2
	MaxOutlineRows   = 32 << 10
	MaxOutlineKey    = 8 << 10 // bytes
	MaxOutlines      = 64      // of a lease, whose pages have not been sent
)

// These messages let a requester build a page from its own rows. Only bonds of LinkVersion carry them.
type (
	// Outline describes the rows of a page. The requester answers with WantRows, and then gets Blocks.
	Outline struct {
		Lease        uint64 `cbor:"1,keyasint"`
		Number       uint64 `cbor:"2,keyasint"`
		First        []byte `cbor:"3,keyasint"` // key of the first row
		Last         []byte `cbor:"4,keyasint"` // key of the last row
		Fingerprints []byte `cbor:"5,keyasint"` // FingerprintBytes for each row
	}

	// WantRows asks for the rows of a page that the requester lacks.
	WantRows struct {
		Lease  uint64 `cbor:"1,keyasint"`
		Number uint64 `cbor:"2,keyasint"`
		// Runs has counts in unsigned LEB128: in turn of rows that the requester has, and of rows that it lacks.
		Runs []byte `cbor:"3,keyasint"`
		Own  Hash   `cbor:"4,keyasint"` // Leaf of the rows that it has
	}
)

func (*Outline) frameType() FrameType  { return TypeOutline }
func (*WantRows) frameType() FrameType { return TypeWantRows }

func (m *Outline) check() error {
	if n := len(m.Fingerprints); n == 0 || n%FingerprintBytes != 0 {
		return fmt.Errorf("%d bytes of fingerprints", n)
	}
	return errors.Join(checkBlocks(m.Number), checkCount("rows", len(m.Fingerprints)/FingerprintBytes, MaxOutlineRows),
		checkCount("bytes of a key", max(len(m.First), len(m.Last)), MaxOutlineKey))
}

func (m *WantRows) check() error {
	return errors.Join(checkBlocks(m.Number), checkCount("bytes of runs", len(m.Runs), MaxOutlineRows+2))
}
