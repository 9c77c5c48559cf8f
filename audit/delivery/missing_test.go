package delivery_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

func newTrackedFixture(t *testing.T) *fixture {
	p := &fixture{dir: t.TempDir(), stateDir: t.TempDir()}
	p.open(t)
	return p
}

func (p *fixture) deleteLog(t *testing.T) {
	t.Helper()
	synctest.Wait()
	if err := os.RemoveAll(p.audit()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * time.Second)
}

func (p *fixture) wantSkipped(t *testing.T, want ...store.Missing) {
	t.Helper()
	got := slices.DeleteFunc(p.log.Missing(), func(m store.Missing) bool { return m.Consumer == "" })
	if !slices.Equal(got, want) {
		t.Errorf("the target is reported to lack %v, want %v", got, want)
	}
}

func TestDeliveryContinuesAfterDeletedDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, m := newTrackedFixture(t), &memory{}
		s := p.start(t, m)
		for range 3 {
			p.write(t, 4)
			time.Sleep(time.Second)
			p.deleteLog(t)
		}
		stop(s, time.Minute)
		wantAll(t, m.all(), p.n)
		p.wantSkipped(t)
	})
}

// A new target does not lack the records that were gone before it was configured.
func TestUnsentRecordsAreReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, m := newTrackedFixture(t), &memory{}
		loseTwoOfThree := func() {
			p.write(t, 2)
			p.deleteLog(t)
			p.write(t, 1)
			stop(p.start(t, m), time.Minute)
		}
		loseTwoOfThree()
		p.wantSkipped(t)
		loseTwoOfThree()
		if err := p.log.Close(); err != nil {
			t.Fatal(err)
		}
		p.open(t)
		p.wantSkipped(t, store.Missing{Consumer: "test", First: 4, Last: 5})
		if err := os.Remove(filepath.Join(p.stateDir, store.MissingFile)); err != nil {
			t.Fatal(err)
		}
		p.start(t, m)
		time.Sleep(time.Minute)
		p.wantSkipped(t)
	})
}

func TestLossBeforeFirstConfirmationIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, m := newTrackedFixture(t), &memory{}
		stop(p.start(t, m), time.Minute)
		p.write(t, 2)
		p.deleteLog(t)
		p.write(t, 1)
		stop(p.start(t, m), time.Minute)
		p.wantSkipped(t, store.Missing{Consumer: "test", First: 1, Last: 2})
	})
}

// After a power failure, a new record can have the number of one that the target has confirmed.
func TestReusedNumberIsAwaited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newFixture(t)
		p.write(t, 3)
		stop(p.start(t, &memory{}), time.Minute)
		paths, _ := filepath.Glob(filepath.Join(p.audit(), "audit-*"))
		if err := errors.Join(p.log.Close(), os.Truncate(paths[0], 0)); err != nil {
			t.Fatal(err)
		}
		p.open(t)
		s := p.start(t, &memory{hangs: make(chan struct{})})
		synctest.Wait()
		p.write(t, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.Wait(ctx, 1); err == nil {
			t.Error("Wait returns although the target lacks the record")
		}
	})
}
