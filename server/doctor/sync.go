package doctor

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

const (
	// A measurement ends after syncSamples syncs, or once syncBudget is used up.
	syncSamples = 20
	syncBudget  = 2 * time.Second
	// slowSync makes a write, which waits for four syncs in sequence, take 100 ms.
	slowSync = 25 * time.Millisecond
	// electionSync is the latency from which a write can cause an election (docs/design/consistency.md).
	electionSync = 250 * time.Millisecond
	// syncFile is named like package durable's temporary files. If a killed process leaves it behind,
	// kmsd setup, kmsd join and a starting node remove it.
	syncFile = ".kmsd-doctor.tmp-*"
)

// SyncLatency measures how long a small write takes to become durable in dir. It removes its file
// again. name describes the directory.
func SyncLatency(name, dir string) Result {
	f, err := os.CreateTemp(dir, syncFile)
	if err != nil {
		return DiskSync.Fail(name+" is not writable", err, ShowMount(dir))
	}
	if InMemory(dir) {
		return DiskSync.Warn(name+" is in RAM, so a restart of the machine loses it", errors.Join(f.Close(), os.Remove(f.Name())), moveToDisk(dir))
	}
	samples, err := timeSyncs(f)
	if err := errors.Join(err, f.Close(), os.Remove(f.Name())); err != nil {
		return DiskSync.Fail("a write to "+name+" failed", err, "df -h "+safetext.ShellQuote(dir)+" && sudo dmesg --level err")
	}
	return judgeSyncs(name, dir, samples)
}

// ShowMount returns the command that shows why a directory is not writable.
func ShowMount(dir string) string {
	return "findmnt --target " + safetext.ShellQuote(dir) + " && ls -ld " + safetext.ShellQuote(dir)
}

// moveToDisk gives no mount command, which would hide the node's files.
func moveToDisk(dir string) string {
	return "findmnt --target " + safetext.ShellQuote(dir) + "  # use a local SSD: stop the node, copy its files there with cp -a, and mount the copy in their place"
}

type syncer interface {
	io.Writer
	Sync() error
}

// timeSyncs returns at least one sample. The data is random, so that no layer can compress it away.
func timeSyncs(f syncer) (samples []time.Duration, err error) {
	page := make([]byte, 4096)
	for began := time.Now(); len(samples) == 0 || len(samples) < syncSamples && time.Since(began) < syncBudget; {
		_, _ = rand.Read(page) // never fails
		start := time.Now()
		if _, err := f.Write(page); err != nil {
			return nil, err
		}
		if err := f.Sync(); err != nil {
			return nil, err
		}
		samples = append(samples, time.Since(start))
	}
	return samples, nil
}

func judgeSyncs(name, dir string, samples []time.Duration) Result {
	slices.Sort(samples)
	median, worst := samples[len(samples)/2], samples[len(samples)-1]
	text := fmt.Sprintf("a sync in %s takes %.1f ms (at most %.1f ms)", name, median.Seconds()*1000, worst.Seconds()*1000)
	switch {
	case median >= electionSync:
		return DiskSync.Fail(text+", so writes cause elections", nil, moveToDisk(dir))
	case worst >= electionSync:
		return DiskSync.Warn(text+", so a write can cause an election", nil, moveToDisk(dir))
	case median >= slowSync:
		return DiskSync.Warn(text+", so writes are slow", nil, moveToDisk(dir))
	}
	return DiskSync.OK(text)
}
