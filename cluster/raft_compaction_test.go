package cluster_test

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/raftstore"
)

// A coldLog takes time for each entry that it deletes, and appends wait meanwhile. A channel serves as its
// lock, because virtual time stands still while a goroutine waits for a mutex.
type coldLog struct {
	raft.LogStore
	*coldDisk
}

type coldDisk struct {
	busy chan struct{}

	mu        sync.Mutex
	deletions [][2]uint64
}

const coldRead = time.Millisecond

func (l coldLog) StoreLogs(logs []*raft.Log) error {
	l.busy <- struct{}{}
	defer func() { <-l.busy }()
	return l.LogStore.StoreLogs(logs)
}

func (l coldLog) DeleteRange(first, last uint64) error {
	l.busy <- struct{}{}
	defer func() { <-l.busy }()
	time.Sleep(time.Duration(last-first+1) * coldRead)
	l.mu.Lock()
	l.deletions = append(l.deletions, [2]uint64{first, last})
	l.mu.Unlock()
	return l.LogStore.DeleteRange(first, last)
}

func (d *coldDisk) deleted() [][2]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.deletions)
}

// startLongLog returns a single node with a log of several steps, which two snapshots cover.
func startLongLog(t *testing.T) (c *testCluster, disk *coldDisk, covered uint64) {
	disk = &coldDisk{busy: make(chan struct{}, 1)}
	c = newCluster(t, 1, func(_ int, cfg *cluster.Config) {
		cfg.Host.WrapLogStore = func(l raft.LogStore) raft.LogStore { return coldLog{l, disk} }
	})
	c.ready()
	c.appendBarriers(4 * raftstore.StepEntries)
	c.snapshot(0, 1)
	c.snapshot(0, 1)
	return c, disk, c.snapshotsOf(0)[1].Index - 1
}

func TestWritesWaitForOneStepOfACompaction(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disk, covered := startLongLog(t)
		var done atomic.Bool
		go func() {
			defer done.Store(true)
			if err := c.nodes[0].Log().DeleteRange(1, covered); err != nil {
				t.Error(err)
			}
		}()
		const step = raftstore.StepEntries * coldRead
		began, writes := time.Now(), 0
		for ; !done.Load(); writes++ {
			sent := time.Now()
			c.forward(0)
			if took := time.Since(sent); took > step+step/4 {
				t.Errorf("a write took %v, and a step takes %v", took, step)
			}
			time.Sleep(step / 16)
		}
		c.wantLogFrom(0, covered+1)
		if took, work := time.Since(began), time.Duration(covered)*coldRead; writes < 32 || took > 2*work+step {
			t.Errorf("%d writes passed in the %v that %v of deletions took, want them to get half of the time", writes, took, work)
		}
		next := uint64(1)
		for _, d := range disk.deleted() {
			if d[0] != next {
				t.Fatalf("the deletions %v would leave a gap after a crash", disk.deleted())
			}
			next = d[1] + 1
		}
	})
}

// Entries that conflict with the leader's must not return after a crash.
func TestDeletionToTheEndOfTheLogIsOneStep(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disk, _ := startLongLog(t)
		_, last := c.logBounds(0)
		if err := c.nodes[0].Log().DeleteRange(10, last); err != nil {
			t.Fatal(err)
		}
		if got := disk.deleted(); !slices.Equal(got, [][2]uint64{{10, last}}) {
			t.Errorf("the deletions were %v, want 10 to %d", got, last)
		}
	})
}

func TestStopInterruptsACompaction(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disk, covered := startLongLog(t)
		if err := c.nodes[0].Raft().ReloadConfig(withTrailingLogs(c.nodes[0].Raft(), 1)); err != nil {
			t.Fatal(err)
		}
		id := c.forward(0)
		go c.nodes[0].Raft().Snapshot()
		until(t, "the first step", func() bool { return len(disk.deleted()) > 0 })
		c.stop(0)
		if got := disk.deleted(); got[len(got)-1][1] >= covered {
			t.Errorf("the stop has waited for the deletions %v", got)
		}
		c.start(0)
		c.ready()
		c.wantKeys([]string{id})
	})
}

func withTrailingLogs(r *raft.Raft, entries uint64) raft.ReloadableConfig {
	config := r.ReloadableConfig()
	config.TrailingLogs = entries
	return config
}

func TestMembersLimitTheirLogsInTurn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const every = time.Minute
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) { cfg.SetLogLimit(logLimit, every) })
		c.ready()
		for range 7 {
			var turns []time.Duration
			for _, n := range c.nodes {
				wait := n.UntilLogIsLimited()
				if wait < every/20 || wait > every+every/20 {
					t.Errorf("the next turn is in %v", wait)
				}
				turns = append(turns, wait%every)
			}
			slices.Sort(turns)
			if turns[1]-turns[0] != every/3 || turns[2]-turns[1] != every/3 {
				t.Errorf("the members' turns are in %v, want them a third of a minute apart", turns)
			}
			time.Sleep(time.Second)
		}
	})
}

// A leader exits so that another node can lead. A sole voter would only stop serving reads.
func TestOnlyAReplaceableLeaderExitsOnAHungAppend(t *testing.T) {
	t.Parallel()
	t.Run("one voter", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			b, disks := newSlowBubble(t, 0)
			b.mustWrite(b.leader())
			disks[0].hang(3 * raftstore.WriteLimit)
			b.until("a write", time.Minute, func() bool { return b.writeLarge(0) == nil })
			b.wantNoExit()
		})
	})
	t.Run("three voters", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			b, disks := newSlowBubble(t, 0, 0, 0)
			lead := b.leader()
			b.mustWrite(lead)
			disks[lead].hang(3 * raftstore.WriteLimit)
			_ = b.writeLarge(lead)
			b.until("the exit", 2*raftstore.WriteLimit, func() bool {
				code, _ := b.node(lead).FatalError()
				return code == cluster.ExitRestart
			})
		})
	})
}
