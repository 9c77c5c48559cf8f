package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/peernet"
)

// A guardedTransport wraps Raft's transport. It keeps the node out of Raft until its state is
// verified, corrects incoming entries and snapshots (raft_logmatch.go), and does not send
// snapshots that the receiver has no disk space for.
type guardedTransport struct {
	peernet.RaftTransport
	rpcs     chan raft.RPC
	verified func() bool
	failed   func() bool
	rivals   *rivals
	free     func(member string) uint64 // free bytes on a member's disk; 0 if unknown
}

// errUnverified is returned to Raft while this node may not be a candidate.
var errUnverified = errors.New("this node has not yet verified that its Raft state is complete")

// AppendEntries implements raft.Transport. A leader that has failed sends no more heartbeats, so that the
// others elect a new one even if a hung disk keeps this process from stopping.
func (t guardedTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.failed() {
		return raft.ErrTransportShutdown
	}
	return t.RaftTransport.AppendEntries(id, target, args, resp)
}

// stopsHeartbeats reports whether this node has failed. After an entry that cannot be applied, the
// followers must still learn that it is committed, so that each reports the cause.
func (n *Node) stopsHeartbeats() bool {
	code, _ := n.FatalError()
	return code != 0 && code != ExitUndecodable
}

// RequestVote implements raft.Transport.
func (t guardedTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !t.verified() {
		return errUnverified
	}
	return t.RaftTransport.RequestVote(id, target, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t guardedTransport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress,
	args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if !t.verified() {
		return errUnverified
	}
	return t.rivals.ask(id, args, resp, func() error { return t.RaftTransport.RequestPreVote(id, target, args, resp) })
}

// Consumer implements raft.Transport.
func (t guardedTransport) Consumer() <-chan raft.RPC { return t.rpcs }

func (n *Node) guardTransport(t peernet.RaftTransport, config *raft.Config) peernet.RaftTransport {
	h := guardedTransport{t, make(chan raft.RPC), n.isStateVerified, n.stopsHeartbeats, newRivals(n, config), n.diskFreeOf}
	n.raftWork.Go(func() { n.relayRPCs(t.Consumer(), h.rpcs, h.rivals) })
	return h
}

// InstallSnapshot implements raft.Transport. A snapshot that does not fit on the member's disk is
// not sent, because Raft would resend all of it indefinitely.
func (t guardedTransport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if free := t.free(string(id)); free > 0 && !fits(args.Size, free) {
		return fmt.Errorf("%w on the member: %d bytes are needed, and %d are free", ErrNoRoom, args.Size, free)
	}
	return t.RaftTransport.InstallSnapshot(id, target, args, resp, data)
}

// diskFreeOf returns the free disk space, in bytes, that a member has reported in this term.
func (n *Node) diskFreeOf(member string) uint64 {
	if l := n.lead.Load(); l != nil {
		for _, m := range l.memberStates() {
			if m.ID == member {
				return m.Last.DiskFree
			}
		}
	}
	return 0
}

// relayRPCs delivers incoming messages to Raft until Raft has stopped. It starts only after this
// node has verified that it has lost nothing that it acknowledged (stateloss_marker.go), because a
// member with state loss must neither vote nor acknowledge entries.
func (n *Node) relayRPCs(from <-chan raft.RPC, to chan<- raft.RPC, rivals *rivals) {
	select {
	case <-n.stateVerified:
	case <-n.raftStopped:
		return
	}
	for {
		select {
		case m := <-from:
			if n.isBeforeResync(m.Command) {
				m.Respond(nil, errBeforeResync)
				continue
			}
			switch r := m.Command.(type) {
			case *raft.AppendEntriesRequest:
				r = n.matchEntries(*r)
				n.commits.saw(r)
				m.Command = r
			case *raft.InstallSnapshotRequest:
				n.relaySnapshot(to, m, r)
				continue
			case *raft.RequestPreVoteRequest:
				rivals.saw(r)
				vote := *r
				vote.ID, m.Command = n.asVoter(r.ID), &vote
			case *raft.RequestVoteRequest:
				vote := *r
				vote.ID, m.Command = n.asVoter(r.ID), &vote
			}
			n.deliver(to, m)
		case <-n.commits.changed:
		case <-n.raftStopped:
			return
		}
		n.relayCommit(to)
	}
}

// deliver waits until Raft has taken a message or has stopped.
func (n *Node) deliver(to chan<- raft.RPC, m raft.RPC) {
	select {
	case to <- m:
	case <-n.raftStopped:
	}
}

// asVoter returns the ID under which Raft should see a candidate. Raft refuses a candidate that is not a
// voter in this node's configuration. If this node has missed the promotion and the leader has failed,
// the cluster might then never elect another. Comparing the logs is enough (section 4.1 of Ongaro's
// dissertation), so such a candidate gets the ID of a voter. Raft uses the ID only for that check, and
// records the vote by address.
func (n *Node) asVoter(candidate []byte) []byte {
	if voters := n.voters(); len(voters) > 0 && !slices.Contains(voters, string(candidate)) {
		return []byte(voters[0])
	}
	return candidate
}
