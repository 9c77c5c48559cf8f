package raftstore_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A powerDisk knows which pages of the journal are not synced, and calls crash before each sync.
type powerDisk struct {
	raftstore.JournalFile
	synced, cached []byte
	dirty          map[int]bool // by offset
	crash          func()
}

func (d *powerDisk) WriteAt(b []byte, at int64) (int, error) {
	copy(d.cached[at:], b)
	for page := int(at) / raftstore.PageSize * raftstore.PageSize; page < int(at)+len(b); page += raftstore.PageSize {
		d.dirty[page] = true
	}
	return d.JournalFile.WriteAt(b, at)
}

func (d *powerDisk) Datasync() error {
	d.crash()
	copy(d.synced, d.cached)
	clear(d.dirty)
	return d.JournalFile.Datasync()
}

// afterPowerFailure returns the journal with each unsynced page old, new, mixed by sectors or garbage.
func (d *powerDisk) afterPowerFailure(r *rand.Rand) []byte {
	const sector = 512
	file := bytes.Clone(d.synced)
	for _, page := range slices.Sorted(maps.Keys(d.dirty)) {
		fate := r.IntN(6)
		for at := page; at < page+raftstore.PageSize; at += sector {
			switch {
			case fate == 0:
				copy(file[at:], bytes.Repeat([]byte{byte(r.Uint32())}, sector))
			case fate > 2, fate == 2 && r.IntN(2) == 0:
				copy(file[at:at+sector], d.cached[at:])
			}
		}
	}
	return file
}

// A crashRun changes a log at random, and opens what a power failure would leave.
type crashRun struct {
	t          *testing.T
	r          *rand.Rand
	dir, image string
	db         *raftstore.DB
	disk       *powerDisk
	term       uint64
	// before and after are the log without and with the operation in progress.
	before, after []*raft.Log
}

// TestJournalSurvivesPowerFailures cuts the power before syncs of the journal and between operations.
// The log must be the acknowledged one, with all or nothing of the operation in progress.
func TestJournalSurvivesPowerFailures(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for i := range sweep.Size(6, 300) {
		seed := 1000*sweep.Seed(t) + uint64(i)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := &crashRun{t: t, r: rand.New(rand.NewPCG(seed, 1)), dir: memnet.TempDir(t), image: memnet.TempDir(t)}
			c.start()
			defer func() { must(t, c.db.Close()) }()
			for range 60 {
				c.step()
				c.before = c.after
				c.wantLog(c.db)
				c.crash()
			}
		})
	}
}

func (c *crashRun) start() {
	c.db = openJournaled(c.t, c.dir)
	file := readJournal(c.t, c.dir)
	c.disk = &powerDisk{synced: file, cached: bytes.Clone(file), dirty: map[int]bool{}, crash: c.crash}
	c.db.WrapJournal(func(f raftstore.JournalFile) raftstore.JournalFile {
		c.disk.JournalFile = f
		return c.disk
	})
}

func (c *crashRun) step() {
	log := c.before
	switch action := c.r.IntN(30); {
	case action == 0:
		must(c.t, c.db.Close())
		c.start()
	case action == 1:
		_, err := c.db.Rewrite(c.t.Context(), func(string) error {
			c.crash()
			return nil
		})
		must(c.t, err)
	case action == 2 && len(log) > 0: // compaction, or a snapshot that replaces the log
		n := min(len(log), 1+c.r.IntN(2*len(log)))
		c.after = log[n:]
		must(c.t, c.db.DeleteRange(log[0].Index, log[n-1].Index))
	case action <= 4 && len(log) > 0: // a conflict with a new leader
		n := max(0, len(log)-1-c.r.IntN(6))
		c.after = log[:n]
		must(c.t, c.db.DeleteRange(log[n].Index, log[len(log)-1].Index))
	default:
		c.append()
	}
}

func (c *crashRun) append() {
	next := 1 + c.r.Uint64N(50)
	if len(c.before) > 0 {
		next = c.before[len(c.before)-1].Index + 1
	}
	c.term++
	var logs []*raft.Log
	for i := range 1 + c.r.Uint64N(3) {
		logs = append(logs, entry(next+i, c.term, c.r.IntN([]int{100, 5000, 5000, 40000}[c.r.IntN(4)])))
	}
	c.after = slices.Concat(c.before, logs)
	must(c.t, c.db.StoreLogs(logs))
}

func (c *crashRun) crash() {
	copyFile(c.t, filepath.Join(c.dir, "raft.db"), filepath.Join(c.image, "raft.db"))
	must(c.t, os.WriteFile(journalPath(c.image), c.disk.afterPowerFailure(c.r), 0o600))
	db := open(c.t, c.image)
	c.wantLog(db)
	must(c.t, db.Close())
}

func (c *crashRun) wantLog(db *raftstore.DB) {
	c.t.Helper()
	got := readLog(c.t, db)
	if !slices.EqualFunc(got, c.before, sameEntry) && !slices.EqualFunc(got, c.after, sameEntry) {
		c.t.Fatalf("the log is %s, want %s or %s", describe(got), describe(c.before), describe(c.after))
	}
}

func describe(logs []*raft.Log) (text string) {
	for _, l := range logs {
		text += fmt.Sprintf(" %d/%d", l.Index, l.Term)
	}
	return "[" + text + " ]"
}
