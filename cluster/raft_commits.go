package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// commitRetryDelay is the delay before a commit is announced again to a member that did not have
// the entry yet.
const commitRetryDelay = 5 * time.Millisecond

// announceCommits notifies a member of each new commit immediately. Raft would do so only with its
// next message, up to twice raftCommit later. That would add to the latency of every write, because
// a write waits for the members to apply it. From cluster version commitBeats on, lease heartbeats
// carry the commit instead (raft_commitrelay.go), and announceCommits returns.
func (l *leadership) announceCommits(ctx context.Context, peer string, commits <-chan struct{}) {
	for l.n.clusterVersion() < commitBeats {
		select {
		case <-commits:
		case <-ctx.Done():
			return
		}
		for !l.sendCommit(peer) {
			if !sleep(ctx, commitRetryDelay) {
				break
			}
		}
	}
}

// sendCommit sends a commitRequest for the last applied entry. It returns false if the member does
// not have the entry yet.
func (l *leadership) sendCommit(peer string) bool {
	n := l.n
	var entry raft.Log
	if n.logs.GetLog(n.applied.Load(), &entry) != nil || n.raft.State() != raft.Leader {
		return true // the entry is only in a snapshot, or there is another leader
	}
	request := n.commitRequest(n.id, l.term, entry.Index, entry.Term)
	var answer raft.AppendEntriesResponse
	err := n.raftNet.AppendEntries(raft.ServerID(peer), raft.ServerAddress(peer), request, &answer)
	return err != nil || answer.Success // after an error Raft sends the commit itself
}

// commitRequest returns an AppendEntries request without entries from the leader of term. It names
// the committed entry as the previous entry, so Raft accepts it only if the log has exactly that
// entry, and therefore the leader's entries before it.
func (n *Node) commitRequest(leader string, term, index, entryTerm uint64) *raft.AppendEntriesRequest {
	addr := n.raftNet.EncodePeer(raft.ServerID(leader), raft.ServerAddress(leader))
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader), Addr: addr},
		Term:      term, PrevLogEntry: index, PrevLogTerm: entryTerm, LeaderCommitIndex: index,
	}
}
