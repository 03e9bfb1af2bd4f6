package codec

// The messages of the bond protocol, /logmesh/2/bond. Both ends prove that they
// know the group key before any other stream is served. Proof, Accept and Refuse
// are sealed with that key; see p2p.
type (
	// Hello opens a bond, from both sides.
	Hello struct {
		Group GroupID `cbor:"1,keyasint"`
		Nonce Hash    `cbor:"2,keyasint"` // fresh random bytes
	}

	// Proof is the dialer's proof of the group key, with what it runs.
	Proof struct {
		MAC     Hash   `cbor:"1,keyasint"` // HMAC-SHA-256, see p2p
		Log     LogID  `cbor:"2,keyasint"` // zero: not known yet
		Machine string `cbor:"3,keyasint"` // the format of the log's entries
		Version uint64 `cbor:"4,keyasint"` // the newest that the dialer speaks
		// Before has the logs that ended with the recoveries before Log, if the dialer
		// knows them. A listener that still has one of them learns so that it has
		// ended.
		Before []Recovery `cbor:"5,keyasint,omitempty"`
		// Oldest is the oldest version that the dialer speaks. Only /logmesh/2/bond has it.
		Oldest uint64 `cbor:"6,keyasint,omitempty"`
	}

	// Accept is the listener's proof, which completes the bond.
	Accept struct {
		MAC     Hash   `cbor:"1,keyasint"`
		Log     LogID  `cbor:"2,keyasint"`
		Machine string `cbor:"3,keyasint"`
		Version uint64 `cbor:"4,keyasint"` // the newest that the listener speaks
	}

	// Refuse refuses a bond with a peer that has the right key, because Field differs.
	Refuse struct {
		Field  string `cbor:"1,keyasint"` // "machine", "log", "version", "identity" or "busy"
		Ours   string `cbor:"2,keyasint"` // the value of the sender
		Theirs string `cbor:"3,keyasint"` // the value that the receiver stated
		// Ended is the index of the recovery that ended the receiver's log.
		Ended Index `cbor:"4,keyasint,omitempty"`
	}
)

// LatestVersion returns the newest version of the protocol that this program speaks.
// Two peers use the lower of their versions. A changed message needs a new version, and is
// sent only to peers that speak it: FORMATS.md has the rules and the versions.
func LatestVersion() uint64 { return CallerVersion }

// LinkVersion is the version that has the messages for far and slow links. FORMATS.md lists them.
const LinkVersion = 7

// ClockVersion is the version from which on voters tell each other their wall clocks.
const ClockVersion = 6

// NewestVersion is the version that logmesh 0.2.0 speaks.
//
// Deprecated: use LatestVersion.
const NewestVersion = 5

// RestrictedVersion is the version that members of restricted groups have to speak.
const RestrictedVersion = 5

// ProtocolVersion is the version that logmesh 0.1.0 speaks.
//
// Deprecated: use LatestVersion.
const ProtocolVersion = 3

// OldestVersion is the oldest version that this program speaks. The log of older programs has
// other entries.
const OldestVersion = 3

// The messages of Raft streams, /logmesh/1/raft: one long-lived stream per peer
// and direction. The receiver answers on the stream's other half.
type (
	// RaftOpen is the first frame of a Raft stream.
	RaftOpen struct {
		Group GroupID `cbor:"1,keyasint"`
		Log   LogID   `cbor:"2,keyasint"`
		Nonce uint64  `cbor:"3,keyasint"`
		From  RaftID  `cbor:"4,keyasint"`
		To    RaftID  `cbor:"5,keyasint"`
	}

	// RaftBatch carries marshalled raftpb.Messages.
	RaftBatch struct {
		Messages [][]byte `cbor:"1,keyasint"`
	}

	// NotMe answers a stream that was opened for another raft id. The receiver has a
	// new id, because its directory was lost or it was added again.
	NotMe struct {
		Asked RaftID `cbor:"1,keyasint"`
		Mine  RaftID `cbor:"2,keyasint"`
	}

	// RemovedAt tells a sender that it is no longer a member.
	RemovedAt struct {
		Index Index `cbor:"1,keyasint"`
	}

	// Progress is sent to the other members each second. The leader uses it, and the
	// others show it.
	Progress struct {
		PendingSnapshot Index       `cbor:"1,keyasint"` // index of the held MsgSnap; 0: none
		Blocks          uint64      `cbor:"2,keyasint"` // synced blocks
		RaftApplied     Index       `cbor:"3,keyasint"`
		MachineApplied  Index       `cbor:"4,keyasint"`
		Digest          BlockDigest `cbor:"5,keyasint"`
		Time            int64       `cbor:"6,keyasint"`           // the group's time, in Unix nanoseconds, if the sender leads or passes it on; else 0
		Clock           int64       `cbor:"7,keyasint,omitempty"` // the sender's wall clock, in Unix nanoseconds, from a voter to a voter; else 0

		// For the choice of the leader. Only bonds of version 7 carry these, and all but Priority go from a voter to a voter.
		Priority  Priority `cbor:"8,keyasint,omitempty"`
		Majority  uint32   `cbor:"9,keyasint,omitempty"` // the sender's round trip to a majority of the voters, in microseconds; 0: unknown
		Stance    Stance   `cbor:"10,keyasint,omitempty"`
		Successor RaftID   `cbor:"11,keyasint,omitempty"` // to which the sender hands over for its priority or distance; 0: none

		// Rests says that the sender is an observer whose progress has not changed lately. Its leader may then send few heartbeats.
		Rests bool `cbor:"12,keyasint,omitempty"`
	}
)

