package cluster_test

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/pace"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestWriteIsDroppedIfItsClientLeftBeforeItsTurn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b, disks := newSlowBubble(t, 0, 0, 0)
		follower := b.node((b.leader() + 1) % 3)
		for i := range disks {
			disks[i].sync.Store(int64(20 * time.Millisecond))
		}
		ctx := pace.WithCaller(t.Context(), "busy")
		write := func(isGone bool) error {
			_, err := follower.Forward(ctx, []byte(newKeyID()), func() bool { return isGone })
			return err
		}
		var clients sync.WaitGroup
		defer clients.Wait()
		for i := range 130 {
			clients.Go(func() {
				if err := write(false); err != nil {
					t.Errorf("write %d: %v", i, err)
				}
			})
		}
		synctest.Wait()
		if err := write(true); !errors.Is(err, awstypes.ErrUnavailable) {
			t.Errorf("got %v, want the answer that nothing was done", err)
		}
	})
}

// The disk becomes slow after the node has learned its latency.
func TestTurnsCostALoneCallerLittleOnASlowDisk(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		sync            time.Duration
		clients, writes int
		syncs           time.Duration // that all writes may take
	}{
		"steady load": {100 * time.Millisecond, 120, 8, 8 * 3}, // two for each write, and a margin
		"a burst":     {2 * time.Second, 400, 1, 4},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				b, disks := newSlowBubble(t, time.Millisecond)
				lead, ctx := b.node(b.leader()), pace.WithCaller(t.Context(), "lone")
				write := func(times int) {
					for range times {
						if _, err := lead.Forward(ctx, []byte(newKeyID()), nil); err != nil {
							t.Error(err)
						}
					}
				}
				write(1)
				disks[0].sync.Store(int64(c.sync))
				for range 2 { // Raft ignores a single slow write, which may therefore time out
					_, _ = lead.Forward(ctx, []byte(newKeyID()), nil)
				}
				began := time.Now()
				var clients sync.WaitGroup
				for range c.clients {
					clients.Go(func() { write(c.writes) })
				}
				clients.Wait()
				if took := time.Since(began); took > c.syncs*c.sync {
					t.Errorf("the writes took %v", took)
				}
			})
		})
	}
}
