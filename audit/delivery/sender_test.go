package delivery_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestEverythingArrives: a target gets every line, whatever fails and whenever the process exits.
func TestEverythingArrives(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newFixture(t)
		random, faults := rand.New(rand.NewPCG(1, 2)), rand.New(rand.NewPCG(3, 4))
		m := &memory{}
		for range 20 {
			m.fault = func(string) error {
				if faults.IntN(4) == 0 {
					return errFault
				}
				return nil
			}
			s := p.start(t, m)
			for range random.IntN(4) {
				p.write(t, random.IntN(40))
				time.Sleep(time.Duration(random.IntN(20)) * time.Second)
			}
			stop(s, time.Duration(random.IntN(2))*time.Second)
		}
		m.fault = nil
		stop(p.start(t, m), time.Minute)
		wantAll(t, m.all(), p.n)
	})
}

// TestOnlyTheRest: after a clean restart, a target that has everything gets no duplicates.
func TestOnlyTheRest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, m := newFixture(t), &memory{}
		for range 5 {
			p.write(t, 17)
			stop(p.start(t, m), time.Minute)
		}
		if kept := m.all(); len(kept) != p.n {
			t.Errorf("the target got %d records, want %d", len(kept), p.n)
		}
		wantAll(t, m.all(), p.n)
	})
}

// TestSettledTogether: after a crash in the middle of a Settle the same lines are settled together
// again, although more have come.
func TestSettledTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, m := newFixture(t), &memory{}
		p.write(t, 12)
		crashed := false // from then on, the last attempt that Stop allows must not reach the target either
		m.fault = func(where string) error {
			if crashed = crashed || where == "answer"; crashed {
				return errFault
			}
			return nil
		}
		s := p.start(t, m)
		synctest.Wait()
		stop(s, time.Minute)
		if first := len(m.all()); first != 12 {
			t.Fatalf("%d lines were settled", first)
		}
		p.write(t, 30)
		var sizes []int
		m.fault = func(where string) error {
			if where == "settle" {
				sizes = append(sizes, len(m.sent))
			}
			return nil
		}
		stop(p.start(t, m), time.Minute)
		if len(sizes) != 2 || sizes[0] != 12 || sizes[1] != 30 {
			t.Errorf("settled were %d", sizes)
		}
	})
}

// TestLag: the status reports how many records a target lacks, since when and why.
func TestLag(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, m := newFixture(t), &memory{}
		s := p.start(t, m)
		p.write(t, 5)
		time.Sleep(time.Minute)
		if got := s.Status(); got.Records != 5 || got.Age.Round(time.Minute) != time.Minute || got.Err != nil {
			t.Errorf("got %+v, want a lag of the 5 records that were sent but not settled", got)
		}
		p.write(t, 5)
		time.Sleep(time.Minute)
		if got := s.Status(); got.Records != 0 || got.Age != 0 || got.Err != nil {
			t.Errorf("got %+v, want no lag", got)
		}
		m.mu.Lock()
		m.fault = func(where string) error {
			if where == "send" {
				return errFault
			}
			return nil
		}
		m.mu.Unlock()
		p.write(t, 13)
		time.Sleep(10 * time.Minute)
		if got := s.Status(); got.Records != 13 || got.Age.Round(time.Minute) != 10*time.Minute || got.Failed.Round(time.Minute) != 10*time.Minute || !errors.Is(got.Err, errFault) {
			t.Errorf("got %+v, want 13 records and ten minutes", got)
		}
		m.mu.Lock()
		m.fault = nil
		m.mu.Unlock()
		time.Sleep(time.Minute)
		if got := s.Status(); got.Records != 0 || got.Age != 0 || got.Failed != 0 || got.Err != nil {
			t.Errorf("got %+v, want no lag any more", got)
		}
	})
}

// TestNewLog: if the log was started over, the target gets it from its beginning, whether it has
// fewer or more records than before.
func TestNewLog(t *testing.T) {
	t.Parallel()
	for _, n := range []int{7, 60} {
		synctest.Test(t, func(t *testing.T) {
			p, m := newFixture(t), &memory{}
			p.write(t, 50)
			stop(p.start(t, m), time.Minute)
			wantAll(t, m.all(), 50)
			if err := p.log.Close(); err != nil {
				t.Fatal(err)
			}
			if err := os.RemoveAll(p.audit()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			p.open(t)
			p.n = 0
			p.write(t, n)
			m.kept = nil
			stop(p.start(t, m), time.Minute)
			wantAll(t, m.all(), n)
		})
	}
}
