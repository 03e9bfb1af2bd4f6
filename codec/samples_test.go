package codec

import (
	"bytes"
	"math"
	"strings"
)

// sample is a message with the name under which golden files pin its bytes.
type sample struct {
	name string
	m    Message
}

// hashOf is a hash that is easy to see in hexadecimal: the byte b, 32 times.
func hashOf(b byte) Hash { return Hash(bytes.Repeat([]byte{b}, 32)) }

func hashesOf(n int, first byte) []Hash {
	out := make([]Hash, n)
	for i := range out {
		out[i] = hashOf(first + byte(i))
	}
	return out
}

const (
	alice = PeerID("12D3KooWAlice")
	bob   = PeerID("12D3KooWBob")
)

func sampleClaim() Claim {
	return Claim{Log: hashOf(0x44), Index: 19, Root: hashOf(5), Open: hashOf(6), Time: 1_800_000_000e9, Leader: alice}
}

func sampleConfig() Configuration {
	return Configuration{Index: 17, Target: 3, Log: hashOf(0x44), Members: []Member{
		{RaftID: 0x0102030405060708, Peer: alice, Role: RoleVoter, Addrs: []string{"/ip4/192.0.2.1/tcp/4001", "/ip4/192.0.2.1/udp/4001/quic-v1"}},
		{RaftID: 0xf102030405060708, Peer: bob, Role: RoleObserver},
	}, Removed: []Removal{{RaftID: 9, Index: 12}, {RaftID: 1 << 60, Index: 17}}}
}

// recovered is sampleConfig after two recoveries.
func recovered() Configuration {
	c := sampleConfig()
	c.Before = []Recovery{{Log: hashOf(0x42), Index: 9}, {Log: hashOf(0x43), Index: 17}}
	return c
}

// restricted is sampleConfig of a restricted group.
func restricted() Configuration {
	c := sampleConfig()
	c.Restricted = true
	c.Members[1].Grant = Grant{Right: RightRead, Invitation: "web", Ends: 1_800_000_000}
	return c
}

// samples has every message at least once, with its optional fields and without.
func samples() []sample {
	return append(append(bondSamples(), raftSamples()...), append(syncSamples(), callSamples()...)...)
}

