package nodelogs_test

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// A replacement knows that it lacks a former member's log as soon as a member stops lagging.
func TestUnfetchedLogOfAFormerMember(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		var fails atomic.Bool
		c.intercept = func(question, answer []byte) []byte {
			if fails.Load() && bytes.Contains(question, []byte(id("a"))) {
				return []byte("damaged")
			}
			return answer
		}
		a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a")
		a.write(t, "A1", "A2")
		<-time.After(time.Second)
		c.stop(a)
		c.stop(b)
		fails.Store(true)
		b = c.start("b", dirs[1], "c")
		<-time.After(time.Second)
		replacement := c.start("c", dirs[2], "b")
		for _, pause := range []time.Duration{time.Millisecond, time.Minute} {
			<-time.After(pause)
			if got := replacement.copies.Unfetched(); replacement.copies.Lags(b.id) || !slices.Equal(got, []string{a.id}) {
				t.Errorf("after %v, it has yet to fetch %v", pause, got)
			}
		}
		fails.Store(false)
		<-time.After(time.Minute)
		replacement.wantCopy(t, a.id, "A1 A2")
		if got := append(replacement.copies.Unfetched(), b.copies.Unfetched()...); len(got) > 0 {
			t.Errorf("at the end, they have yet to fetch %v", got)
		}
	})
}
