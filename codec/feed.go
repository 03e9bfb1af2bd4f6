package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ReplicaVersion is the version that has the messages for replicas.
const ReplicaVersion = 8

// Limits of the messages for replicas.
const (
	MaxFeedBytes   = 1 << 20 // of the entries' data in a Feed with more than one
	MaxFeedEntries = 1 << 14
	MaxFeeders     = 8      // that a Feed names
	MaxServers     = 32     // in a Feed
	MaxReplicas    = 512    // in one Follow or Feed
	MaxPlaces      = 10_000 // replicas that one node feeds
	MaxWait        = 30_000 // milliseconds of Follow.Wait
	KeyNameBytes   = 4      // the first bytes of a group key's id, which name the key
	MaxProgram     = 64     // bytes of Replica.Program
)

// maxFeedEncoding limits Feed.Entries. An entry takes at most 15 bytes besides its data.
const maxFeedEncoding = MaxEntryData + 15*MaxFeedEntries

// Claim is what voters sign for replicas: the log up to an index, a head, or the state at an index, a checkpoint.
type Claim struct {
	Log    LogID  `cbor:"1,keyasint"`
	Index  Index  `cbor:"2,keyasint"`
	Blocks uint64 `cbor:"3,keyasint"` // whole blocks up to Index, or the pages of the checkpoint
	Root   Hash   `cbor:"4,keyasint"` // of the tree over them

	// Only a head has these.
	Open   Hash   `cbor:"5,keyasint,omitzero"`  // HashEntries of the entries behind the blocks
	Time   int64  `cbor:"6,keyasint,omitempty"` // the group's, in Unix nanoseconds
	Leader PeerID `cbor:"7,keyasint,omitempty"`
}

// IsHead reports whether the claim is about the log.
func (c Claim) IsHead() bool { return c.Leader != "" }

// After reports whether c is a newer head than other.
func (c Claim) After(other Claim) bool {
	return c.Index > other.Index || c.Index == other.Index && c.Time > other.Time
}

// Checkpoint returns the checkpoint of a claim that is no head.
func (c Claim) Checkpoint() Checkpoint {
	return Checkpoint{Index: c.Index, Pages: c.Blocks, Root: c.Root}
}

// Text returns what a voter of a group signs with its identity key.
func (c Claim) Text(group GroupID) []byte {
	text := append([]byte("logmesh/1/claim\n"), group[:]...)
	text = append(text, c.Log[:]...)
	text = binary.BigEndian.AppendUint64(text, uint64(c.Index))
	text = binary.BigEndian.AppendUint64(text, c.Blocks)
	text = append(append(text, c.Root[:]...), c.Open[:]...)
	text = binary.BigEndian.AppendUint64(text, uint64(c.Time))
	return append(text, c.Leader...)
}

// Signature is that of a voter over Claim.Text.
type Signature struct {
	_     struct{} `cbor:",toarray"`
	Peer  PeerID
	Bytes []byte
}

// Signed is a claim with signatures. The zero value means none.
type Signed struct {
	Claim      Claim       `cbor:"1,keyasint"`
	Signatures []Signature `cbor:"2,keyasint"`
}

// IsZero reports whether there is no claim.
func (s Signed) IsZero() bool { return s.Claim == Claim{} && len(s.Signatures) == 0 }

// Contact says where a server or a feeder is reached, and what a server offers to the group.
type Contact struct {
	Peer     PeerID   `cbor:"1,keyasint"`
	Addrs    []string `cbor:"2,keyasint,omitempty"` // multiaddrs, without /p2p
	Services []string `cbor:"3,keyasint,omitempty"` // streams and functions
	Tags     []string `cbor:"4,keyasint,omitempty"`
}

// Replica is what a replica reports of itself. Nothing proves it.
type Replica struct {
	Peer    PeerID `cbor:"1,keyasint,omitempty"` // the parent sets it
	Parent  PeerID `cbor:"2,keyasint,omitempty"` // the same
	Applied Index  `cbor:"3,keyasint,omitempty"`
	Lag     uint32 `cbor:"4,keyasint,omitempty"` // age of the applied head in milliseconds
	Stale   bool   `cbor:"5,keyasint,omitempty"` // there is no such head, or it is too old
	Program string `cbor:"6,keyasint,omitempty"` // its version
	Keys    []byte `cbor:"7,keyasint,omitempty"` // KeyNameBytes for each group key that it accepts
	Places  uint32 `cbor:"8,keyasint,omitempty"` // how many replicas it would feed; 0: it is a leaf
	Name    string `cbor:"9,keyasint,omitempty"` // only bonds of NameVersion carry it
}

// Ask says what a Follow asks for.
type Ask uint8

// The questions. Only the first two take a place at the parent.
const (
	AskEntries  Ask = 1 // a head, and the entries up to it
	AskHeads    Ask = 2 // a head alone: the sender catches up, or is a server
	AskProbe    Ask = 3 // the newest head, and whether there is room
	AskConfig   Ask = 4 // the configuration
	AskReplicas Ask = 5 // the replicas below the receiver
)

