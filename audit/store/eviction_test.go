package store_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// TestEviction writes a file every four days. The log warns about a month ahead that the size limit
// will delete records within the retention period, and keeps warning while that continues.
func TestEviction(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for name, tt := range map[string]struct {
		keep  store.Retention
		warns bool
	}{
		"the size comes first": {store.Retention{Age: 400 * day, Bytes: 20_000}, true},
		"the age comes first":  {store.Retention{Age: 20 * day, Bytes: 20_000}, false},
		"only a size":          {store.Retention{Bytes: 20_000}, false},
		"only an age":          {store.Retention{Age: 400 * day}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				var today atomic.Int64
				cfg, start := quiet(dir, true), time.Now()
				cfg.Retention, cfg.OwnEvent = tt.keep, ownEvent
				cfg.Now = func() time.Time { return start.Add(time.Duration(today.Load()) * day) }
				l := open(t, cfg)
				defer closeLog(t, l)
				warned, evicted := 0, 0
				for n := 2; n <= 110; n += 2 {
					today.Store(int64(n))
					appendRecords(t, l, n, n+1)
					<-time.After(oneLook)
					synctest.Wait()
					e, warns := l.Eviction()
					if oldest, _, _ := store.Extent(dir); oldest > 1 && evicted == 0 {
						evicted = n
					}
					if warns && warned == 0 {
						warned = n
					}
					if tt.warns && (evicted > 0 && !warns || evicted == n && !e.Begun || evicted == 0 && e.Begun) {
						t.Errorf("day %d, first deletion on day %d: got %+v, %t", n, evicted, e, warns)
					}
				}
				if notice := evicted - warned; warned > 0 != tt.warns || tt.warns && (notice < 20 || notice > 45) {
					t.Errorf("the first warning came on day %d, the first deletion on day %d", warned, evicted)
				}
			})
		})
	}
}
