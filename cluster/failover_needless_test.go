package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	// briefStall is the longest stall that must cause no election, whichever nodes it affects. Together
	// with the interval between Raft's heartbeats and a disk write, it is just below the heartbeat timeout.
	briefStall = 350 * time.Millisecond
	// longStall is the same for a minority of followers.
	longStall = 1500 * time.Millisecond
)

// A loadedCluster is a cluster on machines that are short of CPU time and disk bandwidth.
type loadedCluster struct {
	*bubble
	disks []slowDisk
	lead  int
}

// The term does not rise while processes stall, disks are slow or hang briefly, and messages are late.
func TestNoNeedlessElection(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				b, disks := newSlowBubble(t, slices.Repeat([]time.Duration{10 * time.Millisecond}, size)...)
				c := loadedCluster{b, disks, b.leader()}
				defer c.writeInBackground()()
				term := b.node(c.lead).Raft().CurrentTerm()
				troubles := []func(){c.stallLeader, c.stallAny, c.stallMinority, c.hangDisks, c.slowDownDisks, c.delayMessages}
				for round := range sweep.Size(3, 100) * len(troubles) {
					troubles[round%len(troubles)]()
					time.Sleep(c.upTo(300 * time.Millisecond))
					c.wantTerm(term)
				}
			})
		})
	}
}

func (c loadedCluster) wantTerm(term uint64) {
	for i := range c.nodes {
		if now := c.node(i).Raft().CurrentTerm(); now != term {
			c.t.Fatalf("the term of node %d rose from %d to %d\n%s", i, term, now, c.trace.last(60))
		}
	}
}

// writeInBackground keeps the disks busy, and returns a function that stops that.
func (c loadedCluster) writeInBackground() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var client sync.WaitGroup
	client.Go(func() {
		for ; ctx.Err() == nil; pause(ctx, 0, 200*time.Millisecond) {
			if _, err := c.node(c.lead).Forward(c.t.Context(), []byte(newKeyID()), nil); err != nil {
				c.t.Errorf("a write failed: %v", err)
			}
		}
	})
	return func() {
		cancel()
		client.Wait()
	}
}

// upTo returns a random duration in the upper half of the range.
func (c loadedCluster) upTo(most time.Duration) time.Duration {
	return most - time.Duration(c.rand.Int64N(int64(most/2)))
}

// followers returns the followers in random order.
func (c loadedCluster) followers() []int {
	return slices.DeleteFunc(c.rand.Perm(len(c.nodes)), func(i int) bool { return i == c.lead })
}

// stall stops the messages and disk writes of some nodes. Their timers still fire, as the overdue
// timers of a real process do before it reads its sockets.
func (c loadedCluster) stall(length time.Duration, nodes ...int) {
	c.trace.logf("nodes %v stall for %v", nodes, length)
	var routes []memnet.Route
	for _, i := range nodes {
		c.disks[i].hang(length)
		routes = append(routes, memnet.Around(i)...)
	}
	c.net.Hold(length, routes...)
}

func (c loadedCluster) stallLeader() { c.stall(c.upTo(briefStall), c.lead) }

func (c loadedCluster) stallAny() {
	c.stall(c.upTo(briefStall), c.rand.Perm(len(c.nodes))[c.rand.IntN(len(c.nodes)):]...)
}

func (c loadedCluster) stallMinority() {
	c.stall(c.upTo(longStall), c.followers()[:len(c.nodes)/2]...)
}

func (c loadedCluster) hangDisks() {
	length := c.upTo(briefStall)
	c.trace.logf("the followers' disks hang for %v", length)
	for _, i := range c.followers() {
		c.disks[i].hang(length)
	}
	time.Sleep(length)
}

func (c loadedCluster) slowDownDisks() {
	c.trace.logf("the followers' disks are slow")
	for _, i := range c.followers() {
		usual := c.disks[i].sync.Swap(int64(c.upTo(100 * time.Millisecond)))
		defer c.disks[i].sync.Store(usual)
	}
	time.Sleep(time.Second)
}

func (c loadedCluster) delayMessages() {
	c.trace.logf("all messages are late")
	for range 10 {
		c.net.Hold(c.upTo(100*time.Millisecond), memnet.Route{From: memnet.Anywhere, To: memnet.Anywhere})
		time.Sleep(time.Millisecond)
	}
}
