package files_test

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// collection matches the runtime's trace of a garbage collection, and the heap size at which it was due.
var collection = regexp.MustCompile(`(\d+) MB goal`)

// collections checks that short commands end without a garbage collection, and that others keep a small heap.
func (c cluster) collections(t *testing.T) {
	traced := c.Env("GODEBUG=gctrace=1", "GOMAXPROCS=2")
	key := c.NewKey("alias/collections")
	encrypted := succeed(t, c.Command("kmsd", "encrypt", "--key", key), []byte("value"))
	succeed(t, c.Command("kmsd", "secret", "put", "collections"), []byte("value"))
	for _, args := range [][]string{
		{"encrypt", "--key", key, "-o", os.DevNull, writeFile(t, []byte("value"))},
		{"decrypt", writeFile(t, encrypted)},
		{"run", "--env", "A=secret:collections", "--", "true"},
	} {
		// On a busy machine, a run may last so long that it collects.
		realcluster.Until(t, args[0]+" to end without a collection", func() bool {
			cmd := c.Command("kmsd", args...)
			cmd.Env = traced
			out, err := cmd.CombinedOutput()
			must(t, err)
			return !collection.Match(out)
		})
	}

	cmd := c.Command("kmsd", "run", "--watch", "10s", "--env", "A=secret:collections", "--", "sleep", "600")
	cmd.Env = traced
	supervisor := realcluster.StartDaemon(t, cmd)
	var goals [][]string
	realcluster.Until(t, "the second collection of run --watch", func() bool {
		goals = collection.FindAllStringSubmatch(supervisor.Output(), 2)
		return len(goals) == 2
	})
	if goal, _ := strconv.Atoi(goals[1][1]); goal >= 16 {
		t.Errorf("run --watch lets its heap grow to %d MiB, want less than 16", goal)
	}
}
