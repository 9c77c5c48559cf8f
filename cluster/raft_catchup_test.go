package cluster_test

import (
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/snapstore"
)

// A slowFile blocks writes until the test releases them.
type slowFile struct {
	*os.File
	begun func()
	on    <-chan struct{}
}

func (f slowFile) Write(p []byte) (int, error) {
	f.begun()
	<-f.on
	return f.File.Write(p)
}

// TestSlowMemberCatchesUp has the leader write more snapshots while a member is installing one. The
// member then continues from the log and needs no second snapshot.
func TestSlowMemberCatchesUp(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var taken atomic.Int64
		var first sync.Once
		begun, on := make(chan struct{}), make(chan struct{})
		c := newCluster(t, 3, all(stableLeader, func(i int, cfg *cluster.Config) {
			cfg.SetTune(func(r *raft.Config) { r.TrailingLogs = 1 })
			if i == 2 {
				cfg.SetSnapshotFile(func(f *os.File) snapstore.File {
					taken.Add(1)
					return slowFile{f, func() { first.Do(func() { close(begun) }) }, on}
				})
			}
		}))
		c.ready()
		c.stop(2)
		for range 2 {
			c.snapshot(0, 3)
			c.snapshot(1, 3)
		}
		c.start(2)
		<-begun
		for range 4 {
			c.snapshot(0, 3)
			c.snapshot(1, 3)
		}
		close(on)
		c.ready()
		until(t, "the member has caught up", func() bool { return c.nodes[2].Applied() >= c.nodes[0].Applied() })
		c.wantEqual()
		if n := taken.Load(); n != 1 {
			t.Errorf("the member took %d snapshots, want 1", n)
		}
	})
}