// Compressed takes the place of a RaftBatch or a Propose on a far or slow link. Only bonds of version 7 carry it.
type Compressed struct {
	Frame []byte `cbor:"1,keyasint"` // zstd of the whole frame, with its head
}

// Open is the first frame of a sync or call stream.
type Open struct {
	Group GroupID `cbor:"1,keyasint"`
	Log   LogID   `cbor:"2,keyasint"`
	Nonce uint64  `cbor:"3,keyasint"`
}

// BlockRange is the blocks [From, To).
type BlockRange struct {
	_    struct{} `cbor:",toarray"`
	From uint64
	To   uint64
}

// Len returns the number of blocks.
func (r BlockRange) Len() uint64 { return r.To - r.From }

// BlockDigest is the digest at the end of block Block. Digest is zero when
// there is none yet.
type BlockDigest struct {
	_      struct{} `cbor:",toarray"`
	Block  uint64
	Digest Digest
}

// SizedRoot is the root of the block tree over [0, Blocks).
type SizedRoot struct {
	_      struct{} `cbor:",toarray"`
	Blocks uint64
	Root   Hash
}

// WantRange is a range of a lease's list.
type WantRange struct {
	_      struct{} `cbor:",toarray"`
	From   uint64
	To     uint64
	Proved bool // the requester has the leaves already
}

// Limits of the sync messages.
const (
	MaxHeld      = 16      // ranges in an offer or End
	MaxSizes     = 8       // tree sizes in a request
	MaxRanges    = 64      // ranges in one Fetch or Extend
	ProofGroup   = 32      // number of blocks whose leaves are sent together
	maxFrontier  = 128     // hashes on one side of a proof group
	maxMachine   = 256     // bytes of Proof.Machine
	maxReason    = 1024    // bytes of a text for people, or of a value in Refuse
	maxField     = 32      // bytes of the name in Refuse
	MaxProposals = 1024    // commands in one Propose
	MaxRaftBatch = 1024    // messages in one RaftBatch
	MaxProposal  = 1 << 20 // bytes of commands in one Propose of more than one
)

