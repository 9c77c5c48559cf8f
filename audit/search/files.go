package search

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A segment file's name consists of the segment's number and the times of its first and last
// events, in Unix seconds.
const segmentName = "%d_%d_%d.idx"

// newPrefix begins the name of a file that is being written.
const newPrefix = ".new-"

func (k segmentInfo) name() string {
	return fmt.Sprintf(segmentName, k.number, k.times.first, k.times.last)
}

// list returns the segments that have a file.
func (l *logIndex) list() (list []segmentInfo) {
	if l.files == "" {
		return nil
	}
	entries, err := os.ReadDir(l.files)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.logger.Warn("audit: the index of records cannot be read", "err", err)
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), newPrefix) || !entry.Type().IsRegular() { // left by a killed process, or blocking a file's name
			if !l.readOnly {
				_ = os.RemoveAll(filepath.Join(l.files, entry.Name()))
			}
			continue
		}
		k := segmentInfo{notes: new(segmentNotes)}
		if n, _ := fmt.Sscanf(entry.Name(), segmentName, &k.number, &k.times.first, &k.times.last); n == 3 && k.name() == entry.Name() {
			k.examine(filepath.Join(l.files, entry.Name()))
			list = append(list, k)
		}
	}
	slices.SortFunc(list, func(a, b segmentInfo) int { return a.compare(b.number) })
	return slices.CompactFunc(list, func(a, b segmentInfo) bool { return a.number == b.number })
}

// examine notes which parts of a segment's file this release can use. Run rebuilds the others.
func (k *segmentInfo) examine(path string) {
	f, err := os.Open(path)
	if err != nil {
		return
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil {
		k.notes.lastRead = info.ModTime()
	}
	_, err = readTimes(f, k.number)
	k.stored = err == nil
	d, err := readDirectory(f, k.number)
	k.hasTable = err == nil
	k.skipped = d.skipped
}

// store records a finished segment and writes its file. Nothing is synced, because a page lost in a
// crash is detected when it is read. l.mu must be held.
func (l *logIndex) store(s *segment) {
	k := segmentInfo{number: s.number, times: noTime, notes: &segmentNotes{lastRead: time.Now()}}
	for _, t := range s.times {
		k.times.add(t)
	}
	if s.callers != nil {
		s.callers.skipTo(l.start(s.number+1) + 1)
		k.hasTable = true
		k.skipped = s.callers.skipped
	}
	if l.files != "" && !l.readOnly {
		err := l.write(s, k.name())
		if err != nil {
			l.logger.Warn("audit: the index of records cannot be written", "err", err)
		}
		k.stored = err == nil
	}
	list := slices.Clone(l.finished)
	at, exists := slices.BinarySearchFunc(list, k.number, segmentInfo.compare)
	if exists {
		if k.stored && list[at].name() != k.name() { // the segment's first lines have expired
			_ = os.Remove(filepath.Join(l.files, list[at].name()))
		}
		list = slices.Delete(list, at, at+1)
	}
	l.finished = slices.Insert(list, at, k)
}

func (l *logIndex) write(s *segment, name string) error {
	for _, dir := range []string{filepath.Dir(l.files), l.files} {
		if info, err := os.Stat(dir); err == nil && !info.IsDir() {
			_ = os.Remove(dir) // MkdirAll reports a failure
		}
	}
	if err := os.MkdirAll(l.files, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(l.files, newPrefix+"*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // fails harmlessly after the rename
	out := bufio.NewWriterSize(f, 1<<16)
	if err := errors.Join(s.write(out), out.Flush(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), filepath.Join(l.files, name))
}

// missing returns the next segment that Run should build.
func (l *logIndex) missing(oldest uint64) (number uint64, ok bool) {
	if number, ok := l.withoutFile(oldest); ok {
		return number, true
	}
	return l.withoutTable(oldest)
}

// withoutFile returns the newest finished segment, not older than oldest, that has no file.
func (l *logIndex) withoutFile(oldest uint64) (number uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.live.number
	for _, k := range slices.Backward(l.finished) {
		if !k.stored || k.number+1 != next {
			break
		}
		next = k.number
	}
	return next - 1, next > oldest
}

// drop forgets the segments numbered below before, and deletes their files.
func (l *logIndex) drop(before uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for n < len(l.finished) && l.finished[n].number < before {
		if err := os.Remove(filepath.Join(l.files, l.finished[n].name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return
		}
		n++
	}
	l.finished = l.finished[n:]
}

// dropFrom forgets the segments from a number on, and deletes their files. l.mu must be held.
func (l *logIndex) dropFrom(number uint64) {
	n, _ := slices.BinarySearchFunc(l.finished, number, segmentInfo.compare)
	for _, k := range l.finished[n:] {
		if l.files != "" && !l.readOnly {
			_ = os.Remove(filepath.Join(l.files, k.name())) // store reports a directory that cannot be written
		}
	}
	l.finished = l.finished[:n:n]
}

// path returns the file of a finished segment, if it has one.
func (l *logIndex) path(number uint64) (string, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, exists := slices.BinarySearchFunc(l.finished, number, segmentInfo.compare)
	if !exists || !l.finished[at].stored {
		return "", false
	}
	return filepath.Join(l.files, l.finished[at].name()), true
}
