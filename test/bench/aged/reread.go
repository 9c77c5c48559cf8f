package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
)

// measureReread returns what the daily rereading costs for one segment of the index. A node begins with it
// only after an hour, so this process reads and parses the records with the same code.
func measureReread(ctx context.Context, t *trial) (workload, result string, err error) {
	n, err := t.startCluster(ctx, clusterKeys)
	if err != nil {
		return "", "", err
	}
	calls, err := newTraffic(n, 20, 20)
	if err != nil {
		return "", "", err
	}
	records, err := calls.run(sampleCalls)
	if err != nil {
		return "", "", err
	}
	l := &agedLog{fileLines: ownFileLines, records: records, rare: records[0]}
	l.span(1)
	forms := map[string][]byte{".gz": l.members(1, segmentLines+1), ".zst": l.blocks(1, segmentLines+1, blockLines)}
	parsing, checking := map[string]float64{}, map[string]float64{}
	for suffix, content := range forms {
		l.dir = filepath.Join(t.dir, "log"+suffix)
		if err := errors.Join(os.Mkdir(l.dir, 0o700), l.write(1, suffix, content)); err != nil {
			return "", "", err
		}
		if parsing[suffix], err = timeToRead(func() int { return parseLines(ctx, l.dir) }); err != nil {
			return "", "", err
		}
		if checking[suffix], err = timeToRead(func() int { return checkLines(l.dir) }); err != nil {
			return "", "", err
		}
	}
	// In 400 days, a node reads its own segments five times, and two copies three times. At most, it parses its own
	// twice and each copy once.
	perSegment := 2*parsing[".gz"] + 3*checking[".gz"] + 2*(parsing[".zst"]+2*checking[".zst"])
	share := perSegment * linesPerDay / segmentLines / (24 * 3600)
	workload = fmt.Sprintf("rereading %d records, with parsing and without", segmentLines)
	result = fmt.Sprintf("%.2f and %.2f s compressed, %.2f and %.2f s in a copy; after 400 days, %.2f%% of a core",
		parsing[".gz"], checking[".gz"], parsing[".zst"], checking[".zst"], 100*share)
	return workload, result, nil
}

// timeToRead returns the mean CPU seconds for reading a log of one segment. read returns the number of its records.
func timeToRead(read func() int) (float64, error) {
	const rounds = 5
	before := ownCPUTime()
	for range rounds {
		if count := read(); count != segmentLines {
			return 0, fmt.Errorf("%d of %d records were read", count, segmentLines)
		}
	}
	return (ownCPUTime() - before).Seconds() / rounds, nil
}

func parseLines(ctx context.Context, dir string) int {
	var events eventCount
	log := search.Log{Dir: dir, Wait: func(context.Context, uint64) error { return io.EOF }}
	search.NewFollower(slog.Default(), &events).Follow(ctx, log)
	return int(events)
}

func checkLines(dir string) (count int) {
	now := time.Now()
	in := store.NewReader(dir, 0)
	defer in.Close()
	for {
		if _, _, err := in.Next(); err != nil || !in.ChecksummedBefore(now) {
			return count
		}
		count++
	}
}

type eventCount int

func (*eventCount) After(search.Log) uint64     { return 0 }
func (c *eventCount) Add(string, *search.Event) { *c++ }

func ownCPUTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
