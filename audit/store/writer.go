package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// maxBatch is where the writer stops collecting waiting records for one write,
// in bytes.
const maxBatch = 1 << 20

// A writer is the state that only the writer goroutine uses.
type writer struct {
	chain          chain
	size           int64    // of the current file, in bytes
	batch          []*entry // being written
	buf            []byte   // their lines
	uncheckedBytes int64    // bytes written since free disk space was last checked

	file      logFile     // the current file
	opened    fs.FileInfo // its identity
	checked   time.Time   // when checkFile last ran
	displaced bool        // it was displaced, and no other file has been opened yet
	crashed   bool        // the previous process did not close the log, and its files have not been checked yet
}

// run is the only goroutine that writes. It returns when the log is closed and the queue is empty.
func (l *Log) run() {
	defer close(l.stopped)
	for {
		select {
		case e := <-l.queue:
			l.commit(e)
		case done := <-l.reopening:
			done <- l.reopen()
		case <-l.checking:
			l.checkFile()
		case <-l.probing:
			l.probeDisk()
		case <-l.closing:
			for e := l.next(); e != nil; e = l.next() {
				l.commit(e)
			}
			return
		}
	}
}

// next returns a waiting entry, or nil.
func (l *Log) next() *entry {
	select {
	case e := <-l.queue:
		return e
	default:
		return nil
	}
}

// commit writes first and the entries queued after it in one write, and notifies their appenders.
func (l *Log) commit(first *entry) {
	runtime.Gosched() // lets calls that are about to append join this batch
	l.w.batch = l.w.batch[:0]
	size := 0
	for e := first; e != nil; e = l.next() {
		l.w.batch = append(l.w.batch, e)
		size += len(e.line)
		if size >= maxBatch {
			break
		}
	}
	began := l.batch.begin(l)
	if l.cfg.Sync || time.Since(l.w.checked) >= checkFileEvery {
		l.checkFile()
	}
	err := l.writeBatch()
	l.batch.end(l, began)
	for i, e := range l.w.batch {
		e.done <- err
		l.w.batch[i] = nil
	}
}

func (l *Log) writeBatch() error {
	if f := l.failure.Load(); f != nil {
		return f.err
	}
	l.w.buf = l.w.buf[:0]
	first, records := l.w.chain.seq+1, 0
	for _, e := range l.w.batch {
		if e.linked != nil {
			first = e.linked.first
			l.w.buf = append(l.w.buf, e.line...)
			l.w.chain = e.linked.last
			records++
			continue
		}
		for i := range e.ends {
			l.w.buf = l.w.chain.seal(l.w.buf, e.lineAt(i))
		}
		records += len(e.ends)
	}
	size := int64(len(l.w.buf))
	l.w.uncheckedBytes += size
	if l.w.uncheckedBytes > maxBatch {
		l.w.uncheckedBytes = 0
		if err := l.checkFreeSpace(); err != nil {
			return l.fail("writing audit records", err)
		}
	}
	if !l.fits(size) {
		if err := l.rotate(first); err != nil {
			return l.fail("starting the next audit file", err)
		}
	}
	if err := l.writeOut(l.w.buf); err != nil {
		return l.fail("writing audit records", err)
	}
	l.w.size += size
	if l.cfg.Sync {
		if err := l.syncSegment(l.current.Load()); err != nil {
			return err
		}
	}
	l.metrics.records.Add(float64(records))
	l.metrics.bytes.Add(float64(size))
	l.setHead(l.w.file)
	return nil
}

// fits reports whether the batch, which has the given size, can be added to the current file.
func (l *Log) fits(size int64) bool {
	seg, limit := l.current.Load(), l.cfg.MaxFileBytes
	if seg == nil || seg.blocks != l.writesBlock() {
		return false
	}
	if seg.blocks {
		limit = min(limit, maxBlockFile)
	}
	return l.w.size == 0 || l.w.size+size <= limit
}

// writeOut hands b to the kernel in one write.
func (l *Log) writeOut(b []byte) error {
	seg := l.current.Load()
	began := l.write.begin(l)
	n, err := seg.file.Write(b)
	l.metrics.write.Observe(l.write.end(l, began).Seconds())
	seg.dirty.Store(true)
	if err == nil && n < len(b) {
		err = io.ErrShortWrite
	}
	return err
}

