package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

const (
	// uncompressedFiles is the number of a log's newest files that are never compressed.
	uncompressedFiles = 2
	// compressNow is a retention limit that every log exceeds. A node compresses before it deletes.
	compressNow = "KMSD_AUDIT_KEEP=1MiB"
	// startupWork is how long a restarted cluster gets to become idle. Nodes first look for files to
	// compress after ten seconds.
	startupWork = 5 * time.Second
	// compressionTime bounds the wait for compression, which yields to other work.
	compressionTime = 5 * time.Minute
)

// measureCompression loads the first node until its log has a file that can be compressed. It then
// restarts the cluster with a setting that makes this due, and measures the CPU time of that node
// and of those that have a copy of the file.
func (r *report) measureCompression(ctx context.Context, s *subject, open newCaller) error {
	if err := fillFiles(s, open); err != nil {
		return err
	}
	if err := errors.Join(s.settle(ctx), s.restart(ctx, compressNow), pause(ctx, startupWork, nil)); err != nil {
		return err
	}
	owner, others := &subject{processes: s.processes[:1]}, &subject{processes: s.processes[1:]}
	if err := measureIdle(ctx, []*subject{owner, others}); err != nil {
		return err
	}
	records, err := recordsDue(glob(s.auditDirs[0], plainFiles))
	if err != nil {
		return err
	}
	ownerBefore, othersBefore := owner.read(), others.read()
	if err := errors.Join(awaitCompression(ctx, s), s.settle(ctx)); err != nil {
		return err
	}
	own, copies := owner.read().above(owner.meter.idle, ownerBefore), others.read().above(others.meter.idle, othersBefore)
	r.addTotal("CPU per record to compress a closed file of the node's own log", "%.1f µs", float64(own.Microseconds())/records)
	r.addTotal("CPU per record to compress its copy, on each other node", "%.1f µs",
		float64(copies.Microseconds())/records/float64(len(others.processes)))
	return nil
}

// plainFiles matches the uncompressed files of a log.
const plainFiles = "audit-*.jsonl"

// fillFiles calls the first node until its log has a file that can be compressed.
func fillFiles(s *subject, open newCaller) error {
	var callers []caller
	for i := range encrypt.conns {
		c, err := open(i * len(s.auditDirs))
		if err != nil {
			return err
		}
		defer c.close()
		callers = append(callers, c)
	}
	for len(glob(s.auditDirs[0], plainFiles)) <= uncompressedFiles {
		if err := share(callers, turnCalls); err != nil {
			return err
		}
	}
	return share(callers, turnCalls) // the files of a copy may end later
}

// recordsDue returns the number of records in those of a log's files that will be compressed.
func recordsDue(files []string) (float64, error) {
	if len(files) <= uncompressedFiles {
		return 0, errors.New("the log was compressed before the measurement began")
	}
	first, err := firstRecord(files[0])
	kept, other := firstRecord(files[len(files)-uncompressedFiles])
	return float64(kept - first), errors.Join(err, other)
}

// firstRecord reads the sequence number in a file's name.
func firstRecord(name string) (seq uint64, err error) {
	_, err = fmt.Sscanf(name, "audit-%d-", &seq)
	return seq, err
}

// awaitCompression waits until no log and no copy has a file left to compress.
func awaitCompression(ctx context.Context, s *subject) error {
	var logs []string
	for _, dir := range s.auditDirs {
		logs = append(logs, dir)
		for _, name := range glob(dir, "nodes/*") {
			logs = append(logs, filepath.Join(dir, name))
		}
	}
	return s.awaitFor(ctx, compressionTime, func() error {
		for _, log := range logs {
			if len(glob(log, plainFiles)) > uncompressedFiles {
				return fmt.Errorf("%s is not compressed", log)
			}
		}
		return nil
	})
}

// glob returns the sorted paths that match a pattern, relative to dir.
func glob(dir, pattern string) []string {
	paths, _ := fs.Glob(os.DirFS(dir), pattern) // only a malformed pattern is an error
	return paths
}
