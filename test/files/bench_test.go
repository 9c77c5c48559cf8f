package files_test

import (
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/test/realcluster"
)

const (
	benchmarkSize   = 1 << 30
	benchmarkRounds = 3
)

// BenchmarkBesideAge runs kmsd and age alternately on 1 GiB of cached input, and reports the median
// throughputs, their ratio, the CPU time and the peak memory. The times include starting the process
// and kmsd's KMS call, while age uses a local X25519 key. kmsd syncs the file of -o,
// so age's is synced too.
func BenchmarkBesideAge(b *testing.B) {
	findAge(b)
	c := cluster{realcluster.Start(b, 1)}
	key, identity := c.NewKey("alias/bench"), writeFile(b, succeed(b, c.Command("age-keygen"), nil))
	dir := b.TempDir()
	plain, out := filepath.Join(dir, "plain"), filepath.Join(dir, "out")
	writeRandomFile(b, plain)
	c.Run("kmsd", "encrypt", "--key", key, "-o", plain+".kmsd", plain)
	c.Run("age", "-e", "-i", identity, "-o", plain+".age", plain)
	syncFile(b, plain+".age")
	b.Logf("age %s", strings.TrimSpace(c.Run("age", "--version")))

	for _, to := range []struct{ name, path string }{{"discarded", os.DevNull}, {"to-disk", out}} {
		b.Run("encrypt/"+to.name, func(b *testing.B) {
			c.compare(b, to.path, []string{"kmsd", "encrypt", "--key", key, "-o", to.path, plain}, []string{"age", "-e", "-i", identity, "-o", to.path, plain})
		})
		b.Run("decrypt/"+to.name, func(b *testing.B) {
			c.compare(b, to.path, []string{"kmsd", "decrypt", "-o", to.path, plain + ".kmsd"}, []string{"age", "-d", "-i", identity, "-o", to.path, plain + ".age"})
		})
	}
}

func (c cluster) compare(b *testing.B, out string, kmsd, age []string) {
	var ours, theirs measurements
	for b.Loop() {
		for range benchmarkRounds {
			ours.add(b, c, out, kmsd)
			theirs.add(b, c, out, age)
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ours.throughput()/theirs.throughput(), "ratio")
	b.ReportMetric(ours.throughput()/1e6, "kmsd-MB/s")
	b.ReportMetric(theirs.throughput()/1e6, "age-MB/s")
	b.ReportMetric(ours.cpu.Seconds()/float64(len(ours.times)), "kmsd-CPU-s")
	b.ReportMetric(theirs.cpu.Seconds()/float64(len(theirs.times)), "age-CPU-s")
	b.ReportMetric(float64(ours.peak)/1e6, "kmsd-peak-MB")
	b.ReportMetric(float64(theirs.peak)/1e6, "age-peak-MB")
}

// measurements are the runs of one command.
type measurements struct {
	times []time.Duration
	cpu   time.Duration // of all runs
	peak  int
}

func (m *measurements) add(b *testing.B, c cluster, out string, args []string) {
	cmd, peak := c.measured(b, args...)
	started := time.Now()
	succeed(b, cmd, nil)
	if out != os.DevNull {
		syncFile(b, out)
	}
	m.times = append(m.times, time.Since(started))
	m.cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	m.peak = max(m.peak, peak())
	if out != os.DevNull {
		must(b, os.Remove(out))
	}
}

// throughput returns the median in bytes per second.
func (m *measurements) throughput() float64 {
	slices.Sort(m.times)
	return benchmarkSize / m.times[len(m.times)/2].Seconds()
}

func writeRandomFile(b *testing.B, path string) {
	file, err := os.Create(path)
	must(b, err)
	defer file.Close()
	_, err = io.CopyN(file, rand.NewChaCha8([32]byte{}), benchmarkSize)
	must(b, err)
	must(b, file.Sync())
}

func syncFile(b *testing.B, path string) {
	file, err := os.Open(path)
	must(b, err)
	defer file.Close()
	must(b, file.Sync())
}