// rotate makes the current file durable before the next one exists, so that a
// crash can tear the newest file only.
func (l *Log) rotate(first uint64) error {
	if seg := l.current.Load(); seg != nil {
		if err := l.syncSegment(seg); err != nil {
			return err
		}
		if err := seg.close(); err != nil {
			return err
		}
		if seg.inherited != "" {
			if err := persist(l.cfg.Dir, seg.inherited, l.w.size); err != nil {
				return err
			}
		}
	}
	if l.inventory != nil {
		l.headMu.Lock()
		l.finished = append(l.finished, l.end.fileSpan)
		l.headMu.Unlock()
	}
	return l.begin(first)
}

// begin makes a new file whose first line will have the given sequence number.
func (l *Log) begin(first uint64) error {
	name := l.nextFile(first).name
	if l.writesBlock() {
		name += blocksSuffix
	}
	f, err := l.cfg.open(filepath.Join(l.cfg.Dir, name), true)
	if err != nil {
		return err
	}
	l.useFile(name, &segment{file: f, blocks: l.writesBlock()})
	l.w.size = 0
	return syncDir(l.cfg.Dir)
}

// continueChain opens the file in which the log continues.
func (l *Log) continueChain() error {
	p, err := l.findResumePoint()
	if err != nil {
		return err
	}
	l.w.chain, l.w.size = p.chain, p.size
	resumed, _ := parseLogFile(p.name)
	l.setHead(resumed)
	if p.name == "" && l.cfg.mirror { // the first line appended determines where the copy starts
		return nil
	}
	if p.name == "" {
		return l.begin(p.chain.seq + 1)
	}
	f, err := l.cfg.open(filepath.Join(l.cfg.Dir, p.name), false)
	if err != nil {
		return err
	}
	if l.cfg.mirror { // lines that the newest file loses can be fetched again
		l.useFile(p.name, &segment{file: f, blocks: strings.HasSuffix(p.name, blocksSuffix), inherited: p.name})
		return nil
	}
	l.useFile(p.name, &segment{file: f})
	if err := f.Sync(); err != nil {
		return err
	}
	return persist(l.cfg.Dir, p.name, p.size)
}

// setHead publishes the writer's position, which is in the file f.
func (l *Log) setHead(f logFile) {
	l.headMu.Lock()
	l.head = l.w.chain
	l.end = logEnd{fileSpan{f.name, f.first, l.head.seq, l.w.size}, l.head.hash}
	if l.grown != nil {
		close(l.grown)
		l.grown = nil
	}
	l.headMu.Unlock()
}

// resume continues the chain if the volume has space for the next batch. Without that check, the
// log would alternate between healthy and failed with every record.
func (l *Log) resume() error {
	if err := l.relock(); err != nil {
		return err
	}
	if err := l.probeSpace(); err != nil {
		return err
	}
	if err := l.continueChain(); err != nil || l.inventory == nil {
		return err
	}
	// After a crash, the next start must know which file to expect.
	l.setHead(l.w.file)
	l.inventory.advance(l.knownEnd())
	return nil
}

// probeFile is written and removed to check for disk space, or for a stall.
const probeFile = "room"

func (l *Log) probeSpace() error {
	if err := l.checkFreeSpace(); err != nil || l.cfg.mirror {
		return err
	}
	path := filepath.Join(l.cfg.Dir, probeFile)
	if err := removeFile(path); err != nil { // left by a process that was killed
		// Something else has that name, such as a directory.
		if path, err = durable.Reserve(path); err != nil {
			return err
		}
		if err := removeFile(path); err != nil {
			return err
		}
	}
	f, err := l.cfg.open(path, true)
	if err != nil {
		return err
	}
	n, err := f.Write(make([]byte, maxBatch))
	switch {
	case err == nil && n < maxBatch:
		err = io.ErrShortWrite
	case err == nil:
		err = f.Sync() // some file systems report a full disk only at fsync
	}
	return errors.Join(err, f.Close(), removeFile(path))
}

// reservedSpace is how many bytes of its volume the log leaves free, so that a node can start there
// and the log can write its retention record.
const reservedSpace = 16 << 20

