package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/trail"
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
	plain := l.lines(1, segmentLines+1)
	var compressed bytes.Buffer
	compressor := gzip.NewWriter(&compressed)
	_, _ = compressor.Write(plain) // a Buffer does not fail
	_ = compressor.Close()
	forms := map[string][]byte{"": plain, ".gz": compressed.Bytes(), ".zst": l.blocks(1, segmentLines+1, blockLines)}
	seconds := map[string]float64{}
	for suffix, content := range forms {
		l.dir = filepath.Join(t.dir, "log"+suffix)
		if err := os.Mkdir(l.dir, 0o700); err != nil {
			return "", "", err
		}
		if err := l.write(1, suffix, content); err != nil {
			return "", "", err
		}
		if seconds[suffix], err = timeToRead(ctx, l.dir); err != nil {
			return "", "", err
		}
	}
	workload = fmt.Sprintf("rereading %d records", segmentLines)
	result = fmt.Sprintf("%.2f s, %.2f s compressed, %.2f s in a copy", seconds[""], seconds[".gz"], seconds[".zst"])
	return workload, result, nil
}

// timeToRead returns the mean CPU seconds for parsing a log of one segment.
func timeToRead(ctx context.Context, dir string) (float64, error) {
	const rounds = 5
	var events eventCount
	log := trail.Log{Dir: dir, Wait: func(context.Context, uint64) error { return io.EOF }}
	before := ownCPUTime()
	for range rounds {
		trail.NewFollower(slog.Default(), &events).Follow(ctx, log)
	}
	if events != rounds*segmentLines {
		return 0, fmt.Errorf("%d of %d records were read", events, rounds*segmentLines)
	}
	return (ownCPUTime() - before).Seconds() / rounds, nil
}

type eventCount int

func (*eventCount) After(trail.Log) uint64     { return 0 }
func (c *eventCount) Add(string, *trail.Event) { *c++ }

func ownCPUTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
