package store

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A Retention sets a log's retention limits. The oldest files are deleted while either limit is
// exceeded. Zero means no limit.
type Retention struct {
	Age   time.Duration // maximum age of a file's last record
	Bytes int64         // maximum total size of the files on disk
}

const (
	// maintainEvery is how often closed files are checked for compression and deletion, and
	// maintainRetry is the delay after a failure.
	maintainEvery = 10 * time.Second
	maintainRetry = time.Minute
	// plainFor is how long a closed file stays uncompressed, for tools that tail the log, if there
	// is enough disk space.
	plainFor = 24 * time.Hour
	// untouched is how many of the newest files are never compressed or deleted: the current file,
	// and the previous one, which continues the chain while the current file is empty.
	untouched = 2
	// expireAtOnce limits how many files one round reads and deletes because of their age.
	expireAtOnce = 16
)

// maintainFiles compresses and deletes closed files in the background, so that no append waits for
// it. A failure is harmless: the files stay as they are until the next attempt.
func (l *Log) maintainFiles() {
	var lastLogged string
	for pause := maintainEvery; l.sleep(pause); {
		l.requestFileCheck()
		l.inventory.check()
		err := errors.Join(l.recordBreaks(), l.recordMissing(), l.maintain())
		l.forecastEviction()
		pause = maintainEvery
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the writer recreates a missing directory
			pause = maintainRetry
		}
		switch {
		case err == nil:
			lastLogged = ""
		case err.Error() != lastLogged && !errors.Is(err, ErrClosed):
			lastLogged = err.Error()
			l.cfg.Logger.Warn("audit: cannot compress or delete closed files", "dir", l.cfg.Dir, "err", err)
		}
	}
}

// maintain runs one round of maintenance. Files are compressed before any are deleted because of
// the size limit.
func (l *Log) maintain() error {
	if err := l.removeTemporary(); err != nil {
		return err
	}
	if err := l.deleteOldest(l.expired); err != nil {
		return err
	}
	// Compressing and merging need free space, so their failures must not keep files from being deleted.
	compressing := l.compressFiles()
	if errors.Is(compressing, ErrClosed) {
		return compressing
	}
	merging := l.mergeFiles()
	announcedStart := l.announcedStart
	err := l.deleteOldest(l.excess)
	if l.announcedStart != announcedStart {
		l.evicted = l.cfg.Now()
	}
	if err != nil || !l.cfg.mirror {
		return errors.Join(compressing, err)
	}
	return errors.Join(compressing, merging, l.freeSpace())
}

// removeTemporary removes the unfinished files of a process that was killed.
func (l *Log) removeTemporary() error {
	s, err := currentListing(l.cfg.Dir)
	if err != nil || !s.hasTemporary {
		return err
	}
	return durable.RemoveTemporary(l.cfg.Dir)
}

// expired returns how many of the oldest files contain only records older than Retention.Age. It reads them,
// because a clock that was behind may have given the next file too early a name.
func (l *Log) expired(s *listing) int {
	n := min(l.outdated(s.files), expireAtOnce)
	for i, f := range s.files[:n] {
		if f.first > l.dated {
			l.dated, l.datedUntil = f.first, l.newestRecord(f)
		}
		if f.first == l.dated && l.cfg.RetentionTime().Sub(l.datedUntil) <= l.cfg.Retention.Age {
			return i
		}
	}
	return n
}

// newestRecord returns the latest plausible time in the part of a file that can be read.
func (l *Log) newestRecord(f logFile) (newest time.Time) {
	in, err := f.open(l.cfg.Dir)
	if err != nil {
		return newest
	}
	defer in.Close()
	lines := bufio.NewScanner(in)
	for lines.Buffer(nil, maxLine); lines.Scan(); {
		if t := time.Unix(eventTime(lines.Bytes()), 0); t.After(newest) && !l.inFuture(t) {
			newest = t
		}
	}
	return newest
}

// inFuture allows for clocks that are a day behind before anybody notices.
func (l *Log) inFuture(t time.Time) bool {
	return t.Sub(l.cfg.RetentionTime()) > 2*day && t.After(l.cfg.Now())
}

