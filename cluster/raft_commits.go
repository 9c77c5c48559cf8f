package cluster

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// commitRetryDelay is the delay before a commit is announced again to a member that did not have
// the entry yet.
const commitRetryDelay = 5 * time.Millisecond

// announceCommits notifies a member of each new commit immediately. Raft would do so only with its
// next message, up to twice raftCommit later. That would add to the latency of every write, because
// a write waits for the members to apply it. From cluster version commitBeats on, lease heartbeats
// carry the commit instead, and announceCommits returns.
func (l *leadership) announceCommits(ctx context.Context, peer string, commits <-chan struct{}) {
	for l.n.clusterVersion() < commitBeats {
		select {
		case <-commits:
		case <-ctx.Done():
			return
		}
		for !l.n.raft.SendCommit(peer, l.term) {
			if !sleep.For(ctx, commitRetryDelay) {
				break
			}
		}
	}
}
