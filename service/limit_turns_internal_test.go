package service

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// searchers runs searches in the pools of a node with one search slot.
type searchers struct {
	pools pools
	wg    sync.WaitGroup
	mu    sync.Mutex
	// served and throttled list the accounts of the calls, in order.
	served, throttled []string
}

// start begins a search that takes a quarter of a second, and returns once it runs, waits or has failed.
func (s *searchers) start(account string) { s.startFor(account, 250*time.Millisecond) }

func (s *searchers) startFor(account string, duration time.Duration) {
	s.wg.Go(func() {
		r := &Request{Call: &Call{Principal: awstypes.Principal{Account: account}}}
		defer r.release()
		if r.enter(context.Background(), s.pools.search) != nil {
			s.note(&s.throttled, account)
			return
		}
		s.note(&s.served, account)
		time.Sleep(duration)
	})
	synctest.Wait()
}

func (s *searchers) note(list *[]string, account string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*list = append(*list, account)
}

func TestOneAccountCannotStarveOthersOfSearches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &searchers{pools: newPools(2)}
		for range 100 {
			s.start("busy")
		}
		s.start("second")
		s.start("third")
		s.wg.Wait()
		if want := []string{"busy", "second", "third", "busy", "busy"}; !slices.Equal(s.served[:len(want)], want) {
			t.Errorf("served %v, want %v first", s.served, want)
		}
		p := s.pools.search
		if len(s.throttled) == 0 || int64(len(s.throttled)) != p.refused.Load() {
			t.Errorf("%d calls were throttled, and the metric has %d", len(s.throttled), p.refused.Load())
		}
		if p.running.Load() != 0 || p.waiting.Load() != 0 || len(p.turns.slots) != 0 || len(p.turns.accounts) != 0 {
			t.Errorf("the idle pool has %d running, %d waiting and %d accounts", p.running.Load(), p.waiting.Load(), len(p.turns.accounts))
		}
	})
}

func TestSearchWaitsForAnotherAccountsReplay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const longestReplay = 11 * time.Second
		s := &searchers{pools: newPools(2)}
		for range 3 {
			s.startFor("replaying", longestReplay)
		}
		s.start("other")
		s.wg.Wait()
		if want := []string{"replaying", "other", "replaying"}; !slices.Equal(s.served, want) || !slices.Equal(s.throttled, want[:1]) {
			t.Errorf("served %v and throttled %v, want %v and the third replay", s.served, s.throttled, want)
		}
	})
}

func TestOneAccountCanUseAllSearchSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &searchers{pools: newPools(12)}
		for range 4 {
			s.start("alone")
		}
		if p := s.pools.search; p.running.Load() != 3 || p.waiting.Load() != 1 {
			t.Errorf("%d run and %d wait, want 3 and 1", p.running.Load(), p.waiting.Load())
		}
		s.wg.Wait()
	})
}