// checkFreeSpace returns an error if no more than reservedSpace is free.
func (l *Log) checkFreeSpace() error {
	if room := l.cfg.Room(l.cfg.Dir); room.Size == 0 || room.Free > reservedSpace || l.useReserve.Load() {
		return nil
	}
	return fmt.Errorf("less than %d MiB of disk space is free: %w", reservedSpace>>20, syscall.ENOSPC)
}

func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// isVolumeError reports whether err comes from a volume that may become writable later.
func isVolumeError(err error) bool {
	for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG, syscall.EROFS, syscall.EIO} {
		if errors.Is(err, errno) {
			return true
		}
	}
	return false
}

// reopen implements Reopen on the writer goroutine. The error from closing the failed file is
// ignored, because it adds nothing.
func (l *Log) reopen() error {
	if l.failure.Load() == nil {
		return nil
	}
	l.w.displaced = l.w.displaced || l.isDisplaced()
	if seg := l.current.Load(); seg != nil {
		_ = seg.close()
	}
	if err := l.resume(); err != nil {
		return fmt.Errorf("%w: reopening audit log: %w", ErrUnhealthy, err)
	}
	l.failure.Store(nil)
	l.cfg.Logger.Info("audit: the log was reopened", "dir", l.cfg.Dir)
	return nil
}

// fail makes the log unhealthy. Only the first failure is logged and kept.
func (l *Log) fail(doing string, cause error) error {
	f := &failure{err: fmt.Errorf("%w: %s: %w", ErrUnhealthy, doing, cause)}
	if l.failure.CompareAndSwap(nil, f) {
		message := "audit: the log has failed, calls are refused until it is reopened"
		if l.cfg.mirror {
			message = "audit: the copy of another node's log has failed"
		}
		l.cfg.Logger.Error(message, "dir", l.cfg.Dir, "doing", doing, "err", cause)
	}
	return f.err
}

// syncEvery syncs written records once per interval. It runs concurrently with the writer, so that
// no append waits for it.
func (l *Log) syncEvery() {
	tick := time.NewTicker(l.cfg.SyncInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			l.syncRound()
		case <-l.stopped:
			return
		}
	}
}

// syncSegment makes a file's lines durable; on failure the log is unhealthy.
func (l *Log) syncSegment(seg *segment) error {
	if seg == nil { // the log has no file yet
		return nil
	}
	seg.mu.Lock()
	defer seg.mu.Unlock()
	if seg.closed {
		return nil
	}
	wasDirty := seg.dirty.Swap(false)
	if !wasDirty {
		return seg.syncErr
	}
	began := l.fsync.begin(l)
	err := seg.file.Sync()
	l.metrics.fsync.Observe(l.fsync.end(l, began).Seconds())
	if err != nil {
		seg.syncErr = l.fail("syncing audit records", err)
	}
	return seg.syncErr
}

// A segment is an open file. Writes need no lock, because one goroutine writes
// and closes; the lock keeps fsync and close apart.
type segment struct {
	file   file
	blocks bool        // it holds blocks instead of lines
	dirty  atomic.Bool // written since the last fsync began
	mu     sync.Mutex
	closed bool // guarded by mu
	// syncErr is set once a sync has failed, which may have covered another caller's lines. It is guarded by mu.
	syncErr error
	// inherited is the name of a Mirror's file that existed before it was opened. Its earlier content
	// may not be on disk, and is rewritten before the next file is started.
	inherited string
}

// close syncs what was written and closes the file. Closing again does nothing.
func (s *segment) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	var err error
	wasDirty := s.dirty.Swap(false)
	if wasDirty {
		err = s.file.Sync()
	}
	if closeErr := s.file.Close(); err == nil {
		err = closeErr
	}
	return err
}

// A stall times one kind of I/O. since is when the current operation began, in nanoseconds since
// the log's start. It is 0 only when no operation is in progress.
type stall struct{ since atomic.Int64 }

func (s *stall) begin(l *Log) time.Duration {
	began := max(l.cfg.Now().Sub(l.start), 1)
	s.since.Store(int64(began))
	return began
}

func (s *stall) end(l *Log, began time.Duration) time.Duration {
	s.since.Store(0)
	return l.cfg.Now().Sub(l.start) - began
}

// duration returns how long the current operation has been running.
func (s *stall) duration(l *Log) time.Duration {
	began := s.since.Load()
	if began == 0 {
		return 0
	}
	return l.cfg.Now().Sub(l.start) - time.Duration(began)
}
