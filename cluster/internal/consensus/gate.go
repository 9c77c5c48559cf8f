package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

//lint:file-ignore SA1019 The deprecated Leader field carries the history gate's ticket.

// A Gate keeps Raft from replicating between two histories. Package history documents its methods.
type Gate interface {
	Admit(ctx context.Context, member string, term uint64) (process uint64, err error)
	Revoke(member string)
	Accept(process uint64) error
	AcceptUngated(leader string) error
	IsForked(member string) bool
}

var errForked = errors.New("the link to the member is cut, because the histories have forked")

// The leader names the process that it has admitted in the Leader field of a request, so that a member
// that has restarted in between refuses the request. Raft reads that field only in requests without
// RPCHeader.Addr, which no release of kmsd sends. It fills it with an ID, which starts with no zero byte.
const ticketSize = 1 + 8

// Ticket returns the Leader field of a request to a process.
func Ticket(process uint64) []byte { return binary.BigEndian.AppendUint64([]byte{0}, process) }

// acceptTicket checks the Leader field of a request.
func (n *Raft) acceptTicket(leader, field []byte) error {
	if len(field) != ticketSize || field[0] != 0 {
		return n.cfg.Gate.AcceptUngated(string(leader))
	}
	return n.cfg.Gate.Accept(binary.BigEndian.Uint64(field[1:]))
}

// isHeartbeat reports whether a request can change neither the log nor the commit index. Heartbeats pass
// before the check, so that a slow check causes no election.
func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	return r.PrevLogEntry == 0 && len(r.Entries) == 0
}

// admit returns the Leader field of a request with entries, a commit or a snapshot.
func (n *Raft) admit(member raft.ServerID, term uint64) ([]byte, error) {
	process, err := n.cfg.Gate.Admit(n.ctx, string(member), term)
	return Ticket(process), err
}

// revokeAfter passes on the result of a request. After an error, the member may have restarted.
func (n *Raft) revokeAfter(member raft.ServerID, err error) error {
	if err != nil {
		n.cfg.Gate.Revoke(string(member))
	}
	return err
}

// accept returns an error if the gate keeps a request from Raft.
func (n *Raft) accept(request any) error {
	if r, ok := request.(raft.WithRPCHeader); ok && n.cfg.Gate.IsForked(string(r.GetRPCHeader().ID)) {
		return errForked
	}
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		if !isHeartbeat(r) {
			return n.acceptTicket(r.ID, r.Leader)
		}
	case *raft.InstallSnapshotRequest:
		return n.acceptTicket(r.ID, r.Leader)
	}
	return nil
}

// refuse answers a request with an error. The leader sends all of a snapshot before it reads the response.
func (n *Raft) refuse(m raft.RPC, err error) {
	if m.Reader == nil {
		m.Respond(nil, err)
		return
	}
	n.work.Go(func() {
		_, _ = io.Copy(io.Discard, m.Reader) // after an error, the connection is closed anyway
		m.Respond(nil, err)
	})
}

// EnterTerm makes Raft a follower in a later term that a member has reported. It does not block.
func (n *Raft) EnterTerm(term uint64) {
	select {
	case n.laterTerms <- term:
	default: // the member reports its term again
	}
}

// termRequest returns a request that only raises Raft's term: that for a vote, from a candidate
// without any entry. A leader considers it only as part of a leadership transfer.
func termRequest(term uint64) raft.RPC {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	request := &raft.RequestVoteRequest{RPCHeader: header, Term: term, LeadershipTransfer: true}
	return raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}
}
