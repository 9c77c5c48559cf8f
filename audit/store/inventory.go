package store

import (
	"crypto/sha256"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A fileSpan says which lines a file held, and in how many bytes.
type fileSpan struct {
	File  string `json:"file,omitempty"`
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Size  int64  `json:"size,omitempty"`
}

func (s fileSpan) plain() string { return logFile{name: s.File}.plain() }

// find returns the file as it is now, perhaps compressed, or false if it is gone or was truncated.
func (s fileSpan) find(dir string) (fileSpan, bool) {
	for _, name := range []string{s.plain(), s.plain() + gzipSuffix} {
		info, err := os.Stat(filepath.Join(dir, name))
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil: // this proves no loss
			return s, true
		case info.Size() > 0:
			return fileSpan{name, s.First, s.Last, info.Size()}, name != s.File || info.Size() >= s.Size
		}
	}
	return s, false
}

// A logEnd is a log's last line. Its Size is 0 if the current file has no lines yet.
type logEnd struct {
	fileSpan
	Hash [sha256.Size]byte `json:"hash"`
}

func (e logEnd) chain() chain { return chain{seq: e.Last, hash: e.Hash} }

// An inventory remembers, outside the log's directory, what that directory should hold and what it
// has lost. It is nil for a log without Config.StateDir, and the methods that a Log calls then do nothing.
type inventory struct {
	dir, stateDir string
	logger        *slog.Logger
	missing       atomic.Pointer[[]Missing] // the losses, for callers that must not wait for a disk

	mu      sync.Mutex // guards the rest, and is held during I/O
	head    savedHead
	closed  map[string]fileSpan // by the file's name before compression
	losses  []loss
	failing bool // the last save failed

	checked      *listing // what check has compared closed with; nil if closed has grown since
	checkedSizes []int64

	headChanged, closedChanged, lossesChanged bool // since they were saved
}

// openInventory loads a log's state. Without a usable one, it starts from the files that exist.
func openInventory(cfg *Config) *inventory {
	v := &inventory{dir: cfg.Dir, stateDir: cfg.StateDir, logger: cfg.Logger, closed: map[string]fileSpan{}}
	if err := errors.Join(durable.MkdirAll(v.stateDir), durable.RemoveTemporary(v.stateDir)); err != nil {
		v.logger.Warn("audit: the log's state cannot be saved", "dir", v.stateDir, "err", err)
	}
	if v.read(headFile, &v.head) {
		v.read(closedFile, &v.closed)
		v.head.Start = max(v.head.Start, v.startSinceSaved())
	} else {
		v.headChanged = true
		v.closedChanged = true
	}
	v.read(MissingFile, &v.losses)
	v.dropRestored(cfg.OnRestore)
	v.publish()
	return v
}

// maxUnknownFiles limits how many files a start reads to find the retention records that its state lacks.
const maxUnknownFiles = 4

// startSinceSaved returns how far retention has advanced since the state was saved. The state is
// older than the log after a crash or a restore of its disk.
func (v *inventory) startSinceSaved() (start uint64) {
	files, _ := listFiles(v.dir) // Open reports the error
	if len(files) == 0 || files[0].first <= max(1, v.head.Start) {
		return 0
	}
	if len(files) > maxUnknownFiles && files[len(files)-maxUnknownFiles].first > v.head.End.Last {
		return files[0].first
	}
	r := NewReader(v.dir, v.head.End.Last)
	defer r.Close()
	for {
		line, _, err := r.Next()
		if err != nil && !errors.As(err, new(*GapError)) {
			return start
		}
		if announced, ok := parseLogStart(line); ok {
			start = announced.seq
		}
	}
}

// update runs change with the lock held, and saves the result.
func (v *inventory) update(change func()) {
	if v == nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.dropAccepted()
	change()
	if v.lossesChanged {
		v.publish()
	}
	v.save()
}

// advance stores the last line that has been synced.
func (v *inventory) advance(end logEnd) {
	v.update(func() {
		v.headChanged = v.headChanged || end != v.head.End
		v.head.End = end
	})
}

// expire notes that retention is about to delete the lines before start.
func (v *inventory) expire(start uint64) {
	v.update(func() {
		v.headChanged = v.headChanged || start > v.head.Start
		v.head.Start = max(v.head.Start, start)
	})
}

// add adds the files that the writer has finished.
func (v *inventory) add(finished []fileSpan) {
	v.update(func() {
		for _, s := range finished {
			v.closed[s.plain()] = s
			v.closedChanged = true
			v.checked = nil
		}
	})
}

// check compares the closed files with the directory. It must not run while files are compressed.
func (v *inventory) check() {
	v.update(func() {
		s, _ := currentListing(v.dir) // maintain reports the error
		sizes := s.sizes()
		if s == v.checked && v.isUnchanged(sizes) {
			return
		}
		for _, was := range v.differing(s.files, sizes) {
			v.checkFile(was)
		}
		v.adoptFiles(s.files)
		v.checked = s
		v.checkedSizes = sizes
	})
}

// isUnchanged reports whether the closed files have the sizes of the last check.
func (v *inventory) isUnchanged(sizes []int64) bool {
	closed := max(0, len(sizes)-1)
	return slices.Equal(sizes[:closed], v.checkedSizes[:closed])
}

// differing returns the closed files that are not listed with their known name and size.
func (v *inventory) differing(files []logFile, sizes []int64) (spans []fileSpan) {
	for _, was := range v.closed {
		i := fileWith(files, was.First)
		if i == len(files) || files[i].name != was.File || sizes[i] != was.Size {
			spans = append(spans, was)
		}
	}
	return spans
}

func (v *inventory) checkFile(was fileSpan) {
	now, present := was.find(v.dir)
	v.closed[was.plain()] = now
	if !present {
		delete(v.closed, was.plain())
		v.addFileLoss(was)
	}
	v.closedChanged = v.closedChanged || !present || now != was
}

// adoptFiles adds the closed files that are not known yet. It removes empty ones, which another
// program has left in place of the originals, and which this process may be unable to open.
func (v *inventory) adoptFiles(files []logFile) {
	for i, f := range files[:max(0, len(files)-1)] {
		if v.closed[f.plain()].File == f.name {
			continue
		}
		if path := filepath.Join(v.dir, f.name); isEmpty(path) {
			_ = durable.Remove(path) // readers skip it
			continue
		}
		if s, ok := (fileSpan{File: f.name, First: f.first, Last: max(f.first, files[i+1].first-1)}).find(v.dir); ok {
			v.closed[f.plain()] = s
			v.closedChanged = true
		}
	}
}
