package cluster_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
)

// watchReady fails the test if a node is not ready at any time until stop is called.
func (b *bubble) watchReady(nodes ...int) (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var watching sync.WaitGroup
	for _, i := range nodes {
		n := b.node(i)
		watching.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				if err := n.Ready(); err != nil || n.CannotServe() {
					b.t.Errorf("node %d is not ready: %v", i, err)
					return
				}
			}
		})
	}
	return func() {
		cancel()
		watching.Wait()
	}
}

// The grace for elections must not cover a fault of one node.
func TestStuckFollowerIsNotReadyOnceItsLeaseEnds(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := newStallBubble(t, 3)
		lead := s.leader()
		stuck := (lead + 1) % 3
		stop := s.watchReady(lead, (lead+2)%3)
		defer stop()
		s.hung[stuck].Store(true)
		began := time.Now()
		s.mustWrite(stuck) // it waits for the end of the follower's lease, but not for the follower
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("a write through the stuck follower took %v", took)
		}
		if n := s.node(stuck); n.Ready() == nil || !n.CannotServe() {
			t.Errorf("ready: %v, cannot serve: %v", n.Ready(), n.CannotServe())
		}
		s.hung[stuck].Store(false)
		s.until("a ready follower", time.Second, func() bool { return s.node(stuck).Ready() == nil })
	})
}

type slowApplier struct{ raft.BatchingFSM }

func (f slowApplier) ApplyBatch(logs []*raft.Log) []any {
	time.Sleep(300 * time.Millisecond)
	return f.BatchingFSM.ApplyBatch(logs)
}

func TestHeavyWritesLeaveAllNodesReady(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1, func(_ int, cfg *cluster.Config) {
			cfg.WrapFSM(func(f raft.BatchingFSM) raft.BatchingFSM { return slowApplier{f} })
		})
		lead := b.leader()
		b.mustWrite(lead)
		stop := b.watchReady(0, 1, 2)
		defer stop()
		var writers sync.WaitGroup
		for range 3 {
			writers.Go(func() {
				for range 10 {
					if _, err := b.node(lead).Forward(t.Context(), []byte(newKeyID()), nil); err != nil {
						t.Error(err)
					}
				}
			})
		}
		writers.Wait()
	})
}

func TestElectionLeavesTheSurvivorsReady(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		lead := b.leader()
		b.mustWrite(lead)
		stop := b.watchReady((lead+1)%3, (lead+2)%3)
		defer stop()
		b.isolate(lead)
		b.until("the old leader to give up its clients", 1200*time.Millisecond, b.node(lead).CannotServe)
		b.mustWrite((lead + 1) % 3)
		time.Sleep(5 * time.Second)
	})
}