// FeedStatus says how a Follow went.
type FeedStatus uint8

// The statuses.
const (
	FeedOK          FeedStatus = 1
	FeedFull        FeedStatus = 2 // there is no place
	FeedDenied      FeedStatus = 3 // the sender has no right, as far as the receiver knows
	FeedOtherLog    FeedStatus = 4
	FeedUnavailable FeedStatus = 5 // the receiver feeds nobody now; Reason says why
)

// The messages of /logmesh/1/feed. After Open, a stream carries one Follow and its Feed at a time.
type (
	// Follow is a request of a replica to its parent, or of a member to a server.
	Follow struct {
		Ask   Ask   `cbor:"1,keyasint"`
		Log   LogID `cbor:"2,keyasint,omitzero"`
		Index Index `cbor:"3,keyasint,omitempty"` // the last entry that the sender has

		// The answer comes when there are entries, or else after Wait milliseconds. If Time is not 0, it also comes for a
		// head that is newer than one with Index and Time.
		Wait uint32 `cbor:"4,keyasint,omitempty"`
		Time int64  `cbor:"5,keyasint,omitempty"`

		// State asks for a signed checkpoint. The answer comes as soon as there is one with another index than Checkpoint.
		State      bool  `cbor:"6,keyasint,omitempty"`
		Checkpoint Index `cbor:"7,keyasint,omitempty"`

		Servers uint64  `cbor:"8,keyasint,omitempty"` // Feed.ServersSum of the list that the sender has
		Move    bool    `cbor:"9,keyasint,omitempty"` // asks for feeders with room
		Self    Replica `cbor:"10,keyasint,omitzero"`

		// A feeder says where it is reached, how many places are free, and by turns who its leaves are.
		Addrs  []string  `cbor:"11,keyasint,omitempty"`
		Free   uint32    `cbor:"12,keyasint,omitempty"`
		Leaves []Replica `cbor:"13,keyasint,omitempty"`

		After PeerID `cbor:"14,keyasint,omitempty"` // AskReplicas: the list begins behind this id

		Feeders []Contact `cbor:"15,keyasint,omitempty"` // with Move, from a server to the leader: its feeders with room
	}
	// Feed answers a Follow.
	Feed struct {
		Status  FeedStatus `cbor:"1,keyasint"`
		Reason  string     `cbor:"2,keyasint,omitempty"` // for people
		Head    Signed     `cbor:"3,keyasint,omitzero"`
		Age     uint32     `cbor:"4,keyasint,omitempty"` // of the head, in milliseconds
		Entries []byte     `cbor:"5,keyasint,omitempty"` // AppendEntries of those behind Follow.Index, up to the head; none if they are too many

		Mark       Index  `cbor:"6,keyasint,omitempty"` // the voters make a checkpoint there
		Checkpoint Signed `cbor:"7,keyasint,omitzero"`  // for Follow.State

		Servers    []Contact `cbor:"8,keyasint,omitempty"` // unless the sender of Follow has them
		ServersSum uint64    `cbor:"9,keyasint,omitempty"`
		Feeders    []Contact `cbor:"10,keyasint,omitempty"` // with room; for Follow.Move and with FeedFull
		Orphan     bool      `cbor:"11,keyasint,omitempty"` // the sender is a feeder without a server

		Config     Configuration `cbor:"12,keyasint,omitzero"`  // AskConfig
		Invitation Present       `cbor:"13,keyasint,omitzero"`  // the same: by which the sender was invited, if it was
		Replicas   []Replica     `cbor:"14,keyasint,omitempty"` // AskReplicas: sorted by id. The list goes on if these are MaxReplicas
	}
)

// The calls for replicas. Only bonds of ReplicaVersion carry them.
type (
	// Sign is the leader's request to a voter to sign a claim. Answer.Signature has the result.
	Sign struct {
		Claim Claim `cbor:"1,keyasint"`
		Mark  Index `cbor:"2,keyasint,omitempty"` // asks for a checkpoint there
	}
	// Enroll is a replica's request to the leader of a restricted group to admit it.
	Enroll struct{}
)

func (*Follow) frameType() FrameType { return TypeFollow }
func (*Feed) frameType() FrameType   { return TypeFeed }
func (*Sign) frameType() FrameType   { return TypeSign }
func (*Enroll) frameType() FrameType { return TypeEnroll }

func (*Enroll) check() error { return nil }
func (m *Sign) check() error { return errors.Join(m.Claim.check(), checkIndex(m.Mark)) }

func (c Claim) check() error {
	if c.Time < 0 {
		return errors.New("a time before 1970")
	}
	return errors.Join(checkIndex(c.Index), checkBlocks(c.Blocks), checkText("leader", string(c.Leader), maxPeer))
}

