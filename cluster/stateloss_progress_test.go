package cluster_test

import (
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
)

// A dyingLog stops its node after it has deleted entries and before it has written their
// replacements.
type dyingLog struct {
	raft.LogStore
	armed *atomic.Bool
}

func (s dyingLog) DeleteRange(first, last uint64) error {
	err := s.LogStore.DeleteRange(first, last)
	if err == nil && s.armed.Swap(false) {
		err = errors.New("killed by the test")
	}
	return err
}

// failure waits for a node to stop, and returns the reason.
func (b *bubble) failure(i int) string {
	b.t.Helper()
	var why error
	b.until("the node to exit", time.Minute, func() bool {
		_, why = b.node(i).FatalError()
		return why != nil
	})
	b.stop(i)
	return why.Error()
}

// A node starts with an entry that was never committed, deletes it as the leader demands, and dies.
func TestTruncatedLogIsNoRollback(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var armed atomic.Bool
		b := newBubble(t, 3, 1, func(_ int, cfg *cluster.Config) {
			cfg.Host.WrapLogStore = func(l raft.LogStore) raft.LogStore { return dyingLog{l, &armed} }
		})
		old := b.leader()
		b.isolate(old)
		b.writeOne(t.Context(), old, b.node(old))
		b.kill(old, false)
		b.net.Heal()
		b.leader()
		armed.Store(true)
		b.start(old)
		if why := b.failure(old); !strings.Contains(why, "killed by the test") {
			t.Fatal(why)
		}
		b.start(old)
		time.Sleep(2 * time.Second)
		if _, why := b.node(old).FatalError(); why != nil {
			t.Fatal(why)
		}
		b.leader()
	})
}

// Only Raft's files and the position are rolled back, within a term, and only a follower is there to notice.
func TestRolledBackLogIsNoticedByAFollower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		lead := b.leader()
		back := (lead + 1) % 3
		files, image := filepath.Join(b.dirs[back], "raft"), t.TempDir()
		b.stop(back)
		copyDir(t, files, image)
		b.mustWrite(lead)
		b.start(back)
		b.leader()
		time.Sleep(time.Second)
		b.stop(back)
		b.kill(lead, false)
		removeAll(t, files, filepath.Join(b.dirs[back], "position.json"))
		copyDir(t, image, files)
		b.start(back)
		if why := b.failure(back); !strings.Contains(why, "it had log entry") {
			t.Error(why)
		}
	})
}

// A restored node starts before the only member that can tell, as after a power failure.
func TestRolledBackDiskIsNoticedByAMemberThatStartsLater(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		lead := b.leader()
		back, witness := (lead+1)%3, (lead+2)%3
		image := t.TempDir()
		b.stop(back)
		copyDir(t, b.dirs[back], image)
		b.start(back)
		b.leader()
		b.kill(witness, false)
		b.mustWrite(lead) // only the leader's disk will keep this
		b.kill(lead, false)
		b.kill(back, false)
		removeAll(t, b.dirs[back])
		copyDir(t, image, b.dirs[back])
		b.start(back)
		time.Sleep(time.Minute)
		b.start(witness)
		if why := b.failure(back); !strings.Contains(why, "has seen newer state of this node") {
			t.Error(why)
		}
	})
}

// The wait for a first reply keeps no intact majority from electing a leader.
func TestNodeThatStartsAloneServesOnceAnotherFollows(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		b.leader()
		for i := range 3 {
			b.kill(i, false)
		}
		b.start(0)
		time.Sleep(time.Minute)
		b.start(1)
		began := time.Now()
		b.mustWrite(b.leader())
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the first write came after %v", took)
		}
	})
}
