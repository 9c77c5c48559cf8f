package search

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/audit/store"
)

// These subdirectories of a node's own log hold the copies of other nodes' logs and the files of
// the node's Index.
const (
	copiesDir = "nodes"
	IndexDir  = "index"
)

// A Folder gives offline access to an audit log directory, including the copies of other logs in
// it. It needs no running node, and writes nothing.
type Folder struct {
	index *Index
	logs  []Log
}

// OpenFolder opens an audit log directory and reads the records that its index lacks. Errors come
// from the file system.
func OpenFolder(ctx context.Context, dir string, logger *slog.Logger) (*Folder, error) {
	if _, _, err := store.Extent(dir); err != nil {
		return nil, err
	}
	copies, err := subfolders(filepath.Join(dir, copiesDir))
	if err != nil {
		return nil, err
	}
	indexes, _ := subfolders(filepath.Join(dir, IndexDir)) // without an index the logs are read
	f := &Folder{index: NewIndex(filepath.Join(dir, IndexDir), logger), logs: []Log{{Name: ownName(indexes, copies), Dir: dir}}}
	f.index.readOnly = true
	for name := range copies {
		f.logs = append(f.logs, Log{Name: name, Dir: filepath.Join(dir, copiesDir, name)})
	}
	return f, f.read(ctx)
}

// IsFolder reports whether dir contains an audit log, or a node's copies or index.
func IsFolder(dir string) bool {
	oldest, _, _ := store.Extent(dir)
	folders, _ := subfolders(dir)
	return oldest > 0 || folders[copiesDir] || folders[IndexDir]
}

// read adds all lines of the logs to the index.
func (f *Folder) read(ctx context.Context) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	follower := NewFollower(f.index.logger, f.index)
	follower.abort = abort
	var all sync.WaitGroup
	for _, log := range f.logs {
		log.Wait = func(context.Context, uint64) error { return io.EOF }
		all.Go(func() { follower.Follow(ctx, log) })
	}
	all.Wait()
	return context.Cause(ctx)
}

// subfolders returns the names of the subdirectories of dir, which need not exist.
func subfolders(dir string) (map[string]bool, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	names := map[string]bool{}
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			names[e.Name()] = true
		}
	}
	return names, nil
}

// ownName returns the name of the directory's own log, which is the log that has an index but no
// copy.
func ownName(indexes, copies map[string]bool) string {
	own := ""
	for name := range indexes {
		if !copies[name] && own != "" {
			return "own"
		}
		if !copies[name] {
			own = name
		}
	}
	if own == "" {
		return "own"
	}
	return own
}

// Search is Index.Search.
func (f *Folder) Search(ctx context.Context, q *Query) (Page, error) { return f.index.Search(ctx, q) }

// Follow calls see for every new event that matches the conditions, one at a time, until ctx is
// done. An event that appears in several logs is reported once, unless its duplicate arrives much
// later.
func (f *Folder) Follow(ctx context.Context, conditions []Condition, see func(*Event)) {
	t := &tail{index: f.index, conditions: conditions, see: see, seen: map[string]bool{}}
	var all sync.WaitGroup
	for _, log := range f.logs {
		all.Go(func() { NewFollower(f.index.logger, t).Follow(ctx, log) })
	}
	all.Wait()
}

// tail is the consumer of Folder.Follow.
type tail struct {
	index      *Index
	conditions []Condition

	mu   sync.Mutex // held while see runs
	see  func(*Event)
	seen map[string]bool // guarded by mu: the IDs of recent events
}

// After implements Consumer.
func (t *tail) After(log Log) uint64 { return t.index.last(log.Name) }

// maxSeen bounds the ids that a tail remembers.
const maxSeen = 10_000

// Add implements Consumer.
func (t *tail) Add(_ string, e *Event) {
	if !e.Matches(t.conditions) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.seen[string(e.ID)] {
		return
	}
	if len(t.seen) >= maxSeen {
		clear(t.seen)
	}
	t.seen[string(e.ID)] = true
	t.see(e)
}
