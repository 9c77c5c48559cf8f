package service

import (
	"testing"
	"testing/synctest"
	"time"
)

// borrowAll returns how many spare CPUs slow calls would get now.
func borrowAll(p *pools) (borrowed int) {
	for p.tryBorrow(0) {
		defer p.spare.release()
		borrowed++
	}
	return borrowed
}

func TestSpareCPUsFollowOtherCalls(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ cpus, callsPerSecond, wantDuring, wantAfter int }{
		{1, 1, 0, 0},
		{2, 1, 0, 1},
		{3, 1, 1, 2},
		{16, 1, 7, 8},
		{16, 900, 7, 8},
		{16, 1100, 0, 8},
		{16, 20_000, 0, 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPools(int64(c.cpus))
			for range c.callsPerSecond {
				p.spare.noteOtherCall()
				time.Sleep(time.Second / time.Duration(c.callsPerSecond))
			}
			if got := borrowAll(&p); got != c.wantDuring {
				t.Errorf("%+v: %d CPUs are lent during the calls", c, got)
			}
			time.Sleep(1500 * time.Millisecond)
			if got := borrowAll(&p); got != c.wantAfter {
				t.Errorf("%+v: %d CPUs are lent after the calls", c, got)
			}
		})
	}
}

func TestReplicatedWritesReserveACPU(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPools(2)
		for _, step := range []struct {
			name  string
			after time.Duration
			index uint64
			want  bool
		}{
			{"writes before the first slow call", time.Minute, 7, true},
			{"a write between two slow calls", time.Millisecond, 8, false},
			{"a second later", time.Second, 8, false},
			{"two seconds later", time.Second, 8, true},
		} {
			time.Sleep(step.after)
			borrowed := p.tryBorrow(step.index)
			if borrowed {
				p.spare.release()
			}
			if borrowed != step.want {
				t.Errorf("%s: borrowed is %v", step.name, borrowed)
			}
		}
	})
}

func TestLongCallsKeepTheirCPUs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPools(8)
		time.Sleep(time.Minute)
		for i, long := range []*pool{p.heavy, p.search, p.identity} {
			long.tryAcquire()
			if got, want := borrowAll(&p), 3-i; got != want {
				t.Errorf("beside %d long calls, %d CPUs are lent, want %d", i+1, got, want)
			}
		}
	})
}

// The spare pool has no queue, so a call that returned to it could be throttled without a wait.
func TestBorrowerReturnsToTheRSAPool(t *testing.T) {
	t.Parallel()
	s := &Service{pools: newPools(2)}
	spare := &s.pools.spare.pool
	spare.tryAcquire()
	r := &Request{service: s, pool: spare}
	err := r.Outside(t.Context(), func() error {
		if !spare.tryAcquire() {
			t.Error("the call kept its slot while it waited")
		}
		return nil
	})
	if err != nil || r.pool != s.pools.rsa {
		t.Errorf("error %v; in the rsa pool: %v", err, r.pool == s.pools.rsa)
	}
}
