package codec

import (
	"errors"
	"fmt"
)

// MaxCredential limits Credential.Secret, in bytes.
const MaxCredential = 32 << 10

// groupKeySize is the size of a group key in bytes.
const groupKeySize = 32

// Credential asks a member of a restricted group to admit the sender, which may lack the group key.
type Credential struct {
	Group     GroupID `cbor:"1,keyasint"`
	Secret    []byte  `cbor:"2,keyasint,omitempty"` // a signed token, or what the program checks; empty: the sender asks to keep its admission
	Replica   bool    `cbor:"3,keyasint,omitempty"` // the sender is a replica
	Ephemeral bool    `cbor:"4,keyasint,omitempty"` // the sender does not return after its end
}

// Admission answers a Credential.
type Admission struct {
	Status AdmissionStatus `cbor:"1,keyasint"`
	Reason string          `cbor:"2,keyasint,omitempty"`
	Key    []byte          `cbor:"3,keyasint,omitempty"` // the group key, if a Secret was accepted
}

// AdmissionStatus is the outcome of a Credential.
type AdmissionStatus uint8

// The outcomes.
const (
	AdmissionOK          AdmissionStatus = 1
	AdmissionRefused     AdmissionStatus = 2 // the sender needs another credential
	AdmissionUnavailable AdmissionStatus = 3 // not now; try again
	AdmissionUnable      AdmissionStatus = 4 // this node admits nobody; ask another one
)

func (*Credential) frameType() FrameType { return TypeCredential }
func (*Admission) frameType() FrameType  { return TypeAdmission }

func (m *Credential) check() error {
	return checkCount("bytes of a credential", len(m.Secret), MaxCredential)
}

func (m *Admission) check() error {
	switch {
	case m.Status < AdmissionOK || m.Status > AdmissionUnable:
		return fmt.Errorf("unknown status %d", m.Status)
	case len(m.Key) != 0 && len(m.Key) != groupKeySize:
		return errors.New("a group key of a wrong length")
	}
	return checkText("reason", m.Reason, maxReason)
}

// PresentPermit returns what a node presents that was admitted for a credential. It needs no signature: the group has a row with
// the node's peer id.
func PresentPermit(ephemeral bool) *Present {
	return &Present{Invitation: PermitName, Signature: make([]byte, signatureSize), Ephemeral: ephemeral}
}

// PermitName is the Present.Invitation of PresentPermit. No invitation has this name, because of the space at its start.
const PermitName = " permit"
