package cluster_test

import (
	"crypto/rand"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
)

// TestEvictedValuesAreErasedHourly checks that a stream of overwrites causes one purge an hour, which
// removes the evicted values, and that deleted values are removed in the same way.
func TestEvictedValuesAreErasedHourly(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clock steppedClock
		clock.ahead.Store(int64(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour))))
		var rewritten atomic.Int64
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) {
			cfg.Clock = &clock
			cfg.SetPurge(5*time.Millisecond, 0)
			cfg.SetPurgeStep(func(step string) error {
				if step == "rewritten" {
					rewritten.Add(1)
				}
				return nil
			})
		})
		c.ready()
		id, number := fsm.ParameterID{Account: account, Region: region, Path: "p"}, int64(0)
		put := func(value []byte) uint64 {
			number++
			return c.apply(clock.Wall().UnixMilli(), fsm.PutParameter{Name: "p", Version: fsm.ParameterVersion{ParameterID: id, Number: number, Value: value}})
		}
		putTraced := func() *tracedSecret {
			d := &tracedSecret{sealed: []byte(rand.Text())}
			put(d.sealed)
			d.trace(c)
			if err := c.nodes[0].Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
			return d
		}
		wantPurged := func(d *tracedSecret, index uint64) {
			until(t, "the erasure is seen", func() bool { s := c.nodes[0].Status().Unpurged; return s != nil && s.Index == index })
			c.wantOnDisk(0, d)
			clock.ahead.Add(int64(time.Hour))
			c.awaitPurged(0, index)
			c.wantGone(0, d)
		}
		evicted := putTraced()
		for range 110 {
			put([]byte("value"))
		}
		wantPurged(evicted, put([]byte("value")))
		deleted := putTraced()
		wantPurged(deleted, c.apply(clock.Wall().UnixMilli(), fsm.DeleteParameters{IDs: []fsm.ParameterID{id}}))
		if got := rewritten.Load(); got != 2 {
			t.Errorf("%d rewrites in two hours", got)
		}
	})
}
