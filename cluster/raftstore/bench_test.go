package raftstore_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
)

// BenchmarkAppend stores the same batches with and without the journal, in turns, and reports the
// ratios of their latencies. An entry has the size of a CreateKey.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{1, 4, 16} {
		b.Run(fmt.Sprint("batch=", size), func(b *testing.B) {
			plain, journaled := newTimedDB(b), newTimedDB(b)
			must(b, journaled.StartJournal())
			for next := uint64(1); b.Loop(); {
				var logs []*raft.Log
				for ; len(logs) < size; next++ {
					logs = append(logs, entry(next, 1, 2250))
				}
				must(b, plain.store(logs))
				must(b, journaled.store(logs))
			}
			for _, p := range []int{50, 99} {
				b.ReportMetric(journaled.percentile(p)/plain.percentile(p), fmt.Sprintf("p%d/bbolt", p))
			}
		})
	}
}

// A timedDB records the latency of each append.
type timedDB struct {
	*raftstore.DB
	took []time.Duration
}

func newTimedDB(b *testing.B) *timedDB {
	db, err := raftstore.Open(b.TempDir())
	must(b, err)
	b.Cleanup(func() { must(b, db.Close()) })
	return &timedDB{DB: db}
}

func (d *timedDB) store(logs []*raft.Log) error {
	start := time.Now()
	err := d.StoreLogs(logs)
	d.took = append(d.took, time.Since(start))
	return err
}

func (d *timedDB) percentile(p int) float64 {
	slices.Sort(d.took)
	return d.took[len(d.took)*p/100].Seconds()
}