// These are the messages of a catch-up. An AvailabilityRequest is sent on the group
// topic, and the others on sync streams, /logmesh/1/sync. A requester opens the stream
// with Open, gets an AvailabilityReply, and then requests leases. A peer that receives
// a request by gossip opens a separate stream, writes Open and AvailabilityReply, and
// closes it.
type (
	// AvailabilityRequest asks peers for their blocks.
	AvailabilityRequest struct {
		Group     GroupID  `cbor:"1,keyasint"`
		Log       LogID    `cbor:"2,keyasint"`
		Nonce     uint64   `cbor:"3,keyasint"` // identifies the sync session
		Requester PeerID   `cbor:"4,keyasint"`
		Sizes     []uint64 `cbor:"5,keyasint,omitempty"` // tree sizes to attest
		// Mark asks the receiver to make a checkpoint when it has applied this index.
		Mark Index `cbor:"6,keyasint,omitempty"`
	}

	// AvailabilityReply has the blocks of a peer.
	AvailabilityReply struct {
		Nonce     uint64       `cbor:"1,keyasint"`
		Held      []BlockRange `cbor:"2,keyasint"` // ascending, apart
		Head      Head         `cbor:"3,keyasint"`
		Rounded   SizedRoot    `cbor:"4,keyasint"` // at the head rounded down to ProofGroup
		Roots     []SizedRoot  `cbor:"5,keyasint,omitempty"`
		Committed Cursor       `cbor:"6,keyasint"`
		Horizon   Index        `cbor:"7,keyasint"` // lowest index that its Raft still sees
		Voter     bool         `cbor:"8,keyasint"`
		Leader    bool         `cbor:"9,keyasint"`
		Digest    BlockDigest  `cbor:"10,keyasint"`

		Bytes      uint64     `cbor:"11,keyasint,omitempty"` // size of the blocks in Held
		Applied    Index      `cbor:"12,keyasint,omitempty"` // by the state
		StateBytes uint64     `cbor:"13,keyasint,omitempty"` // size of the state
		Mark       Index      `cbor:"14,keyasint,omitempty"` // a checkpoint at this index is being made
		Checkpoint Checkpoint `cbor:"15,keyasint,omitzero"`  // the newest one
	}

	// Fetch opens a lease. Lease numbers grow within a stream.
	Fetch struct {
		Lease  uint64      `cbor:"1,keyasint"`
		Tree   uint64      `cbor:"2,keyasint"` // tree size to prove against; 0: no leaves wanted
		Zstd   bool        `cbor:"3,keyasint"` // blocks are wanted compressed, if that is shorter
		Leaves bool        `cbor:"4,keyasint"` // leaves only, no blocks
		Ranges []WantRange `cbor:"5,keyasint"`
		// Checkpoint asks for pages of the checkpoint at this index instead of blocks.
		Checkpoint Index `cbor:"6,keyasint,omitempty"`
		// Outlines allows an Outline in place of a page. Only bonds of LinkVersion carry it.
		Outlines bool `cbor:"7,keyasint,omitempty"`
	}

	// Extend adds ranges to an open lease: at the end of its list, or before all
	// that is not sent yet. Seq counts Extend and Trim of a lease together, from 1.
	Extend struct {
		Lease  uint64      `cbor:"1,keyasint"`
		Seq    uint64      `cbor:"2,keyasint"`
		Ranges []WantRange `cbor:"3,keyasint"`
		Zstd   bool        `cbor:"4,keyasint"` // as in Fetch, for all that is not sent yet
		// First has the ranges sent before the rest of the list. They have no place
		// in it, and no Trim takes them back.
		First bool `cbor:"5,keyasint,omitempty"`
		// Reopen has the lease go on if it has just ended with EndDone. The requester ignores that End. From LinkVersion on.
		Reopen bool `cbor:"6,keyasint,omitempty"`
	}

	// Trim cuts the lease's list at place Place. Places count blocks from the
	// list's beginning.
	Trim struct {
		Lease uint64 `cbor:"1,keyasint"`
		Seq   uint64 `cbor:"2,keyasint"`
		Place uint64 `cbor:"3,keyasint"`
	}

	// Cancel ends a lease; End answers it.
	Cancel struct {
		Lease uint64 `cbor:"1,keyasint"`
	}

	// Leaves proves one group of ProofGroup aligned blocks: left ‖ leaves ‖ right
	// give the root over [0, Tree).
	Leaves struct {
		Lease  uint64 `cbor:"1,keyasint"`
		Group  uint64 `cbor:"2,keyasint"`
		Tree   uint64 `cbor:"3,keyasint"`
		Leaves []Hash `cbor:"4,keyasint"`
		Left   []Hash `cbor:"5,keyasint"`
		Right  []Hash `cbor:"6,keyasint"`
		// Digests has the sender's digest after each block of the group, or none. The digests have no proof, so they are only
		// hints. It needs LinkVersion.
		Digests []Digest `cbor:"7,keyasint,omitempty"`
	}

	// Blocks carries one block. Data is the canonical encoding, or zstd of it.
	// It is written by hand (AppendBlocksHead, DecodeBlocks) so that stored
	// bytes go out and come in without a copy.
	Blocks struct {
		Lease  uint64 `cbor:"1,keyasint"`
		Number uint64 `cbor:"2,keyasint"`
		Zstd   bool   `cbor:"3,keyasint"`
		Data   []byte `cbor:"4,keyasint"`
	}

	// End closes a lease.
	End struct {
		Lease      uint64       `cbor:"1,keyasint"`
		Seq        uint64       `cbor:"2,keyasint"` // last Extend or Trim that was seen
		Sent       uint64       `cbor:"3,keyasint"` // blocks sent under this lease
		Last       uint64       `cbor:"4,keyasint"` // the last block sent, if Sent > 0
		Reason     EndReason    `cbor:"5,keyasint"`
		RetryAfter uint64       `cbor:"6,keyasint"` // milliseconds, with EndBusy
		Held       []BlockRange `cbor:"7,keyasint"`
		Head       Head         `cbor:"8,keyasint"`
		Horizon    Index        `cbor:"9,keyasint"`
		Digest     BlockDigest  `cbor:"10,keyasint"`
	}
)

