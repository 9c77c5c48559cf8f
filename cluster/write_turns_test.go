package cluster_test

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/pace"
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
