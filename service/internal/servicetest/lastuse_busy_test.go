package servicetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A busy node skips repeated uses within an hour, but no first use, and no use of a key that was idle.
func TestLastUsesOfABusyNode(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		other := s.NewService()
		keys := make([]string, 2200)
		for i := range keys {
			keys[i] = s.NewKey(t)
		}
		hot, last := keys[0], keys[len(keys)-1]
		u := watchUsages(t, s)
		useAll := func() (ofLast testkit.Answer) {
			for _, key := range keys {
				ofLast = encryptOn(t, s, s.Service, key)
			}
			return ofLast
		}
		replicated := func() (uses int) {
			u.pieces = nil
			gather(s.Service, 5*time.Minute)
			for _, n := range u.pieces {
				uses += n
			}
			return uses
		}

		first := useAll()
		u.fate = awstypes.ErrUnavailable
		wantSame(t, replicated(), 0)
		u.fate = nil
		wantSame(t, replicated(), len(keys))
		wantLast(t, s, other, last, first)

		s.Advance(59 * time.Minute)
		useAll()
		s.Advance(time.Second)
		again := encryptOn(t, s, s.Service, hot)
		fresh := s.NewKey(t)
		ofFresh := encryptOn(t, s, s.Service, fresh)
		if n := replicated(); n > len(keys)/2 {
			t.Errorf("%d of %d repeated uses were replicated", n, len(keys))
		}
		wantLast(t, s, other, last, first)
		wantLast(t, s, other, hot, again)
		wantLast(t, s, other, fresh, ofFresh)

		s.Advance(time.Minute)
		afterAnHour := useAll()
		replicated()
		wantLast(t, s, other, last, afterAnHour)

		s.Advance(time.Second)
		quiet := encryptOn(t, s, s.Service, last)
		wantSame(t, replicated(), 1)
		wantLast(t, s, other, last, quiet)
	})
}