// EndReason says why a lease ended.
type EndReason uint8

// The reasons.
const (
	EndDone        EndReason = 1 // everything was sent
	EndTrimmed     EndReason = 2 // everything up to the trim point was sent
	EndCancelled   EndReason = 3
	EndUnavailable EndReason = 4 // the next block is not here, or the peer is leaving
	EndBusy        EndReason = 5 // too many sessions; come back after RetryAfter
	EndRefused     EndReason = 6 // the requester broke the protocol
)

func (r EndReason) String() string {
	names := [...]string{EndDone: "done", EndTrimmed: "trimmed", EndCancelled: "cancelled", EndUnavailable: "unavailable", EndBusy: "busy", EndRefused: "refused"}
	if int(r) < len(names) && names[r] != "" {
		return names[r]
	}
	return "unknown"
}

// The messages of calls, /logmesh/1/call: a stream carries Open, one question
// and one answer.
type (
	// Join asks to be added to the group.
	Join struct {
		RaftID RaftID   `cbor:"1,keyasint"`
		Role   Role     `cbor:"2,keyasint"` // RoleStandby or RoleObserver
		Addrs  []string `cbor:"3,keyasint"`
		Cursor Cursor   `cbor:"4,keyasint"` // where the joiner's Raft opened
	}

	// Leave asks to be removed.
	Leave struct {
		RaftID RaftID `cbor:"1,keyasint"`
	}

	// Propose hands entry data, each a command envelope, to the leader. Without
	// commands it asks any member whether its disk has room for some.
	Propose struct {
		Commands [][]byte `cbor:"1,keyasint"`
		// Only bonds of version 7 carry these.
		Number uint64 `cbor:"2,keyasint,omitempty"` // rises with each proposal of a client session; 0: the proposal has no order
		After  uint64 `cbor:"3,keyasint,omitempty"` // Number of the proposal that the leader must have accepted first; 0: none
	}

	// ReadIndex asks the leader for an index at which a read is linearizable.
	ReadIndex struct{}

	// Members asks for the configuration.
	Members struct{}

	// Remove asks to remove a member.
	Remove struct {
		RaftID RaftID `cbor:"1,keyasint"`
	}

	// Promote asks to make a standby a voter.
	Promote struct {
		RaftID  RaftID `cbor:"1,keyasint"`
		Instead RaftID `cbor:"2,keyasint,omitempty"` // the voter that becomes a standby for it; 0: none
	}

	// Transfer asks the leader to hand leadership to a voter.
	Transfer struct {
		RaftID RaftID `cbor:"1,keyasint"`
	}

	// Retarget asks to change how many voters the group wants.
	Retarget struct {
		Voters uint64 `cbor:"1,keyasint"`
	}

	// Return asks the leader whether a node that was removed may join under another raft id.
	// Only bonds of version 4 carry it.
	Return struct {
		RaftID RaftID `cbor:"1,keyasint"` // under which it was removed
	}

	// Restrict asks to restrict the group to its members. Only bonds of version 5 carry it and the following questions.
	Restrict struct{}

	// SetRight asks to change the right of a member.
	SetRight struct {
		RaftID RaftID `cbor:"1,keyasint"`
		Right  Right  `cbor:"2,keyasint"`
		Ends   uint64 `cbor:"3,keyasint,omitempty"` // as in Grant
	}

	// Revoke asks to remove all members that came by an invitation. The invitation itself has to be deleted before.
	Revoke struct {
		Invitation string `cbor:"1,keyasint"`
	}

	// Present shows that the sender was invited to a restricted group. It counts as long as the bond.
	Present struct {
		Invitation string `cbor:"1,keyasint"` // its name
		// Signature is that of the invitation's key over InvitationText. So only the sender can use it.
		Signature []byte `cbor:"2,keyasint"`
		Ephemeral bool   `cbor:"3,keyasint,omitempty"` // the sender does not return after its end
	}

	// Keys asks a node which group keys it accepts.
	Keys struct{}

	// Answer answers every call.
	Answer struct {
		Status CallStatus    `cbor:"1,keyasint"`
		Leader PeerID        `cbor:"2,keyasint,omitempty"` // a hint, with CallNotLeader
		Reason string        `cbor:"3,keyasint,omitempty"` // for people, when the status is not CallOK
		Index  Index         `cbor:"4,keyasint,omitempty"` // of the configuration, or of the removal; ReadIndex: to read at; Propose: how many were accepted
		Config Configuration `cbor:"5,keyasint"`           // of what asks for the membership or changes it
		Keys   []Hash        `cbor:"6,keyasint,omitempty"` // Keys: the ids of the keys

		Signature []byte `cbor:"7,keyasint,omitempty"` // Sign: over Claim.Text
	}
)

