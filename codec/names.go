package codec

import "errors"

// NameVersion is the version that has the names of nodes, and the tags of replicas.
const NameVersion = 9

// Limits of names.
const (
	MaxNodeName = 64  // bytes
	MaxNames    = 512 // in one AskNames or Names
)

// The messages of /logmesh/1/names. A stream carries Open, one AskNames and its Names. Names are not verified.
type (
	// AskNames tells the sender's name, and asks for that of the receiver.
	AskNames struct {
		Own   string   `cbor:"1,keyasint,omitempty"`
		Peers []PeerID `cbor:"2,keyasint,omitempty"` // other nodes whose names the sender wants
	}
	// Names answers an AskNames.
	Names struct {
		Own    string   `cbor:"1,keyasint,omitempty"`
		Others []string `cbor:"2,keyasint,omitempty"` // one for each of AskNames.Peers, which is empty if it is not known; or none
	}
)

func (*AskNames) frameType() FrameType { return TypeAskNames }
func (*Names) frameType() FrameType    { return TypeNames }

func (m *AskNames) check() error {
	for _, p := range m.Peers {
		if err := checkPeer(p); err != nil {
			return err
		}
	}
	return errors.Join(checkText("name", m.Own, MaxNodeName), checkCount("peers", len(m.Peers), MaxNames))
}

func (m *Names) check() error {
	return errors.Join(checkText("name", m.Own, MaxNodeName), checkTexts("names", m.Others, MaxNames, MaxNodeName))
}
