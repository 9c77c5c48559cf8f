package raftstore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

const (
	// rewriteBatch and rewriteBytes bound what one transaction copies.
	rewriteBatch = 1024    // entries
	rewriteBytes = 4 << 20 // of their data
	// rewriteTail is how many entries may be left to copy while writes have to wait.
	rewriteTail = 64
	// rewritePasses is how many times copying may be tried before Rewrite fails because the
	// log grows too fast.
	rewritePasses = 100
)

// A rewriter writes a new raft.db next to the one in use.
type rewriter struct {
	db   *DB
	path string // of the new file, until it is moved
	to   *boltStore
	next uint64 // entries below this index have been copied
}

// Rewrite replaces the file with a new one that contains only the current log and the variables. at
// is called after each step, and an error from it aborts the rewrite there. The log is copied while
// Raft keeps running. All operations are blocked while the last entries and the variables are
// copied and the file is renamed, which takes as long as a few writes. Rewrite returns the length
// of that pause.
//
// A crash leaves either the old file or the new one in place. Before the rename, the new file is
// durable and has everything that the old one has. From then on, nothing is acknowledged until the
// rename is durable too. If that fails, Rewrite returns ErrUncertain and every later operation
// fails. The next start finds one of the two files, and both are complete.
func (s *DB) Rewrite(ctx context.Context, at func(step string) error) (pause time.Duration, err error) {
	w, err := s.startRewrite()
	if err != nil {
		return 0, fmt.Errorf("starting a new %s: %w", fileName, err)
	}
	defer w.abandon()
	if err := w.catchUp(ctx); err != nil {
		return 0, fmt.Errorf("copying %s: %w", fileName, err)
	}
	if err := at("copied"); err != nil {
		return 0, err
	}
	return w.exchange(ctx, at)
}

func (s *DB) startRewrite() (*rewriter, error) {
	path, err := durable.Reserve(s.path)
	if err != nil {
		return nil, err
	}
	to, err := openBolt(path)
	if err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	return &rewriter{db: s, path: path, to: to}, nil
}

// abandon closes and removes whichever file is not in use.
func (w *rewriter) abandon() {
	_ = w.to.Close()
	_ = os.Remove(w.path) // already gone after a rename; leftovers are removed at the next start
}

var errBusy = errors.New("the log grows faster than it can be copied")

// catchUp copies until only a few entries are missing, and only a few have been compacted since they were copied.
func (w *rewriter) catchUp(ctx context.Context) error {
	for range rewritePasses {
		copied, err := w.copy(ctx, w.db)
		if err != nil {
			return err
		}
		trimmed, err := w.trim(w.db)
		if err != nil {
			return err
		}
		if copied <= rewriteTail && trimmed <= StepEntries {
			return nil
		}
	}
	return errBusy
}

// copy copies the entries that are new or have changed since the last call, and returns their
// number. The log may change meanwhile. Entries deleted at its head are skipped, and those deleted
// at its tail are handled by the next call.
func (w *rewriter) copy(ctx context.Context, from raft.LogStore) (copied int, err error) {
	if changed := w.db.takeChanged(); changed > 0 && changed < w.next {
		if err := w.to.DeleteRange(changed, w.next-1); err != nil {
			return 0, err
		}
		w.next = changed
	}
	first, last, err := Bounds(from)
	if err != nil {
		return 0, err
	}
	w.next = max(w.next, first)
	for w.next <= last {
		batch, err := w.read(from, last)
		if err != nil {
			return copied, err
		}
		if len(batch) == 0 { // the entry was deleted
			w.next++
			continue
		}
		if err := errors.Join(ctx.Err(), w.to.StoreLogs(batch)); err != nil {
			return copied, err
		}
		copied += len(batch)
		w.next += uint64(len(batch))
	}
	return copied, nil
}

// read returns one transaction's worth of entries from w.next up to at most last. It returns none
// if the entry at w.next has been deleted.
func (w *rewriter) read(from raft.LogStore, last uint64) (batch []*raft.Log, err error) {
	size := 0
	for i := w.next; i <= last && len(batch) < rewriteBatch && size < rewriteBytes; i++ {
		log := new(raft.Log)
		if err := from.GetLog(i, log); errors.Is(err, raft.ErrLogNotFound) {
			break
		} else if err != nil {
			return nil, err
		}
		batch = append(batch, log)
		size += len(log.Data)
	}
	return batch, nil
}

// Bounds returns the first and the last index of a log; 1 and 0 for an empty one.
func Bounds(log raft.LogStore) (first, last uint64, err error) {
	first, err = log.FirstIndex()
	last, other := log.LastIndex()
	if first == 0 || last == 0 {
		first, last = 1, 0
	}
	return first, last, errors.Join(err, other)
}

// exchange replaces the old file by the new one while no operation runs. It returns how
// long operations had to wait.
func (w *rewriter) exchange(ctx context.Context, at func(step string) error) (pause time.Duration, err error) {
	s := w.db
	s.mu.Lock()
	defer s.mu.Unlock()
	start := time.Now()
	if err := w.complete(ctx); err != nil {
		return 0, fmt.Errorf("completing the new %s: %w", fileName, err)
	}
	if err := at("complete"); err != nil {
		return 0, err
	}
	if err := errors.Join(durable.Rename(w.path, s.path), at("renamed")); err != nil {
		s.lost = fmt.Errorf("%w: %w", ErrUncertain, err)
		return 0, s.lost
	}
	s.bolt, w.to = w.to, s.bolt // abandon closes the old file, which is now unlinked
	return time.Since(start), nil
}

// ErrUncertain is returned when it is unknown whether the new file has durably replaced the old
// one.
var ErrUncertain = errors.New("it is unknown which " + fileName + " the next start will find")

// complete copies the rest, so that both files have the same content. No operation runs
// meanwhile.
func (w *rewriter) complete(ctx context.Context) error {
	old := w.db.log()
	if _, err := w.copy(ctx, old); err != nil {
		return err
	}
	if _, err := w.trim(old); err != nil {
		return err
	}
	if err := w.checkRange(old); err != nil {
		return err
	}
	for name, value := range old.bolt.variables() {
		if err := w.to.Set([]byte(name), value); err != nil {
			return err
		}
	}
	return nil
}

// trim deletes the entries at the beginning of the new log that the old file no longer has, and returns their number.
func (w *rewriter) trim(old raft.LogStore) (trimmed uint64, err error) {
	first, last, err := Bounds(old)
	from, to, other := Bounds(w.to)
	if err := errors.Join(err, other); err != nil {
		return 0, err
	}
	if last > 0 {
		to = min(to, first-1)
	}
	if to < from {
		return 0, nil
	}
	return to - from + 1, w.to.DeleteRange(from, to)
}

// checkRange returns an error unless both logs have the same range.
func (w *rewriter) checkRange(old raft.LogStore) error {
	first, last, err := Bounds(old)
	from, to, other := Bounds(w.to)
	if err = errors.Join(err, other); err == nil && (from != first || to != last) {
		err = fmt.Errorf("the log is %d to %d, the copy is %d to %d", first, last, from, to)
	}
	return err
}