func bondSamples() []sample {
	return []sample{
		{"Hello", &Hello{Group: hashOf(0x11), Nonce: hashOf(0x22)}},
		{"Proof", &Proof{MAC: hashOf(0x33), Log: hashOf(0x44), Machine: "kv/1", Version: 1}},
		{"Proof no log", &Proof{MAC: hashOf(0x33), Machine: "kv/1", Version: 1}},
		{"Proof after a recovery", &Proof{MAC: hashOf(0x33), Log: hashOf(0x44), Machine: "kv/1", Version: 1, Before: recovered().Before}},
		{"Proof version 2", &Proof{MAC: hashOf(0x33), Log: hashOf(0x44), Machine: "kv/1", Version: 2, Oldest: 1}},
		{"Accept", &Accept{MAC: hashOf(0x55), Log: hashOf(0x44), Machine: "kv/1", Version: 1}},
		{"Refuse", &Refuse{Field: "machine", Ours: "kv/1", Theirs: "zähler/1"}},
		{"Refuse of a log that ended", &Refuse{Field: "log", Ours: hashOf(0x44).String(), Theirs: hashOf(0x43).String(), Ended: 17}},
		{"Announcement", &Announcement{
			Peer: alice, Addrs: []string{"/ip4/192.0.2.1/tcp/4001"}, Seq: 1 << 40,
			Groups: []GroupTag{{Group: hashOf(1), Log: hashOf(2), Role: RoleStandby}, {Group: hashOf(3)}}, Version: 1,
		}},
		{"Announcement bare", &Announcement{Peer: bob}},
		{"Announcement of services", &Announcement{
			Peer: bob, Groups: []GroupTag{{Group: hashOf(3), Services: []byte{1, 2}}}, Tags: []string{"eu"}, Services: []string{"stream/prices"},
		}},
		{"Connect", &Connect{Service: "stream/prices"}},
		{"Connect in a group", &Connect{Group: hashOf(3), Service: "function/quote"}},
		{"Challenge", &Challenge{Group: hashOf(3), Nonce: hashOf(4), Place: "/ip4/192.0.2.7/tcp/4001"}},
		{"Statement", &Statement{Process: []byte("twelve bytes"), Place: "/ip4/192.0.2.8/tcp/4001", Signature: make([]byte, signatureBytes)}},
		{"Punch", &Punch{Addrs: []string{"/ip4/192.0.2.7/udp/4001/quic-v1"}, Obstacle: ObstaclePortsChange}},
		{"Punch that asks for the handshake", &Punch{Dial: true}},
		{"Follow", &Follow{
			Ask: AskEntries, Log: hashOf(0x44), Index: 17, Wait: 30_000, Servers: 7, Self: Replica{Applied: 17, Lag: 80, Program: "v0.3.0", Keys: []byte{1, 2, 3, 4}},
		}},
		{"Follow of a feeder", &Follow{
			Ask: AskEntries, Log: hashOf(0x44), Index: 17, Wait: 1000, Time: 5, State: true, Self: Replica{Places: 500},
			Addrs: []string{"/ip4/192.0.2.9/tcp/4001"}, Free: 499, Leaves: []Replica{{Peer: bob, Stale: true}},
		}},
		{"Feed", &Feed{
			Status: FeedOK, Age: 40, Entries: AppendEntries(nil, []Entry{{Term: 2}, {Term: 2, Kind: KindCommand, Data: []byte("put")}}),
			Head:    Signed{Claim: sampleClaim(), Signatures: []Signature{{Peer: alice, Bytes: make([]byte, signatureSize)}}},
			Servers: []Contact{{Peer: alice, Services: []string{"function/report"}}}, ServersSum: 7,
		}},
		{"Feed with a configuration", &Feed{Status: FeedOK, Config: sampleConfig(), Invitation: Present{Invitation: "servers", Signature: make([]byte, signatureSize)}}},
		{"Credential", &Credential{Group: GroupID{1}, Secret: []byte("a.b.c"), Replica: true, Ephemeral: true}},
		{"Admission", &Admission{Status: AdmissionOK, Key: make([]byte, groupKeySize)}},
		{"Admission that is refused", &Admission{Status: AdmissionRefused, Reason: "the token expired"}},
		{"Sign", &Sign{Claim: sampleClaim(), Mark: 25}},
		{"Answer with a signature", &Answer{Status: CallOK, Signature: make([]byte, signatureSize)}},
		{"Enroll", &Enroll{}},
		{"Follow with a name", &Follow{Ask: AskHeads, Self: Replica{Name: "till-7"}}},
		{"Connect of a replica", &Connect{Service: "stream/prices", Tags: &[]string{"oslo", "till"}}},
		{"AskNames", &AskNames{Own: "till-7", Peers: []PeerID{alice, bob}}},
		{"Names", &Names{Own: "server-1", Others: []string{"", "server-2"}}},
	}
}

func raftSamples() []sample {
	return []sample{
		{"RaftOpen", &RaftOpen{Group: hashOf(0x11), Log: hashOf(0x44), Nonce: 99, From: 1<<64 - 1, To: 1 << 32}},
		{"RaftBatch", &RaftBatch{Messages: [][]byte{{1, 2, 3}, {}, bytes.Repeat([]byte{7}, 24)}}},
		{"Compressed", &Compressed{Frame: []byte{0x28, 0xb5, 0x2f, 0xfd}}},
		{"RaftBatch empty", &RaftBatch{}},
		{"NotMe", &NotMe{Asked: 23, Mine: 24}},
		{"RemovedAt", &RemovedAt{Index: 255}},
		{
			"Progress",
			&Progress{
				PendingSnapshot: 256, Blocks: 65535, RaftApplied: 65536, MachineApplied: 1<<32 - 1,
				Digest: BlockDigest{Block: 65534, Digest: hashOf(0x66)}, Time: 1_700_000_000_000_000_000,
			},
		},
		{"Progress zero", &Progress{}},
	}
}

