package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// The current file is displaced if another program, such as logrotate, has renamed, replaced,
// truncated or deleted it. The log then continues in a new file with the next sequence number,
// because copies, targets and the index identify records by their numbers.

// checkFileEvery is how often a busy writer checks its file. Readers that have the file open also
// get the lines that are written in between.
const checkFileEvery = 10 * time.Millisecond

// isDisplaced reports whether the current file's name has stopped leading to what was written.
func (l *Log) isDisplaced() bool {
	if l.w.opened == nil {
		return false
	}
	began := l.write.begin(l)
	info, err := os.Stat(filepath.Join(l.cfg.Dir, l.w.file.name))
	l.write.end(l, began)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !os.SameFile(info, l.w.opened) || info.Size() < l.w.size
}

// requestFileCheck makes an idle writer check its file.
func (l *Log) requestFileCheck() {
	select {
	case l.checking <- struct{}{}:
	default:
	}
}

// checkFile leaves a displaced file. A copy fails instead, because its lines can be fetched again.
// Errors are reported by Healthy.
func (l *Log) checkFile() {
	l.w.checked = time.Now()
	if l.failure.Load() != nil || !l.isDisplaced() {
		return
	}
	if l.cfg.mirror {
		_ = l.fail("writing audit records", errRemoved)
		return
	}
	l.cfg.Logger.Error("audit: another program has moved, truncated or deleted the current file", "dir", l.cfg.Dir, "file", l.w.file.name)
	l.w.displaced = true
	began := l.write.begin(l)
	defer l.write.end(l, began)
	err := l.current.Load().close()
	if err == nil {
		err = l.resume()
	}
	if err != nil {
		_ = l.fail("starting the next audit file", err)
	}
}

// useFile makes an open file the current one.
func (l *Log) useFile(name string, seg *segment) {
	l.current.Store(seg)
	l.w.file, _ = parseLogFile(name)
	l.w.opened = statOpen(seg.file)
	l.w.displaced = false
}

// nextFile names a new file. Readers move on only to a later name, so the replacement of an empty
// file needs a later time.
func (l *Log) nextFile(first uint64) logFile {
	f := newLogFile(first, l.fileTime())
	if l.w.displaced && f.name <= l.w.file.name {
		return newLogFile(first, l.w.file.created.Add(time.Second))
	}
	return f
}

// relock creates and locks the directory again, if it was deleted or a volume was mounted over it.
func (l *Log) relock() error {
	current, err := os.Stat(l.cfg.Dir)
	if err == nil && os.SameFile(current, statOpen(l.dir)) {
		return nil
	}
	if l.cfg.StateDir != "" {
		// A node that has lost its whole data directory must not acknowledge further writes.
		if _, err := os.Stat(l.cfg.StateDir); err != nil {
			return fmt.Errorf("the audit directory and its state are both gone: %w", err)
		}
	}
	if err := durable.MkdirAll(l.cfg.Dir); err != nil {
		return err
	}
	dir, err := lockDir(l.cfg.Dir)
	if err != nil {
		return err
	}
	_ = durable.UnlockAndClose(l.dir) // nothing was written
	l.dir = dir
	return nil
}

// resumeOwn returns where a node's own log continues, which is never before its known end.
func (l *Log) resumeOwn() (resumePoint, error) {
	end := l.knownEnd()
	if err := l.removePlaceholders(end.Last); err != nil {
		return resumePoint{}, err
	}
	p, err := l.endOfFiles(end)
	if err != nil {
		return p, err
	}
	end = l.skipUnknownLines(end, p.chain.seq)
	behind := p.chain.seq < end.Last
	_, present := end.find(l.cfg.Dir)
	if end.Size > 0 && (behind || !present) {
		l.inventory.loseFile(end.fileSpan)
	}
	switch {
	case behind:
		l.cfg.Logger.Error("audit: records that were written are lost", "dir", l.cfg.Dir, "from", p.chain.seq+1, "to", end.Last)
		return resumePoint{chain: end.chain()}, nil
	case l.w.displaced && p.size > 0: // readers may have another file of this name open
		return resumePoint{chain: p.chain}, persist(l.cfg.Dir, p.name, p.size)
	}
	return p, nil
}

// removePlaceholders removes the empty files that another program has left at the end of the log,
// in place of files with the lines up to last. They may belong to another user.
func (l *Log) removePlaceholders(last uint64) error {
	files, err := listFiles(l.cfg.Dir)
	for i := len(files) - 1; i >= 0 && err == nil; i-- {
		path := filepath.Join(l.cfg.Dir, files[i].name)
		if !isEmpty(path) {
			break
		}
		if files[i].first <= last || l.w.displaced || isForbidden(path) {
			err = durable.Remove(path)
		}
	}
	return err
}

// emptyFileAfter returns the name of the newest file, if it was started after the line last and is still empty.
func emptyFileAfter(dir string, last uint64) (name string, ok bool) {
	files, _ := listFiles(dir) // the caller has just read them
	if len(files) == 0 || last == 0 {
		return "", false
	}
	newest := files[len(files)-1]
	return newest.name, newest.first == last+1 && !newest.compressed && isEmpty(filepath.Join(dir, newest.name))
}

func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() == 0
}

// isForbidden reports whether this process may not both read and write a file.
func isForbidden(path string) bool {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		_ = f.Close() // nothing was written
	}
	return errors.Is(err, fs.ErrPermission)
}