func (s *Signed) check() error {
	for _, x := range s.Signatures {
		if len(x.Bytes) != signatureSize {
			return fmt.Errorf("a signature of %d bytes, not %d", len(x.Bytes), signatureSize)
		}
		if err := checkPeer(x.Peer); err != nil {
			return err
		}
	}
	return errors.Join(s.Claim.check(), checkCount("signatures", len(s.Signatures), MaxVoters+1)) // one more while a voter is replaced
}

func (r *Replica) check() error {
	if len(r.Keys)%KeyNameBytes != 0 {
		return fmt.Errorf("%d bytes of names of keys", len(r.Keys))
	}
	return errors.Join(checkText("peer id", string(r.Peer), maxPeer), checkText("peer id", string(r.Parent), maxPeer), checkIndex(r.Applied),
		checkText("name", r.Name, MaxNodeName),
		checkText("version", r.Program, MaxProgram), checkCount("keys", len(r.Keys)/KeyNameBytes, MaxKeys), checkCount("places", int(min(r.Places, MaxPlaces+1)), MaxPlaces))
}

func checkReplicas(list []Replica) error {
	for i := range list {
		if err := errors.Join(checkPeer(list[i].Peer), list[i].check()); err != nil {
			return err
		}
	}
	return checkCount("replicas", len(list), MaxReplicas)
}

func checkContacts(list []Contact, limit int) error {
	for _, c := range list {
		err := errors.Join(checkPeer(c.Peer), checkAddrs(c.Addrs),
			checkTexts("services", c.Services, MaxServices, MaxServiceBytes), checkTexts("tags", c.Tags, MaxTags, MaxTagBytes))
		if err != nil {
			return err
		}
	}
	return checkCount("contacts", len(list), limit)
}

func (m *Follow) check() error {
	if m.Ask < AskEntries || m.Ask > AskReplicas {
		return fmt.Errorf("unknown question %d", m.Ask)
	}
	if m.Time < 0 || m.Wait > MaxWait || m.Free > m.Self.Places {
		return fmt.Errorf("a time of %d, a wait of %d ms, and %d free places of %d", m.Time, m.Wait, m.Free, m.Self.Places)
	}
	return errors.Join(checkIndex(m.Index, m.Checkpoint), m.Self.check(), checkAddrs(m.Addrs), checkReplicas(m.Leaves),
		checkText("peer id", string(m.After), maxPeer), checkContacts(m.Feeders, MaxFeeders))
}

func (m *Feed) check() error {
	if m.Status < FeedOK || m.Status > FeedUnavailable {
		return fmt.Errorf("unknown status %d", m.Status)
	}
	if config, list, rest := len(m.Config.Members) > 0, len(m.Replicas) > 0, len(m.Entries)+len(m.Servers)+len(m.Feeders) > 0; config && list || (config || list) && rest {
		return errors.New("answers to several questions")
	}
	if m.Invitation.Invitation != "" || len(m.Invitation.Signature) > 0 {
		if err := m.Invitation.check(); err != nil {
			return err
		}
	}
	return errors.Join(checkText("reason", m.Reason, maxReason), m.Head.check(), m.Checkpoint.check(), checkIndex(m.Mark), m.Config.check(),
		checkContacts(m.Servers, MaxServers), checkContacts(m.Feeders, MaxFeeders), checkReplicas(m.Replicas),
		checkCount("bytes of entries", len(m.Entries), maxFeedEncoding))
}

// AppendEntries appends the term, the kind and the data of each entry to dst, as a CBOR sequence.
func AppendEntries(dst []byte, entries []Entry) []byte {
	for i := range entries {
		e := &entries[i]
		dst = appendCBORHead(appendCBORHead(dst, cborUint, uint64(e.Term)), cborUint, uint64(e.Kind))
		dst = append(appendCBORHead(dst, cborBytes, uint64(len(e.Data))), e.Data...)
	}
	return dst
}

// DecodeEntries decodes the output of AppendEntries, whose first entry has an index. The entries refer to data. It takes at
// most MaxFeedEntries. Errors wrap ErrMessage.
func DecodeEntries(data []byte, first Index) (entries []Entry, err error) {
	for r := (cborReader{rest: data}); len(r.rest) > 0; {
		e := Entry{Index: first + Index(len(entries)), Term: Term(r.uint()), Kind: Kind(min(r.uint(), uint64(KindConfig)+1)), Data: r.bytes(MaxEntryData)}
		entries = append(entries, e)
		if err := errors.Join(r.err, CheckEntry(e), checkCount("entries", len(entries), MaxFeedEntries)); err != nil {
			return nil, fmt.Errorf("%w: entry %d: %w", ErrMessage, e.Index, err)
		}
	}
	return entries, nil
}

// HashEntries returns Claim.Open for the entries behind the last whole block.
func HashEntries(entries []Entry) Hash { return taggedHash(domainOpen, AppendEntries(nil, entries)) }
