package files_test

import (
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// A workload is a file size, and the number of runs that give a stable median for it.
type workload struct {
	size   int64
	rounds int
}

// BenchmarkBesideAge runs kmsd and age alternately on a small and a large cached file. It reports the
// median CPU times and throughputs, kmsd's ratio to age for both, and the peak memory. The times include
// starting the process and kmsd's KMS call over TLS, while age uses a local X25519 key. kmsd syncs the
// file of -o, so age's is synced too.
func BenchmarkBesideAge(b *testing.B) {
	findAge(b)
	c := cluster{realcluster.Start(b, 1)}
	key := c.NewKey("alias/bench")
	b.Logf("age %s", strings.TrimSpace(c.Run("age", "--version")))
	b.Run("4KiB", func(b *testing.B) { c.besideAge(b, key, workload{size: 4 << 10, rounds: 101}) })
	b.Run("1GiB", func(b *testing.B) { c.besideAge(b, key, workload{size: 1 << 30, rounds: 3}) })
}

func (c cluster) besideAge(b *testing.B, key string, w workload) {
	identity := writeFile(b, succeed(b, c.Command("age-keygen", "-pq=false"), nil))
	dir := b.TempDir()
	plain, out := filepath.Join(dir, "plain"), filepath.Join(dir, "out")
	writeRandomFile(b, plain, w.size)
	c.Run("kmsd", "encrypt", "--key", key, "-o", plain+".kmsd", plain)
	c.Run("age", "-e", "-i", identity, "-o", plain+".age", plain)
	syncFile(b, plain+".age")

	for _, to := range []struct{ name, path string }{{"discarded", os.DevNull}, {"to-disk", out}} {
		b.Run("encrypt/"+to.name, func(b *testing.B) {
			c.compare(b, w, to.path, []string{"kmsd", "encrypt", "--key", key, "-o", to.path, plain}, []string{"age", "-e", "-i", identity, "-o", to.path, plain})
		})
		b.Run("decrypt/"+to.name, func(b *testing.B) {
			c.compare(b, w, to.path, []string{"kmsd", "decrypt", "-o", to.path, plain + ".kmsd"}, []string{"age", "-d", "-i", identity, "-o", to.path, plain + ".age"})
		})
	}
}

func (c cluster) compare(b *testing.B, w workload, out string, kmsd, age []string) {
	var ours, theirs measurements
	for b.Loop() {
		for range w.rounds {
			ours.add(b, c.Command(kmsd[0], kmsd[1:]...), out)
			theirs.add(b, c.Command(age[0], age[1:]...), out)
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(ours.cpu)/median(theirs.cpu), "CPU-ratio")
	b.ReportMetric(median(theirs.elapsed)/median(ours.elapsed), "throughput-ratio")
	report := func(args []string, m measurements) {
		b.ReportMetric(median(m.cpu)*1000, args[0]+"-CPU-ms")
		b.ReportMetric(float64(w.size)/1e6/median(m.elapsed), args[0]+"-MB/s")
		cmd, peak := c.measured(b, args...) // in a separate run, because GNU time adds its own CPU time
		new(measurements).add(b, cmd, out)
		b.ReportMetric(float64(peak())/1e6, args[0]+"-peak-MB")
	}
	report(kmsd, ours)
	report(age, theirs)
}

// measurements are the times of one command's runs.
type measurements struct{ elapsed, cpu []time.Duration }

// add runs a command that writes to out, and removes that file.
func (m *measurements) add(b *testing.B, cmd *exec.Cmd, out string) {
	started := time.Now()
	succeed(b, cmd, nil)
	if out != os.DevNull {
		syncFile(b, out)
	}
	m.elapsed = append(m.elapsed, time.Since(started))
	m.cpu = append(m.cpu, cpuTime(cmd))
	if out != os.DevNull {
		must(b, os.Remove(out))
	}
}

func cpuTime(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// median returns the median in seconds.
func median(times []time.Duration) float64 {
	slices.Sort(times)
	return times[len(times)/2].Seconds()
}

func writeRandomFile(b *testing.B, path string, size int64) {
	file, err := os.Create(path)
	must(b, err)
	defer file.Close()
	_, err = io.CopyN(file, rand.NewChaCha8([32]byte{}), size)
	must(b, err)
	must(b, file.Sync())
}

func syncFile(b *testing.B, path string) {
	file, err := os.Open(path)
	must(b, err)
	defer file.Close()
	must(b, file.Sync())
}