// MaxKeys is the number of group keys that a node can accept at a time.
const MaxKeys = 8

// CallStatus says how a call went.
type CallStatus uint8

// The statuses.
const (
	CallOK          CallStatus = 1 // Propose: accepted, not yet decided
	CallNotLeader   CallStatus = 2
	CallNoQuorum    CallStatus = 3 // the leader cannot commit what it has; with a Reason: because disks are full
	CallRefused     CallStatus = 4 // not possible; Reason says why
	CallUnavailable CallStatus = 5 // not now, or not done yet; try again
	CallRemoved     CallStatus = 6 // Join: the raft id was removed, at Index, and will not be added again
	CallOutOfOrder  CallStatus = 7 // Propose with a Number: not accepted, because of the proposals before or after it
)

// GroupTag says in an announcement that a node takes part in a group.
type GroupTag struct {
	Group GroupID `cbor:"1,keyasint"`
	Log   LogID   `cbor:"2,keyasint"`
	Role  Role    `cbor:"3,keyasint"` // 0: not a member yet

	// Services has the names of the streams and functions that the node offers to the group's
	// members, one in a line, sealed with the group key.
	Services []byte `cbor:"4,keyasint,omitempty"`
}

// Limits of an announcement.
const (
	MaxGroups         = 32
	MaxTags           = 16
	MaxTagBytes       = 64
	MaxServices       = 64
	MaxServiceBytes   = 128
	MaxSealedServices = 12 << 10 // bytes, of all groups
)

// Announcement makes a node known on the network topic. Its signature is that
// of the gossip message that carries it.
type Announcement struct {
	Peer    PeerID     `cbor:"1,keyasint"`
	Addrs   []string   `cbor:"2,keyasint"`
	Seq     uint64     `cbor:"3,keyasint"` // grows with each announcement of a peer: microseconds of its clock since 1970, or more
	Groups  []GroupTag `cbor:"4,keyasint"`
	Version uint64     `cbor:"5,keyasint"`

	Tags     []string `cbor:"6,keyasint,omitempty"`
	Services []string `cbor:"7,keyasint,omitempty"` // streams and functions that the node offers to the network
}

// Connect is the first message on a stream of package mesh. It names a service: a stream or a
// function.
type Connect struct {
	Group   GroupID `cbor:"1,keyasint"` // zero: the service is offered to the network
	Service string  `cbor:"2,keyasint"`

	// Tags are those of a replica, which makes no announcements. Only bonds of NameVersion carry them. The pointer keeps Connect comparable.
	Tags *[]string `cbor:"3,keyasint,omitempty"`
}

// Challenge asks a process to prove that it runs. A process sends it when a member has refused it as a duplicate.
type Challenge struct {
	Group GroupID `cbor:"1,keyasint"`
	Nonce Hash    `cbor:"2,keyasint"`
	Place string  `cbor:"3,keyasint"` // where the refused process runs, for people
}

// Statement answers a Challenge.
type Statement struct {
	Process   []byte `cbor:"1,keyasint"` // the beginning of the signer's nonces in Hello
	Place     string `cbor:"2,keyasint"` // where the signer runs, for people
	Signature []byte `cbor:"3,keyasint"` // made with the identity key
}

// The sizes of a Statement's fields.
const (
	processBytes   = 12
	signatureBytes = 64
)

// Punch is a step of two nodes that make a direct connection through their routers.
type Punch struct {
	Addrs    []string `cbor:"1,keyasint,omitempty"` // of the sender's QUIC sockets
	Obstacle Obstacle `cbor:"2,keyasint,omitempty"`
	Dial     bool     `cbor:"3,keyasint,omitempty"` // the receiver sends the handshake
}

// Obstacle is what a node knows to stand in the way of a direct connection. 0 and unknown values mean nothing.
type Obstacle uint8

// The obstacles.
const (
	ObstacleNoQUIC      Obstacle = iota + 1 // the node has no QUIC socket
	ObstacleNoUDP                           // no relay answers over UDP
	ObstaclePortsChange                     // a relay sees the socket at another port
	ObstacleUnmapped                        // no relay listens on QUIC, so the outer port is a guess
)
