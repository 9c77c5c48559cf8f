package consensus

import (
	"errors"
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

//lint:file-ignore SA1019 The deprecated Leader field carries the history gate's ticket.

// A Transport is what a node needs of a transport of hashicorp/raft.
type Transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// A guardedTransport wraps Raft's transport. It keeps the node out of Raft until its state is
// verified, applies the gate (gate.go), corrects incoming entries and snapshots (logmatch.go), and does not send
// snapshots that the receiver has no disk space for.
type guardedTransport struct {
	Transport
	n *Raft
}

// errUnverified is returned to Raft while this node may not be a candidate.
var errUnverified = errors.New("this node has not yet verified that its Raft state is complete")

// AppendEntries implements raft.Transport. A leader that has failed sends no more heartbeats, so that the
// others elect a new one even if a hung disk keeps this process from stopping.
func (t guardedTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.n.cfg.Failed() {
		return raft.ErrTransportShutdown
	}
	if t.n.hasSteppedDown(args.Term) {
		return errSteppedDown
	}
	if t.n.cfg.Gate.IsForked(string(id)) {
		return errForked
	}
	request := *args
	if !isHeartbeat(args) {
		ticket, err := t.n.admit(id, args.Term)
		if err != nil {
			return err
		}
		request.Leader = ticket
	}
	err := t.sendBatch(id, target, &request, resp)
	args.Entries = request.Entries // Raft reads from its request which entries the member has acknowledged
	if err == nil && resp.Success && !isHeartbeat(args) {
		t.n.noteAccepted(id, args)
	}
	return t.n.revokeAfter(id, err)
}

func (t guardedTransport) verified() bool {
	select {
	case <-t.n.cfg.Verified:
		return true
	default:
		return false
	}
}

// RequestVote implements raft.Transport.
func (t guardedTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !t.verified() {
		return errUnverified
	}
	return t.Transport.RequestVote(id, target, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t guardedTransport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress,
	args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if !t.verified() {
		return errUnverified
	}
	if t.n.abstains() {
		return errSteppedDown
	}
	return t.n.rivals.ask(id, args, resp, func() error { return t.Transport.RequestPreVote(id, target, args, resp) })
}

// Consumer implements raft.Transport.
func (t guardedTransport) Consumer() <-chan raft.RPC { return t.n.rpcs }

// InstallSnapshot implements raft.Transport. A snapshot that does not fit on the member's disk is
// not sent, because Raft would resend all of it indefinitely.
func (t guardedTransport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if err := t.n.cfg.CheckSend(string(id), args.Size); err != nil {
		return err
	}
	ticket, err := t.n.admit(id, args.Term)
	if err != nil {
		return err
	}
	request := *args
	request.Leader = ticket
	return t.n.revokeAfter(id, t.Transport.InstallSnapshot(id, target, &request, resp, data))
}

// relayRPCs delivers incoming messages to Raft until Raft has stopped. It starts only after this
// node has verified that it has lost nothing that it acknowledged, because a
// member with state loss must neither vote nor acknowledge entries.
func (n *Raft) relayRPCs() {
	select {
	case <-n.cfg.Verified:
	case <-n.stopped:
		return
	}
	incoming := n.cfg.Transport.Consumer()
	for {
		select {
		case m := <-incoming:
			n.relay(m)
		case term := <-n.laterTerms:
			n.deliver(termRequest(term))
		case <-n.commits.changed:
		case <-n.stopped:
			return
		}
		n.relayCommit()
		for len(n.deferred) > 0 {
			m := n.deferred[0]
			n.deferred = slices.Delete(n.deferred, 0, 1)
			n.relay(m)
			n.relayCommit()
		}
	}
}

// relay corrects a request and passes it to Raft, or refuses it.
func (n *Raft) relay(m raft.RPC) {
	if err := n.accept(m.Command); err != nil {
		n.refuse(m, err)
		return
	}
	if n.isBeforeResync(m.Command) {
		m.Respond(nil, errBeforeResync)
		return
	}
	switch r := m.Command.(type) {
	case *raft.AppendEntriesRequest:
		r = n.matchEntries(*r)
		n.commits.saw(r)
		m.Command = r
	case *raft.InstallSnapshotRequest:
		n.relaySnapshot(m, r)
		return
	case *raft.RequestPreVoteRequest:
		n.rivals.saw(r)
		vote := *r
		vote.ID, m.Command = n.asVoter(r.ID), &vote
	case *raft.RequestVoteRequest:
		vote := *r
		vote.ID, m.Command = n.asVoter(r.ID), &vote
	}
	n.deliver(m)
}