func syncSamples() []sample {
	head := Head{Blocks: 70, Last: 8960, Root: hashOf(0x70)}
	held := []BlockRange{{From: 0, To: 10}, {From: 12, To: 70}}
	return []sample{
		{"Open", &Open{Group: hashOf(0x11), Log: hashOf(0x44), Nonce: 7}},
		{"AvailabilityRequest", &AvailabilityRequest{Group: hashOf(0x11), Log: hashOf(0x44), Nonce: 7, Requester: alice, Sizes: []uint64{32, 64, 70}}},
		{"AvailabilityRequest no sizes", &AvailabilityRequest{Group: hashOf(0x11), Nonce: 7, Requester: alice}},
		{"AvailabilityReply", &AvailabilityReply{
			Nonce: 7, Held: held, Head: head, Rounded: SizedRoot{Blocks: 64, Root: hashOf(0x64)},
			Roots: []SizedRoot{{Blocks: 32, Root: hashOf(0x32)}}, Committed: Cursor{Index: 9000, Term: 5}, Horizon: 4000,
			Voter: true, Leader: true, Digest: BlockDigest{Block: 69, Digest: hashOf(0x66)},
		}},
		{"AvailabilityRequest with a mark", &AvailabilityRequest{Group: hashOf(0x11), Nonce: 7, Requester: alice, Mark: 9000}},
		{"AvailabilityReply with a checkpoint", &AvailabilityReply{
			Nonce: 7, Held: held, Head: head, Rounded: SizedRoot{Blocks: 64, Root: hashOf(0x64)}, Bytes: 1 << 20, Applied: 9000,
			StateBytes: 1 << 16, Mark: 9001, Checkpoint: Checkpoint{Index: 8999, Pages: 3, Root: hashOf(0x33)},
		}},
		{"Fetch pages", &Fetch{Lease: 1, Tree: 3, Ranges: []WantRange{{From: 0, To: 3}}, Checkpoint: 8999}},
		{"AvailabilityReply empty", &AvailabilityReply{Nonce: 7, Head: Head{Root: EmptyRoot()}}},
		{"Fetch", &Fetch{Lease: 1, Tree: 70, Zstd: true, Ranges: []WantRange{{From: 0, To: 32, Proved: true}, {From: 64, To: 70}}}},
		{"Fetch leaves only", &Fetch{Lease: 2, Tree: 70, Leaves: true, Ranges: []WantRange{{From: 0, To: 70}}}},
		{"Extend", &Extend{Lease: 1, Seq: 1, Ranges: []WantRange{{From: 70, To: 71}}}},
		{"Extend first", &Extend{Lease: 1, Seq: 2, Ranges: []WantRange{{From: 40, To: 41, Proved: true}}, First: true}},
		{"Trim", &Trim{Lease: 1, Seq: 2, Place: 33}},
		{"Cancel", &Cancel{Lease: 1}},
		{"Fetch outlines", &Fetch{Lease: 1, Tree: 3, Ranges: []WantRange{{From: 0, To: 3}}, Checkpoint: 8999, Outlines: true}},
		{"Outline", &Outline{Lease: 1, Number: 2, First: []byte("ta"), Last: []byte("tc"), Fingerprints: []byte{1, 2, 3, 4, 5, 6}}},
		{"WantRows", &WantRows{Lease: 1, Number: 2, Runs: []byte{1, 1, 1}, Own: hashOf(0x44)}},
		{"Leaves", &Leaves{Lease: 1, Group: 1, Tree: 70, Leaves: hashesOf(3, 0x80), Left: hashesOf(1, 0x90), Right: hashesOf(2, 0xa0)}},
		{"Leaves empty", &Leaves{Lease: 1}},
		{"Blocks", &Blocks{Lease: 1, Number: 300, Data: []byte("block")}},
		{"Blocks zstd", &Blocks{Lease: 1, Number: 1 << 40, Zstd: true, Data: bytes.Repeat([]byte{0x28}, 300)}},
		{"End", &End{Lease: 1, Seq: 2, Sent: 30, Last: 29, Reason: EndTrimmed, Held: held, Head: head, Horizon: 4000, Digest: BlockDigest{Block: 69, Digest: hashOf(0x66)}}},
		{"End busy", &End{Lease: 1, Reason: EndBusy, RetryAfter: 1500}},
	}
}

