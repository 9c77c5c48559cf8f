package usage_test

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
)

// useKeys counts one request of the first account with each of n keys.
func useKeys(c *usage.Counter, n int) {
	for i := range n {
		e := call(uint64(i+1), 0)
		e.Resources = []search.Resource{{Account: []byte(testkit.Account), ARN: []byte(testkit.ARN(fmt.Sprintf("%08x-12ab-34cd-56ef-1234567890ab", i)))}}
		c.Add("a", e)
	}
}

func TestPagesByAccount(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	addKeys(t, s, 2500)
	c := openAs(t, s, "a")
	useKeys(c, 52_000)

	q := usage.Query{Month: 2026*12 + 10, ByAccount: true}
	first, err := c.Page(t.Context(), s.Machine.View(), q, testusage.Prices)
	if err != nil || len(first.Usage) != 1 || first.Usage[0].KeyARN != "" {
		t.Fatalf("got %+v, %v", first, err)
	}
	q.Marker = first.NextMarker
	last, err := c.Page(t.Context(), s.Machine.View(), q, testusage.Prices)
	if err != nil || len(last.Usage) != 2 || last.NextMarker != "" {
		t.Fatalf("got %+v, %v", last, err)
	}
	if got := first.Usage[0].Requests.Plain + last.Usage[0].Requests.Plain; got != 52_000 {
		t.Errorf("the first account has %d requests", got)
	}
	const hoursInNovember = 720
	if got := last.Usage[1]; got.AccountID != testkit.OtherAccount || math.Round(got.KeyMonths*hoursInNovember) != 2*2500 {
		t.Errorf("got %+v, want two started hours for each of 2,500 keys", got)
	}
}

func TestManyUsedKeysAreSavedAfterAMinute(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for keys, want := range map[int]uint64{16_383: 0, 16_384: 16_384} {
		synctest.Test(t, func(t *testing.T) {
			var saved atomic.Uint64
			c := testusage.OpenWith(t, usage.Config{
				Path: filepath.Join(t.TempDir(), "usage.db"), View: s.Machine.View, Now: s.Now,
				Saved: func(_ string, seq uint64) { saved.Store(seq) },
			})
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { c.Run(ctx) })
			synctest.Sleep(10 * time.Second)
			useKeys(c, keys)
			synctest.Sleep(time.Minute)
			if got := saved.Load(); got != want {
				t.Errorf("with %d keys, %d lines were saved, want %d", keys, got, want)
			}
			stop()
			running.Wait()
		})
	}
}
