package p2p

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/logmesh/logmesh/codec"
)

// Limits of calls. A caller without a deadline waits callTimeout. The answering side gives
// up after serveTimeout.
const (
	callTimeout  = 10 * time.Second
	serveTimeout = 60 * time.Second
	callsOfPeer  = 128 // at a time, from one peer in one group
	callsInAll   = 1024

	strangerCalls      = 2 // at a time, from one peer without a right in the group
	strangerCallsInAll = 64
)

// since has the version of the protocol that brought a question, if it is not the first one.
var since = map[codec.FrameType]uint64{
	codec.TypeReturn: 4, codec.TypeRestrict: codec.RestrictedVersion, codec.TypeSetRight: codec.RestrictedVersion, codec.TypeRevoke: codec.RestrictedVersion,
	codec.TypePresent: codec.RestrictedVersion, codec.TypeKeys: codec.RestrictedVersion, codec.TypeSign: codec.ReplicaVersion, codec.TypeEnroll: codec.ReplicaVersion,
	codec.TypeInvoke: codec.CallerVersion,
}

var errOlderPeer = errors.New("the peer runs an older version of the program")

// Call sends a question to a peer and waits for the answer: see Handler.Called. Call waits
// until ctx ends or the peer falls silent, or callTimeout if ctx has no deadline. It bonds first if there is no
// bond. An error means that there was no answer, and the request may have taken effect.
func (g *Group) Call(ctx context.Context, to codec.PeerID, m codec.Message) (codec.Answer, error) {
	p, err := decodePeer(to)
	if err != nil {
		return codec.Answer{}, err
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTimeout)
		defer cancel()
	}
	answer, err := g.call(ctx, p, m)
	once := codec.TypeOf(m) == codec.TypePropose || codec.TypeOf(m) == codec.TypeInvoke
	if g.net.replica && !once && remoteCode(err) == codeNotBonded {
		answer, err = g.call(ctx, p, m) // no keeper has noticed the end of the bond
	}
	if err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return codec.Answer{}, fmt.Errorf("%v to %s: %w", codec.TypeOf(m), to, err)
	}
	return answer, nil
}

func (g *Group) call(ctx context.Context, p peer.ID, m codec.Message) (answer codec.Answer, err error) {
	b, err := g.ensure(ctx, p)
	if err != nil {
		return answer, err
	}
	if b.version < since[codec.TypeOf(m)] {
		if codec.TypeOf(m) == codec.TypeInvoke { // after an error, the client would repeat it
			return codec.Answer{Status: codec.CallRefused, Reason: "the leader " + b.name.Short() + " runs an older program, which takes no calls of readers"}, nil
		}
		return answer, errOlderPeer
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := g.net.liveness.whileAnswers(p)
	defer context.AfterFunc(answers, cancel)()
	defer func() {
		if err != nil && answers.Err() != nil {
			err = errSilent
		}
	}()
	s, err := g.ask(ctx, b, m)
	if err != nil {
		return answer, err
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })() // codeClosed would end the bond
	_ = s.CloseWrite()                                       // fails if the answer is here already and the peer has closed its side
	if err := receive(s, &answer); err != nil {
		_ = s.ResetWithError(codeProtocol)
		return answer, explain(err)
	}
	_ = s.Close()
	return answer, nil
}

// ask opens a stream with a question. ctx limits only that.
func (g *Group) ask(ctx context.Context, b *bond, m codec.Message) (*stream, error) {
	q, proposes := m.(*codec.Propose)
	if !proposes || len(q.Commands) == 0 {
		return g.openStream(ctx, b, protoCall, g.newOpen(), m)
	}
	if b.version < codec.LinkVersion {
		if q.After != 0 {
			return nil, errOlderPeer
		}
		q = &codec.Propose{Commands: q.Commands}
	}
	await, leave := b.proposals.enter(ctx)
	defer leave()
	if err := await(0); err != nil {
		return nil, err
	}
	raw, err := g.openOn(ctx, b.peer, protoCall)
	if err != nil {
		return nil, err
	}
	s := newStream(raw, g, b)
	s.awaitTurn = await
	return s.begin(ctx, g.newOpen(), q)
}

// Alive reports whether a peer is bonded and not silent.
func (g *Group) Alive(name codec.PeerID) bool {
	p, err := decodePeer(name)
	return err == nil && g.anyBond(p) != nil && !g.net.liveness.silent(p)
}

