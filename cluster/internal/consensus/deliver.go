package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// busyAfter is how long a heartbeat waits for Raft's main goroutine.
const busyAfter = 100 * time.Millisecond

// deliver waits until Raft has taken a message or has stopped. Only relayRPCs calls it.
func (n *Raft) deliver(m raft.RPC) {
	select {
	case n.rpcs <- m:
	case <-n.stopped:
	case <-time.After(busyAfter):
		n.deliverToBusy(m)
	}
}

// deliverToBusy answers the leader's heartbeats while Raft waits for the disk or the state machine. If all
// disks are slow, each write would otherwise depose the leader. Other requests are deferred.
func (n *Raft) deliverToBusy(m raft.RPC) {
	if n.answerHeartbeat(m) {
		return
	}
	for {
		select {
		case n.rpcs <- m:
			return
		case <-n.stopped:
			return
		case next := <-n.cfg.Transport.Consumer():
			if !n.answerHeartbeat(next) {
				n.deferred = append(n.deferred, next)
			}
		}
	}
}

// answerHeartbeat answers m if it is a heartbeat of the leader that Raft already follows. Unlike Raft's
// fast path, it changes nothing. Raft notes its contact with the leader when it has finished the append.
func (n *Raft) answerHeartbeat(m raft.RPC) bool {
	r, ok := m.Command.(*raft.AppendEntriesRequest)
	if !ok || !isHeartbeat(r) || r.LeaderCommitIndex != 0 || n.accept(r) != nil || n.cfg.Failed() {
		return false
	}
	_, leader := n.LeaderWithID()
	if string(leader) != string(r.ID) || r.Term != n.CurrentTerm() {
		return false
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: []byte(n.id)}
	m.Respond(&raft.AppendEntriesResponse{RPCHeader: header, Term: r.Term, LastLog: n.LastIndex(), Success: true}, nil)
	return true
}
