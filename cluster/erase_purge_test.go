package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestDestroyedKeyIsGoneFromEveryDisk covers a deleted key and a replaced root credential.
func TestDestroyedKeyIsGoneFromEveryDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, purgeImmediately)
		c.ready()
		ids := []string{c.forward(0), c.forward(1)}
		d := c.createTracedKey()
		ids = append(ids, c.forward(2))
		for i, n := range c.nodes {
			if err := errors.Join(n.WaitApplied(t.Context(), c.nodes[c.leader()].Applied()), n.Snapshot(t.Context())); err != nil {
				t.Fatal(err)
			}
			c.wantOnDisk(i, d)
		}
		index := c.destroy(d)
		for i := range c.nodes {
			c.awaitPurged(i, index)
			c.wantGone(i, d)
			first, err := c.nodes[i].Log().FirstIndex()
			if err != nil || first < index {
				t.Errorf("node %d: the log begins at %d, %v; want %d or later", i, first, err, index)
			}
			if n := len(intact(t, c.dirs[i])); n != 2 {
				t.Errorf("node %d: %d snapshots are left, want two", i, n)
			}
		}
		ids = append(ids, c.forward(0))
		c.wantKeys(ids)

		// The first root credential came with the first log entry.
		view := c.nodes[c.leader()].Machine().View()
		root, _ := view.AccessKey("AKIAIOSFODNN7EXAMPLE")
		index = c.resetRoot()
		first := &tracedSecret{sealed: root.Secret}
		for i := range c.nodes {
			c.awaitPurged(i, index)
			c.wantGone(i, first)
		}
		c.wantEqual()
		for i := range c.nodes {
			c.stop(i)
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		ids = append(ids, c.forward(1))
		c.wantKeys(ids)
		c.wantEqual()
	})
}