// serveCall reads one question and writes what the Handler answers.
func serveCall(s *stream, open codec.RaftOpen) network.StreamErrorCode {
	g := s.group
	gate, from, questions := g.strangers, io.Reader(s), []codec.Message{
		&codec.Join{}, &codec.Leave{}, &codec.Propose{}, &codec.ReadIndex{}, &codec.Members{}, &codec.Remove{}, &codec.Promote{}, &codec.Transfer{},
		&codec.Retarget{}, &codec.Return{}, &codec.Restrict{}, &codec.SetRight{}, &codec.Revoke{}, &codec.Present{}, &codec.Keys{},
		&codec.Sign{}, &codec.Enroll{}, &codec.Invoke{},
	}
	wide, entitled := g.calls, g.linked(s.bond.peer, (*link).entitled)
	if s.bond.replica {
		gate, wide, entitled = g.children.guestCalls, g.children.calls, g.children.entitled(s.bond)
	}
	if entitled {
		gate, from, questions = wide, &frameReader{stream: s}, append(questions, &codec.Compressed{})
	}
	if !gate.enter(s.bond.peer) {
		return codeBusy
	}
	defer gate.leave(s.bond.peer)
	_ = s.SetReadDeadline(time.Now().Add(g.net.wait.frame))
	question, _, err := receiveOne(from, nil, questions...)
	if compressed, ok := question.(*codec.Compressed); ok && err == nil {
		question = &codec.Propose{}
		err = g.net.compressor.decompress(compressed, question)
	}
	if err != nil {
		return codeProtocol
	}
	ctx, cancel := context.WithTimeout(s.bond.ctx, serveTimeout)
	defer cancel()
	var answer codec.Answer
	if _, ok := question.(*codec.Keys); ok {
		answer = codec.Answer{Status: codec.CallOK, Keys: g.Keys()}
	} else if s.bond.replica && !mayAsk(question) {
		answer = codec.Answer{Status: codec.CallRefused, Reason: fmt.Sprintf("a replica may not send %v", codec.TypeOf(question))}
	} else if _, enrolls := question.(*codec.Enroll); s.bond.replica && !enrolls && logsDiffer(g.cfg.Log(), open.Log) {
		answer = codec.Answer{Status: codec.CallUnavailable, Reason: "the group goes on with another log than this replica has"}
	} else {
		answer = g.cfg.Handler.Called(ctx, s.bond.name, question)
	}
	if s.bond.replica {
		g.children.entitled(s.bond) // it may have been admitted
	}
	answer.Reason = codec.Printable(answer.Reason)
	if err := s.send(&answer); err != nil {
		g.net.log.Debug("answer not sent", "group", g.cfg.Name, "peer", s.bond.name, "err", err)
		return codeProtocol
	}
	return 0
}

// OpenSync opens a sync stream to a peer, and makes a bond if there is none. It
// writes Open. The caller writes the next frames, and closes or resets the
// stream. ctx limits only the opening. The stream ends with the bond.
func (g *Group) OpenSync(ctx context.Context, to codec.PeerID) (Stream, error) {
	p, err := decodePeer(to)
	if err != nil {
		return nil, err
	}
	b, err := g.ensure(ctx, p)
	if err != nil {
		return nil, err
	}
	s, err := g.openStream(ctx, b, protoSync, g.newOpen())
	if err != nil {
		return nil, err // not s: a nil *stream is no nil Stream
	}
	return s, nil
}

// serveSync passes a sync stream to the Handler. A second stream from a peer
// replaces its first one.
func serveSync(s *stream, _ codec.RaftOpen) network.StreamErrorCode {
	defer s.group.replaceStream(s)()
	if b := s.bond; b.replica {
		right, _ := s.group.rightOf(b.name)
		defer s.group.children.guard(b, s, right)()
	}
	s.group.cfg.Handler.ServeSync(s.bond.name, s)
	return 0
}

// Reply answers a request that came by gossip, on a new stream with Open and the
// reply. It makes a bond if there is none, unless the requester is distant. It waits a few seconds for the
// announcement of a requester without a known address.
func (g *Group) Reply(ctx context.Context, to codec.PeerID, m codec.AvailabilityReply) error {
	p, err := decodePeer(to)
	if err != nil {
		return err
	}
	if g.net.replica || g.children.bond(p) != nil {
		return errDistant
	}
	g.mu.Lock()
	offers := g.offersLocked(g.link(p))
	g.mu.Unlock()
	if !offers {
		return errDistant
	}
	b, err := g.ensureSoon(ctx, p)
	if err != nil {
		return err
	}
	s, err := g.openStream(ctx, b, protoReply, g.newOpen(), &m)
	if err != nil {
		return err
	}
	_ = s.Close() // fails if the peer has closed its side already
	return nil
}

// serveReply reads a one-shot reply.
func serveReply(s *stream, _ codec.RaftOpen) network.StreamErrorCode {
	_ = s.SetReadDeadline(time.Now().Add(s.group.net.wait.frame))
	var m codec.AvailabilityReply
	if err := receive(s, &m); err != nil {
		return codeProtocol
	}
	s.group.cfg.Handler.AvailabilityReplied(s.bond.name, m)
	return 0
}