func callSamples() []sample {
	return []sample{
		{"Join", &Join{RaftID: 5, Role: RoleStandby, Addrs: []string{"/ip4/192.0.2.9/tcp/4001"}, Cursor: Cursor{Index: 8960, Term: 5}}},
		{"Join no address", &Join{RaftID: 5, Role: RoleObserver}},
		{"Leave", &Leave{RaftID: 5}},
		{"Propose", &Propose{Commands: [][]byte{{1}, {2, 3}}}},
		{"Propose empty", &Propose{}},
		{"Invoke", &Invoke{Command: []byte{2, 3}}},
		{"ReadIndex", &ReadIndex{}},
		{"Members", &Members{}},
		{"Remove", &Remove{RaftID: 5}},
		{"Promote", &Promote{RaftID: 5}},
		{"Promote instead", &Promote{RaftID: 5, Instead: 1 << 63}},
		{"Transfer", &Transfer{RaftID: 5}},
		{"Retarget", &Retarget{Voters: 5}},
		{"Return", &Return{RaftID: 5}},
		{"Restrict", &Restrict{}},
		{"SetRight", &SetRight{RaftID: 5, Right: RightWrite}},
		{"SetRight for a time", &SetRight{RaftID: 5, Right: RightRead, Ends: 1_800_000_000}},
		{"Revoke", &Revoke{Invitation: "web"}},
		{"Present", &Present{Invitation: "web", Signature: bytes.Repeat([]byte{0x51}, signatureSize)}},
		{"Present of an ephemeral node", &Present{Invitation: "web", Signature: bytes.Repeat([]byte{0x51}, signatureSize), Ephemeral: true}},
		{"Keys", &Keys{}},
		{"Answer with keys", &Answer{Status: CallOK, Keys: []Hash{hashOf(0x61)}}},
		{"Answer of a restricted group", &Answer{Status: CallOK, Index: 17, Config: restricted()}},
		{"Answer removed", &Answer{Status: CallRemoved, Index: 16}},
		{"Answer", &Answer{Status: CallOK, Index: 17, Config: sampleConfig()}},
		{"Answer after a recovery", &Answer{Status: CallOK, Index: 17, Config: recovered()}},
		{"Answer not leader", &Answer{Status: CallNotLeader, Leader: bob, Reason: "ask the leader"}},
		{"Answer bare", &Answer{Status: CallUnavailable}},
	}
}

