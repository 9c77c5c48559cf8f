package nodelogs_test

import (
	"os"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// cacheListing makes a log's directory look unchanged since before virtual time began, and lists it.
func cacheListing(t *testing.T, dir string) {
	t.Helper()
	longAgo := time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC)
	if err := os.Chtimes(dir, longAgo, longAgo); err != nil {
		t.Fatal(err)
	}
	if _, _, err := store.Extent(dir); err != nil {
		t.Fatal(err)
	}
}

func TestCachedListingHidesNothingFromReplication(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		c.fileBytes = 1
		a, b := c.start("a", dirs[0]), c.start("b", dirs[1], "a")
		a.write(t, "A1", "A2", "A3", "A4", "A5")
		cacheListing(t, a.dir)
		<-time.After(time.Second)
		a.write(t, "A6")
		<-time.After(time.Second)
		b.wantCopy(t, a.id, "A1 A2 A3 A4 A5 A6")

		aside := t.TempDir()
		cacheListing(t, a.dir)
		moveFiles(t, a.dir, aside, 3)
		cacheListing(t, a.dir)
		flipBit(t, a.dir, "A2", 0, 1)
		late := c.start("c", dirs[2], "a")
		<-time.After(15 * time.Second)
		late.wantParts(t, a.id, "A1 A3 A5 A6")

		moveFiles(t, aside, a.dir, 0)
		<-time.After(time.Minute)
		late.wantParts(t, a.id, "A1 A3 A4 A5 A6")
	})
}
