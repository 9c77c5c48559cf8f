package nodelogs_test

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// The node fetches its copy of an idle log again, and the copy of its own log has no gap.
func TestCopyingContinuesAfterDeletedDirectory(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a")
		a.write(t, "A1", "A2")
		b.write(t, "B1", "B2")
		synctest.Sleep(time.Second)
		if err := os.RemoveAll(a.dir); err != nil {
			t.Fatal(err)
		}
		a.write(t, "A3")
		time.Sleep(time.Minute)
		b.wantCopy(t, a.id, "A1 A2 A3")
		a.wantCopy(t, b.id, "B1 B2")
	})
}
