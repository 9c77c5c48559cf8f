package trail_test

import (
	"testing"

	"github.com/kmsd/kmsd/trail"
)

func TestScrubReadsEverySegmentWithBoundedDailyWork(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ oldest, newest, days uint64 }{{0, 0, 1}, {0, 64, 1}, {7, 326, 1}, {0, 320, 2}, {100, 4054, 16}, {0, 17_577, 128}} {
		reads := map[uint64]uint64{}
		for day := range tt.days {
			pass := trail.ScrubPass(tt.oldest, tt.newest, 20_000+day)
			if len(pass) > 320 {
				t.Errorf("%+v: a pass has %d segments", tt, len(pass))
			}
			for _, number := range pass {
				reads[number]++
			}
		}
		for number := tt.oldest; number <= tt.newest; number++ {
			want := uint64(1)
			if number+64 > tt.newest {
				want = tt.days
			}
			if reads[number] != want {
				t.Fatalf("%+v: segment %d is read %d times, want %d", tt, number, reads[number], want)
			}
		}
	}
}
