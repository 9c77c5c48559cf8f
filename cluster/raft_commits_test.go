package cluster_test

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
)

// TestMembersLearnOfCommitsAtOnce sets Raft's CommitTimeout to an hour. Without commit
// announcements, a member would not apply the last write until then.
func TestMembersLearnOfCommitsAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, all(stableLeader, func(_ int, cfg *cluster.Config) {
			cfg.SetTune(func(r *raft.Config) { r.CommitTimeout = time.Hour })
		}))
		for range 20 {
			id := c.forward(c.leader())
			for _, n := range c.nodes {
				until(t, "a member applies the write", func() bool {
					_, ok := n.Machine().View().Key(region, id)
					return ok
				})
			}
		}
	})
}
