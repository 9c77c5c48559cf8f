package files_test

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// memoryLimit is the peak resident memory that the manual promises.
const memoryLimit = 64_000_000

// measured prepares a command under GNU time, and returns a function that reports its peak memory
// in bytes after it has run. The test's own rusage would include the memory of the test.
func (c cluster) measured(t testing.TB, args ...string) (*exec.Cmd, func() int) {
	report := writeFile(t, nil)
	return c.Command("/usr/bin/time", append([]string{"-f", "%M", "-o", report}, args...)...), func() int {
		kib, err := strconv.Atoi(strings.TrimSpace(string(readFile(t, report))))
		must(t, err)
		return kib << 10
	}
}

func (c cluster) memory(t *testing.T) {
	key := c.NewKey("alias/memory")
	within := func(what string, args ...string) string {
		cmd, peak := c.measured(t, args...)
		cmd.Env = c.Env("GOMAXPROCS=64", "KEY="+key)
		out := succeed(t, cmd, nil)
		t.Logf("%s: %.1f MB", what, float64(peak())/1e6)
		if peak() > memoryLimit {
			t.Errorf("%s exceeds %d bytes", what, memoryLimit)
		}
		return strings.TrimSpace(string(out))
	}

	// A full run has more than 2³² bytes. GNU time reports the largest process of the pipeline.
	size := strconv.Itoa(sweep.Size(1<<30, 4_400_000_000))
	script := fmt.Sprintf(`head -c %s /dev/zero | kmsd encrypt --key "$KEY" | kmsd decrypt | wc -c`, size)
	if got := within("a stream of "+size+" bytes", "bash", "-o", "pipefail", "-c", script); got != size {
		t.Errorf("%s bytes came through, want %s", got, size)
	}

	const largestFrame = 4 << 20
	message := c.newGoSDK(t).encrypt(t, sample{Keys: []string{key}, Suite: signedSuite, FrameLength: largestFrame, size: 2*largestFrame + 1})
	rewrap := []string{"kmsd", "rewrap", "--key", key}
	for range 8 {
		rewrap = append(rewrap, writeFile(t, message))
	}
	within("rewrapping files with the largest frames", rewrap...)
}