// outdated returns how many of the oldest files are older than Retention.Age by their names. A file ends
// when a later one begins. Dates in the future or out of order come from a wrong clock, and are skipped.
func (l *Log) outdated(files []logFile) (n int) {
	if l.cfg.Retention.Age <= 0 {
		return 0
	}
	now, latest := l.cfg.RetentionTime(), time.Time{}
	for i, f := range files[:max(0, len(files)-untouched+1)] {
		switch {
		case l.inFuture(f.created) || f.created.Before(latest):
		case now.Sub(f.created) <= l.cfg.Retention.Age:
			return n
		default:
			n, latest = i, f.created
		}
	}
	return n
}

// excess returns how many of the oldest files must be deleted to satisfy Retention.Bytes.
func (l *Log) excess(s *listing) (n int) {
	if l.cfg.Retention.Bytes <= 0 {
		return 0
	}
	var sum int64
	sizes := s.sizes()
	for _, size := range sizes {
		sum += max(0, size)
	}
	for n+untouched < len(sizes) && sum > l.cfg.Retention.Bytes {
		sum -= max(0, sizes[n])
		n++
	}
	return n
}

// compressFiles compresses the files that are due.
func (l *Log) compressFiles() error {
	s, err := l.settledListing()
	if err != nil {
		return err
	}
	var failed error
	files := s.files
	short := l.cfg.Room(l.cfg.Dir).Below(50) || l.excess(s) > 0
	for i, f := range files[:max(0, len(files)-untouched)] {
		if f.compressed || !short && l.cfg.Now().Sub(files[i+1].created) < plainFor {
			continue
		}
		err := l.compress(f)
		if errors.Is(err, ErrClosed) || errors.Is(err, syscall.ENOSPC) {
			return err
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // continue with the other files
			failed = fmt.Errorf("compressing %s: %w", f.name, err)
		}
	}
	return failed
}

// deleteOldest deletes as many of the oldest files as count returns, except for held ones.
func (l *Log) deleteOldest(count func(*listing) int) error {
	s, err := l.settledListing()
	if err != nil || l.deletable(s, count) == 0 {
		return err
	}
	return l.deleteOldestNow(count)
}

// deleteOldestNow is deleteOldest for a caller that expects a deletion.
func (l *Log) deleteOldestNow(count func(*listing) int) error {
	s, err := readListing(l.cfg.Dir) // a deletion must not rest on a cached size
	if err != nil {
		return err
	}
	files, n := s.files, l.deletable(s, count)
	if n == 0 {
		forgetListing(l.cfg.Dir)
		return nil
	}
	if !l.cfg.mirror {
		if announcedStart, err := l.recordStart(files[0].first, files[n-1], files[n]); !announcedStart {
			return err
		}
	}
	for _, f := range files[:n] { // oldest first, so that an interruption leaves no gap
		if err := removeLogFile(l.cfg.Dir, f); err != nil {
			return err
		}
	}
	l.cfg.Logger.Info("audit: the oldest records were deleted", "dir", l.cfg.Dir, "files", n, "from", files[0].first, "to", files[n].first-1)
	return nil
}

func (l *Log) deletable(s *listing, count func(*listing) int) int {
	n := count(s)
	if n == 0 {
		return 0
	}
	return min(n, l.unheld(s.files))
}

// recordStart durably writes the retention record, which says that the log now starts with the file
// first instead of the line before. It reports whether it did. False without an error means that
// the record cannot be written yet.
func (l *Log) recordStart(before uint64, previous, first logFile) (bool, error) {
	if l.announcedStart == first.first { // already recorded, but not all files could be deleted
		return true, nil
	}
	b, err := startOf(l.cfg.Dir, previous, first)
	if err != nil {
		return false, err
	}
	r := l.cfg.OwnEvent()
	if r == nil {
		return false, nil
	}
	l.inventory.expire(first.first)
	r = b.record(r)
	l.addUnread(&r.Details, before, first.first)
	ctx, cancel := context.WithTimeout(context.Background(), stallLimit)
	defer cancel()
	if errors.Is(l.Healthy(), syscall.ENOSPC) { // the deletion is about to free space
		l.useReserve.Store(true)
		defer l.useReserve.Store(false)
		if err := l.Reopen(ctx); err != nil {
			return false, err
		}
	}
	if err := l.Append(ctx, r); err != nil {
		return false, err
	}
	if err := l.syncSegment(l.current.Load()); err != nil {
		return false, err
	}
	if err := l.Healthy(); err != nil { // a concurrent fsync that covered the record may have failed
		return false, err
	}
	l.announcedStart = first.first
	return true, nil
}
