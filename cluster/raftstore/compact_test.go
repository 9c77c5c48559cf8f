package raftstore_test

import (
	"bytes"
	"context"
	"math"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

func TestStepsAreBounded(t *testing.T) {
	t.Parallel()
	const small, large = 2 * raftstore.StepEntries, 20
	db := open(t, memnet.TempDir(t))
	defer db.Close()
	var logs []*raft.Log
	for i := range uint64(small + large) {
		logs = append(logs, entry(i+1, 1, 10))
	}
	for _, log := range logs[small:] {
		log.Data = make([]byte, 1<<20)
	}
	must(t, db.StoreLogs(logs))
	for _, c := range []struct{ first, last, want uint64 }{
		{1, 1, 1},
		{1, 100, 100},
		{1, math.MaxUint64, raftstore.StepEntries},
		{small + 1, small + large, small + 16},
		{5000, 9000, 4999 + raftstore.StepEntries}, // a gap
	} {
		if got := db.PrepareStep(c.first, c.last); got != c.want {
			t.Errorf("the first step of %d to %d ends at %d, want %d", c.first, c.last, got, c.want)
		}
	}
}

func TestPrepareStepIgnoresErrors(t *testing.T) {
	t.Parallel()
	db := open(t, memnet.TempDir(t))
	must(t, db.Close())
	if got := db.PrepareStep(1, 10); got != 10 {
		t.Errorf("the step ends at %d", got)
	}
}

func TestCompactionWipesTheJournalOnlyForItsEntries(t *testing.T) {
	t.Parallel()
	db, dir, logs := journaled(t, 10)
	must(t, db.DeleteRange(1, 1)) // moves the others to raft.db
	for index := uint64(11); index <= 80; index++ {
		logs = append(logs, entry(index, 1, 100)) // these fill the journal, and start it over
		must(t, db.StoreLog(logs[index-1]))
	}
	file := watchJournal(db)
	must(t, db.DeleteRange(2, 10))
	if file.syncs != 0 {
		t.Errorf("deleting older entries has synced the journal %d times", file.syncs)
	}
	db.AwaitDigest()
	wantStored(t, crashed(t, dir), logs[10:])

	must(t, db.DeleteRange(11, 40))
	if bytes.Contains(readJournal(t, dir), logs[39].Data) {
		t.Error("a deleted entry is still in the journal")
	}
	db.AwaitDigest()
	wantStored(t, crashed(t, dir), logs[40:])
}

// A hookedContext runs a function when the rewrite first checks for cancellation, which is during its copy.
type hookedContext struct {
	context.Context
	hook func()
}

func (c *hookedContext) Err() error {
	if hook := c.hook; hook != nil {
		c.hook = nil
		hook()
	}
	return nil
}

func TestRewriteFollowsACompactionBeforeItBlocksWrites(t *testing.T) {
	t.Parallel()
	const entries = 3 * raftstore.StepEntries
	db, m := open(t, memnet.TempDir(t)), newLogModel()
	defer db.Close()
	m.append(t, db, 1, 1, entries, 10)
	w, err := db.StartRewrite()
	must(t, err)
	defer w.Abandon()
	must(t, w.CatchUp(&hookedContext{t.Context(), func() { m.cut(t, db, entries-10) }}))
	if first, last, err := raftstore.Bounds(w.Log()); first != m.first || last != m.last || err != nil {
		t.Errorf("the copy has entries %d to %d (%v), want %d to %d", first, last, err, m.first, m.last)
	}
}
