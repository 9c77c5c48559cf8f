package pace_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/sys/pace"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// occupy starts the 128 writes that a caller may run at first, and returns the functions that end them.
func occupy(t *testing.T, turns *pace.Turns, ctx context.Context) (leaves []func(bool)) {
	t.Helper()
	for i := range 128 {
		leave, waited := turns.Enter(ctx, 0, time.Second)
		if waited {
			t.Fatalf("write %d has waited", i)
		}
		leaves = append(leaves, leave)
	}
	return leaves
}

func TestWritesWaitInOrderForTheirOwnCallerOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var turns pace.Turns
		busy := pace.WithCaller(t.Context(), "busy")
		leaves := occupy(t, &turns, busy)
		started := make(chan int, 5)
		for i := range cap(started) {
			go func() {
				turns.Enter(busy, 0, time.Hour)
				started <- i
			}()
			synctest.Wait()
		}
		for _, ctx := range []context.Context{pace.WithCaller(t.Context(), "other"), t.Context()} {
			leave, waited := turns.Enter(ctx, 0, time.Hour)
			leave(false)
			if synctest.Wait(); waited || len(started) > 0 {
				t.Fatalf("another write has waited (%t), or has started %d of the flood", waited, len(started))
			}
		}
		time.Sleep(50 * time.Millisecond) // a write of this duration leaves the limit as it is
		for i := range cap(started) {
			leaves[i](false)
			if synctest.Wait(); len(started) != 1 || <-started != i {
				t.Fatalf("write %d was not the only one to start", i)
			}
		}
	})
}

func TestWriteRunsWithoutItsTurnAfterTimeoutOrCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var turns pace.Turns
		busy := pace.WithCaller(t.Context(), "busy")
		leaves := occupy(t, &turns, busy)
		canceled, cancel := context.WithCancel(busy)
		time.AfterFunc(time.Second, cancel)
		for _, c := range []struct {
			ctx  context.Context
			want time.Duration
		}{{canceled, time.Second}, {busy, 6 * time.Second}} {
			began := time.Now()
			leave, waited := turns.Enter(c.ctx, 0, 6*time.Second)
			if took := time.Since(began); !waited || took != c.want {
				t.Errorf("waited for %v, want %v", took, c.want)
			}
			leaves = append(leaves, leave)
		}
		for _, leave := range leaves {
			leave(false)
		}
		occupy(t, &turns, busy) // no place was lost, and the slow writes are forgotten
	})
}

// A pipeline commits one write per interval, in order of arrival, and answers after a further latency.
type pipeline struct {
	interval, latency time.Duration
	mu                sync.Mutex
	free              time.Time
	nodes             [3]pace.Turns
}

func (p *pipeline) write(ctx context.Context, node int) time.Duration {
	began := time.Now()
	leave, _ := p.nodes[node].Enter(ctx, 0, 6*time.Second)
	defer leave(true)
	p.mu.Lock()
	if now := time.Now(); p.free.Before(now) {
		p.free = now
	}
	p.free = p.free.Add(p.interval)
	done := p.free.Add(p.latency)
	p.mu.Unlock()
	time.Sleep(time.Until(done))
	return time.Since(began)
}

// flood writes on 1,500 connections to some nodes. Once that has settled, it returns the flood's writes in
// two seconds, and the median delay of another caller in that time.
func (p *pipeline) flood(ctx context.Context, nodes int) (writes int64, delay time.Duration) {
	other := pace.WithCaller(context.Background(), "other")
	for node := range nodes {
		p.write(other, node)
	}
	var count atomic.Int64
	var clients sync.WaitGroup
	defer clients.Wait()
	end := time.Now().Add(6 * time.Second)
	for i := range 1500 {
		clients.Go(func() {
			for time.Now().Before(end) {
				p.write(ctx, i%nodes)
				count.Add(1)
			}
		})
	}
	time.Sleep(4 * time.Second)
	before := count.Load()
	delays := make([]time.Duration, 5)
	for i := range delays {
		clients.Go(func() { delays[i] = p.write(other, i%3) })
		time.Sleep(400 * time.Millisecond)
	}
	writes = count.Load() - before
	clients.Wait()
	slices.Sort(delays)
	return writes, delays[len(delays)/2]
}

// The baseline is a flood without a caller, which takes no turns.
func TestFloodKeepsItsRateAndDelaysOthersLess(t *testing.T) {
	sweep.Long(t)
	for name, c := range map[string]struct {
		interval, latency time.Duration
		times             time.Duration // by which the delay must fall
	}{
		"fast":         {500 * time.Microsecond, 2 * time.Millisecond, 10},
		"starved":      {2500 * time.Microsecond, 5 * time.Millisecond, 10},
		"distant site": {500 * time.Microsecond, 150 * time.Millisecond, 2},
	} {
		for _, nodes := range []int{1, 3} {
			synctest.Test(t, func(t *testing.T) {
				wantWrites, baseline := (&pipeline{interval: c.interval, latency: c.latency}).flood(t.Context(), nodes)
				writes, delay := (&pipeline{interval: c.interval, latency: c.latency}).flood(pace.WithCaller(t.Context(), "flood"), nodes)
				if writes < wantWrites*98/100 || delay*c.times > baseline {
					t.Errorf("%s, %d nodes: %d writes and a delay of %v, without turns %d and %v", name, nodes, writes, delay, wantWrites, baseline)
				}
			})
		}
	}
}