// intact lists the snapshots below dir.
func intact(t *testing.T, dir string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "raft", "snapshots", "*", "state.bin"))
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// raftVars reads Raft's durable variables from a file that is not in use.
func raftVars(t *testing.T, dir string) map[string]string {
	t.Helper()
	db, err := bbolt.Open(filepath.Join(dir, "raft", "raft.db"), 0, &bbolt.Options{ReadOnly: true, Timeout: waitTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	out := map[string]string{}
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("conf")).ForEach(func(k, v []byte) error {
			if bytes.HasSuffix(v, []byte("kmsdcrc")) {
				v = v[:len(v)-24] // without the file's digest
			}
			out[string(k)] = string(v)
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	delete(out, "JournalID") // not Raft's; it differs for each process
	return out
}

// TestCrashDuringPurge copies the files after every step of a purge and starts a node
// from each copy. Nothing is lost, term and vote are unchanged, and the purge completes.
func TestCrashDuringPurge(t *testing.T) {
	simulate(t, func(t *testing.T) {
		images := map[string]string{}
		var steps []string
		var armed atomic.Bool
		var c *testCluster
		c = newCluster(t, 1, func(i int, cfg *cluster.Config) {
			purgeImmediately(i, cfg)
			cfg.SetPurgeStep(func(step string) error {
				if armed.Load() {
					steps, images[step] = append(steps, step), filepath.Join(memnet.TempDir(t), "image")
					copyDir(t, c.dirs[0], images[step])
				}
				return nil
			})
		})
		c.ready()
		ids := []string{c.forward(0)}
		d := c.createTracedKey()
		if err := c.nodes[0].Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, c.forward(0))
		c.wantOnDisk(0, d)
		armed.Store(true)
		index := c.destroy(d)
		c.awaitPurged(0, index)
		armed.Store(false)
		c.wantGone(0, d)
		c.stop(0)
		want := raftVars(t, c.dirs[0])
		if want["CurrentTerm"] == "" || want["LastVoteTerm"] == "" || want["LastVoteCand"] == "" {
			t.Errorf("Raft's variables: %q", want)
		}
		if diff := cmp.Diff(steps, []string{"snapshots", "dropped", "cut", "copied", "complete", "renamed", "rewritten"}); diff != "" {
			t.Errorf("steps: -got+want:\n%s", diff)
		}
		for _, step := range steps {
			t.Logf("after a crash at step %q:", step)
			c.dirs[0] = images[step]
			if got, want := d.inLog(t, images[step]), step != "renamed" && step != "rewritten"; got != want {
				t.Errorf("the log entry is in the files: %v, want %v", got, want)
			}
			if diff := cmp.Diff(raftVars(t, images[step]), want); diff != "" {
				t.Errorf("Raft's variables: -got+want:\n%s", diff)
			}
			c.start(0)
			c.serving()
			c.wantKeys(ids)
			c.awaitPurged(0, index)
			c.wantGone(0, d)
			wantNoExtraFiles(t, filepath.Join(images[step], "raft"))
			c.forward(0)
			c.stop(0)
		}
	})
}

// TestMemberThatWasDownPurgesLater checks that the leader retains the entries that a member
// lacks for twelve hours. After that, the member receives a snapshot and purges its own disk.
func TestMemberThatWasDownPurgesLater(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clock steppedClock
		c := newCluster(t, 3, func(i int, cfg *cluster.Config) {
			stableLeader(i, cfg)
			cfg.Clock = &clock
			cfg.SetPurge(5*time.Millisecond, 0)
		})
		c.ready()
		ids := []string{c.forward(0)}
		d := c.createTracedKey()
		lead, others := c.split()
		down, other := others[0], others[1]
		for i, n := range c.nodes {
			until(t, "the key is everywhere", func() bool { return c.has(i, d.keyID) })
			if err := n.Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		c.stop(down)
		index := c.destroy(d)
		until(t, "the nodes know that their disks are not purged", func() bool {
			return c.nodes[other].Status().Unpurged != nil && c.nodes[lead].Status().Unpurged != nil
		})
		if s := c.nodes[lead].Status().Unpurged; s.Index != index {
			t.Errorf("the leader's disk is not purged at %d, want %d", s.Index, index)
		}

		clock.ahead.Add(int64(time.Hour))
		c.awaitPurged(other, index)
		c.wantGone(other, d)
		clock.ahead.Add(int64(10 * time.Hour))
		ids = append(ids, c.forward(lead))
		there, did := d.inLog(t, c.dirs[lead]), purgedIndex(t, c.dirs[lead]) >= index
		if c.leader() == lead && (!there || did) {
			t.Errorf("the leader has purged its disk although a member lacks entries")
		}

		clock.ahead.Add(int64(2 * time.Hour))
		c.awaitPurged(lead, index)
		c.wantGone(lead, d)
		if !d.inLog(t, c.dirs[down]) {
			t.Error("the disk of the member that is down has changed")
		}
		c.start(down)
		c.ready()
		ids = append(ids, c.forward(down))
		c.wantKeys(ids)
		c.awaitPurged(down, index)
		c.wantGone(down, d)
		c.wantEqual()
	})
}

// slowPurges makes the steps of a purge take virtual time, so that writes arrive between them. It adds
// to overlapped how many were acknowledged while a node was rewriting its log.
func slowPurges(acked, overlapped *atomic.Int64) func(int, *cluster.Config) {
	return func(_ int, cfg *cluster.Config) {
		cfg.SetPurgeStep(func(step string) error {
			if step == "complete" || step == "renamed" { // the log store is locked
				return nil
			}
			before := acked.Load()
			time.Sleep(2 * pollInterval)
			if step == "copied" {
				overlapped.Add(acked.Load() - before)
			}
			return nil
		})
	}
}

// TestWritesContinueDuringPurges writes while all nodes purge continuously.
func TestWritesContinueDuringPurges(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		var acked, overlapped atomic.Int64
		c := newCluster(t, 3, all(purgeImmediately, slowPurges(&acked, &overlapped)))
		c.ready()
		var mu sync.Mutex
		var ids []string
		var writers sync.WaitGroup
		done := make(chan struct{})
		for i, n := range c.nodes {
			writers.Go(func() {
				for {
					select {
					case <-done:
						return
					case <-time.After(pollInterval):
					}
					id := newKeyID()
					if _, err := n.Forward(t.Context(), []byte(id), nil); err != nil {
						t.Errorf("a write through node %d failed: %v", i, err)
						continue
					}
					acked.Add(1)
					mu.Lock()
					ids = append(ids, id)
					mu.Unlock()
				}
			})
		}
		for range 5 {
			index := c.resetRoot()
			for i := range c.nodes {
				until(t, fmt.Sprintf("node %d purges its disk", i), func() bool { return purgedIndex(t, c.dirs[i]) >= index })
			}
		}
		close(done)
		writers.Wait()
		if overlapped.Load() == 0 {
			t.Error("no write was acknowledged while a log was rewritten")
		}
		c.wantEqual()
		c.wantKeys(ids)
		for i := range c.nodes {
			c.stop(i)
			c.start(i)
			c.ready()
		}
		c.wantKeys(ids)
		c.wantEqual()
	})
}
