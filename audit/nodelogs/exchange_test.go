package nodelogs_test

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"
)

// A fetchWarnings counts the log lines about failed fetches.
type fetchWarnings struct{ atomic.Int64 }

func (w *fetchWarnings) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("getting a copy")) {
		w.Add(1)
	}
	return len(line), nil
}

// A node that was frozen takes a member for unreachable, and fetches lines that its follower is about to get.
func TestOvertakenFetchIsNoDamage(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		var warnings fetchWarnings
		c.logger = slog.New(slog.NewTextHandler(&warnings, nil))
		var holdNext, fetched atomic.Bool
		c.intercept = func(question, answer []byte) []byte {
			switch {
			case bytes.Contains(question, []byte(`"log":"`+id("a"))):
				fetched.Store(true)
				time.Sleep(2 * time.Second)
			case bytes.Contains(question, []byte(`"after":1,`)) && len(answer) > 0:
				held := holdNext.Swap(false)
				for held && !fetched.Load() {
					time.Sleep(time.Second)
				}
			}
			return answer
		}
		a, b, d := c.start("a", dirs[0], "b", "c"), c.start("b", dirs[1], "a", "c"), c.start("c", dirs[2], "a", "b")
		a.write(t, "A1")
		time.Sleep(time.Second)
		holdNext.Store(true)
		a.write(t, "A2")
		time.Sleep(time.Minute)

		wasFetched := fetched.Swap(true)
		if !wasFetched || warnings.Load() > 0 {
			t.Errorf("fetched: %v, with %d warnings", wasFetched, warnings.Load())
		}
		b.wantCopy(t, a.id, "A1 A2")
		d.wantCopy(t, a.id, "A1 A2")
	})
}
