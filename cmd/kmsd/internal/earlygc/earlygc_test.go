package earlygc

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

// start repeats the start of a process in which the runtime has read gogc as the percentage initial.
func start(t *testing.T, gogc string, initial int) {
	t.Setenv("GOGC", gogc)
	runtime.GC() // so that none is due during the test
	debug.SetGCPercent(initial)
	restore = postpone()
	t.Cleanup(Restore)
}

func current() int {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

func wantAfter(t *testing.T, d time.Duration, want int) {
	t.Helper()
	synctest.Sleep(d)
	if got := current(); got != want {
		t.Errorf("after %v: got %d%%, want %d%%", d, got, want)
	}
}

func TestDefaultReturnsAfterOneSecond(t *testing.T) {
	start(t, "", 100)
	synctest.Test(t, func(t *testing.T) {
		RestoreSoon()
		wantAfter(t, 999*time.Millisecond, 400)
		wantAfter(t, time.Millisecond, 100)
	})
}

func TestDefaultReturnsAfterFirstCollection(t *testing.T) {
	start(t, "", 100)
	synctest.Test(t, func(*testing.T) { RestoreSoon() }) // its timer never fires
	runtime.GC()
	for began := time.Now(); current() != 100; runtime.Gosched() {
		if time.Since(began) > time.Minute {
			t.Fatalf("got %d%%, want 100%%", current())
		}
	}
}

func TestGOGCAppliesFromTheStart(t *testing.T) {
	start(t, "50", 50)
	synctest.Test(t, func(t *testing.T) {
		RestoreSoon()
		wantAfter(t, 0, 50)
		wantAfter(t, time.Minute, 50)
	})
}

func TestSettingAfterRestoreStays(t *testing.T) {
	start(t, "", 100)
	synctest.Test(t, func(t *testing.T) {
		RestoreSoon()
		Restore()
		wantAfter(t, 0, 100)
		debug.SetGCPercent(250)
		wantAfter(t, time.Minute, 250)
	})
}