// largest has, for every frame type, the message with the longest encoding that
// its check lets pass, as far as the frame's own limit does not bound it.
func largest() map[FrameType]Message {
	const number, index, word = maxBlockNumber, maxIndex, 1<<64 - 1
	hash := hashOf(0xff)
	addrs := repeat(MaxAddrs, strings.Repeat("a", MaxAddrBytes))
	peer := PeerID(strings.Repeat("p", maxPeer))
	name := strings.Repeat("i", MaxInvitationName)
	machine, reason := strings.Repeat("m", maxMachine), strings.Repeat("r", maxReason)
	digest := BlockDigest{Block: number, Digest: hash}
	head := Head{Blocks: number, Last: index, Root: hash}
	held := make([]BlockRange, MaxHeld)
	for i := range held {
		held[i] = BlockRange{From: 1<<40 + 2*uint64(i), To: 1<<40 + 2*uint64(i) + 1}
	}
	want := repeat(MaxRanges, WantRange{From: number - 1, To: number, Proved: true})
	cursor := Cursor{Index: index, Term: word}
	var members []Member
	for i := range MaxMembers {
		grant := Grant{Right: RightOperate, Invitation: name, Ends: word}
		members = append(members, Member{RaftID: 1<<63 + RaftID(i), Peer: peer, Role: RoleObserver, Addrs: addrs, Grant: grant})
	}
	removed := make([]Removal, MaxRemoved)
	for i := range removed {
		removed[i] = Removal{RaftID: 1 << 62, Index: index - MaxRemoved + Index(i) + 1}
	}
	var before []Recovery
	for i := range MaxBefore {
		before = append(before, Recovery{Log: hash, Index: index - MaxBefore + Index(i)})
	}
	root := SizedRoot{Blocks: number, Root: hash}
	claim := Claim{Log: hash, Index: index, Blocks: number, Root: hash, Open: hash, Time: math.MaxInt64, Leader: peer}
	signed := Signed{Claim: claim, Signatures: repeat(MaxVoters+1, Signature{Peer: peer, Bytes: make([]byte, signatureSize)})}
	contact := Contact{
		Peer: peer, Addrs: addrs, Tags: repeat(MaxTags, strings.Repeat("t", MaxTagBytes)), Services: repeat(MaxServices, strings.Repeat("s", MaxServiceBytes)),
	}
	replica := Replica{
		Peer: peer, Parent: peer, Applied: index, Lag: math.MaxUint32, Stale: true, Program: strings.Repeat("v", MaxProgram),
		Keys: make([]byte, MaxKeys*KeyNameBytes), Places: MaxPlaces, Name: name,
	}
	all := []Message{
		&Follow{
			Ask: AskEntries, Log: hash, Index: index, Wait: MaxWait, Time: math.MaxInt64, State: true, Checkpoint: index, Servers: word, Move: true, Self: replica,
			Addrs: addrs, Free: MaxPlaces, Leaves: repeat(MaxReplicas, replica), After: peer, Feeders: repeat(MaxFeeders, contact),
		},
		&Feed{
			Status: FeedOK, Reason: reason, Head: signed, Age: math.MaxUint32, Entries: make([]byte, maxFeedEncoding), Mark: index, Checkpoint: signed,
			Servers: repeat(MaxServers, contact), ServersSum: word, Feeders: repeat(MaxFeeders, contact), Orphan: true,
		},
		&Sign{Claim: claim, Mark: index},
		&Enroll{},
		&Invoke{Command: make([]byte, MaxInvocation)},
		&AskNames{Own: name, Peers: repeat(MaxNames, peer)},
		&Names{Own: name, Others: repeat(MaxNames, name)},
		&Hello{Group: hash, Nonce: hash},
		&Proof{MAC: hash, Log: hash, Machine: machine, Version: word, Before: before},
		&Accept{MAC: hash, Log: hash, Machine: machine, Version: word},
		&Refuse{Field: reason[:maxField], Ours: reason, Theirs: reason, Ended: index},
		&RaftOpen{Group: hash, Log: hash, Nonce: word, From: word, To: word},
		&Compressed{Frame: make([]byte, 3<<19-7)},
		&RaftBatch{Messages: repeat(MaxRaftBatch, bytes.Repeat([]byte{1}, (4<<20-4)/MaxRaftBatch-3))},
		&NotMe{Asked: word, Mine: word},
		&RemovedAt{Index: index},
		&Progress{PendingSnapshot: index, Blocks: number, RaftApplied: index, MachineApplied: index, Digest: digest, Time: math.MaxInt64},
		&Open{Group: hash, Log: hash, Nonce: word},
		&AvailabilityRequest{Group: hash, Log: hash, Nonce: word, Requester: peer, Sizes: repeat(MaxSizes, uint64(number)), Mark: index},
		&AvailabilityReply{
			Nonce: word, Held: held, Head: head, Rounded: root, Roots: repeat(MaxSizes, root),
			Committed: cursor, Horizon: index, Voter: true, Leader: true, Digest: digest,
			Bytes: word, Applied: index, StateBytes: word, Mark: index, Checkpoint: Checkpoint{Index: index, Pages: number, Root: hash},
		},
		&Fetch{Lease: word, Tree: number, Zstd: true, Leaves: true, Ranges: want, Checkpoint: index, Outlines: true},
		&Outline{
			Lease: word, Number: number, First: make([]byte, MaxOutlineKey), Last: make([]byte, MaxOutlineKey),
			Fingerprints: make([]byte, MaxOutlineRows*FingerprintBytes),
		},
		&WantRows{Lease: word, Number: number, Runs: make([]byte, MaxOutlineRows+2), Own: hash},
		&Extend{Lease: word, Seq: word, Ranges: want, Zstd: true, First: true},
		&Trim{Lease: word, Seq: word, Place: number},
		&Cancel{Lease: word},
		&Leaves{Lease: word, Group: number, Tree: number, Leaves: repeat(ProofGroup, hash), Left: repeat(maxFrontier, hash), Right: repeat(maxFrontier, hash)},
		&Blocks{Lease: word, Number: number, Zstd: true, Data: make([]byte, MaxBlock)},
		&End{Lease: word, Seq: word, Sent: number, Last: number, Reason: EndRefused, RetryAfter: word, Held: held, Head: head, Horizon: index, Digest: digest},
		&Join{RaftID: word, Role: RoleObserver, Addrs: addrs, Cursor: cursor},
		&Leave{RaftID: word},
		&Propose{Commands: repeat(MaxProposals, bytes.Repeat([]byte{1}, MaxProposal/MaxProposals))},
		&ReadIndex{},
		&Members{},
		&Remove{RaftID: word},
		&Promote{RaftID: word, Instead: word},
		&Transfer{RaftID: word},
		&Retarget{Voters: MaxVoters},
		&Return{RaftID: word},
		&Restrict{},
		&SetRight{RaftID: word, Right: RightOperate, Ends: word},
		&Revoke{Invitation: name},
		&Present{Invitation: name, Signature: bytes.Repeat([]byte{0xff}, signatureSize), Ephemeral: true},
		&Keys{},
		&Answer{Status: CallRefused, Leader: peer, Reason: reason, Index: index, Config: Configuration{
			Index: index, Target: MaxVoters, Members: members, Removed: removed, Log: hash, Before: before, Restricted: true,
		}, Keys: repeat(MaxKeys, hash)},
		&Announcement{
			Peer: peer, Addrs: addrs, Seq: word, Version: word,
			Groups: repeat(MaxGroups, GroupTag{Group: hash, Log: hash, Role: RoleObserver, Services: bytes.Repeat([]byte{1}, MaxSealedServices/MaxGroups)}),
			Tags:   repeat(MaxTags, strings.Repeat("t", MaxTagBytes)), Services: repeat(MaxServices, strings.Repeat("s", MaxServiceBytes)),
		},
		&Connect{Group: hash, Service: strings.Repeat("s", MaxServiceBytes), Tags: &contact.Tags},
		&Challenge{Group: hash, Nonce: hash, Place: reason},
		&Statement{Process: make([]byte, processBytes), Place: reason, Signature: make([]byte, signatureBytes)},
		&Punch{Addrs: addrs, Obstacle: 255, Dial: true},
		&Credential{Secret: make([]byte, MaxCredential), Replica: true, Ephemeral: true},
		&Admission{Status: AdmissionUnable, Reason: strings.Repeat("r", maxReason), Key: make([]byte, groupKeySize)},
	}
	out := map[FrameType]Message{}
	for _, m := range all {
		out[TypeOf(m)] = m
	}
	return out
}

func repeat[T any](n int, v T) []T {
	out := make([]T, n)
	for i := range out {
		out[i] = v
	}
	return out
}
