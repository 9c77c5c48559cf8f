package raftstore

import (
	"bytes"
	"cmp"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// A journal makes appended entries durable with one sync, where bbolt needs two. An append that does
// not fit moves the journal's entries to raft.db along with its own, and the file is then reused from
// its start.
//
// Recovery relies on one invariant: an entry in the file with an index above raft.db's last one
// belongs to the log. The file is therefore wiped before raft.db loses its last entry.
type journal struct {
	path    string
	dropped uint64 // see DroppedEntry; set before Open returns

	writeMu sync.Mutex // held while the log changes
	id      []byte     // guarded by writeMu
	end     int        // offset of the next frame; guarded by writeMu
	used    int        // the file has only zeros from this offset; guarded by writeMu
	oldest  uint64     // the lowest index in the file, or 0; guarded by writeMu
	buf     []byte     // guarded by writeMu
	// failed is the first write error. The files' content is unknown after it, so every later write
	// fails too. Guarded by writeMu.
	failed error

	// mu is never held during I/O. Changing the following fields requires both locks.
	mu      sync.Mutex
	file    journalFile // nil unless the journal is in use
	pending []*raft.Log // the consecutive entries at the end of the log that raft.db may lack
}

// A journaledLog is the whole log: the entries in raft.db, followed by those in the journal. The
// first entry is always in raft.db.
type journaledLog struct {
	*journal
	bolt *boltStore
}

// unmoved returns the pending entries. Readers call it before they read raft.db, so that they cannot
// miss an entry that is being moved.
func (j *journal) unmoved() []*raft.Log {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.pending
}

func (j *journal) setPending(logs []*raft.Log) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.pending = logs
}

func (l journaledLog) FirstIndex() (uint64, error) { return l.bolt.FirstIndex() }

func (l journaledLog) LastIndex() (uint64, error) {
	if logs := l.unmoved(); len(logs) > 0 {
		return logs[len(logs)-1].Index, nil
	}
	return l.bolt.LastIndex()
}

func (l journaledLog) GetLog(index uint64, log *raft.Log) error {
	if logs := l.unmoved(); len(logs) > 0 && index >= logs[0].Index && index <= logs[len(logs)-1].Index {
		*log = *cloneLog(logs[index-logs[0].Index])
		return nil
	}
	return l.bolt.GetLog(index, log)
}

func cloneLog(log *raft.Log) *raft.Log {
	c := *log
	c.Data, c.Extensions = bytes.Clone(c.Data), bytes.Clone(c.Extensions)
	return &c
}

func (l journaledLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

func (l journaledLog) StoreLogs(logs []*raft.Log) error {
	return l.write(func() error {
		if l.accepts(logs) {
			return l.append(logs)
		}
		defer l.updateDigest()
		return l.move(logs)
	})
}

// DeleteRange leaves none of the deleted entries in the journal. They can thus neither return after a
// crash, nor outlast a Rewrite.
func (l journaledLog) DeleteRange(first, last uint64) error {
	return l.write(func() error {
		if err := l.clearUpTo(last); err != nil {
			return err
		}
		defer l.updateDigest()
		return l.bolt.DeleteRange(first, last)
	})
}

// clearUpTo empties the journal, unless all its entries and the last one in raft.db come after index.
// That saves three syncs in most steps of a compaction.
func (l journaledLog) clearUpTo(index uint64) error {
	stored, err := l.bolt.LastIndex()
	if err != nil || index < min(l.oldest, stored) {
		return err
	}
	if err := l.move(nil); err != nil {
		return err
	}
	return l.wipe()
}

// updateDigest works in the background, and only if the next append can go to the journal meanwhile. On a
// slow disk, an append that waits for another transaction would unseat the leader.
func (l journaledLog) updateDigest() {
	if l.file != nil {
		l.bolt.behind.Go(l.bolt.updateDigest)
	}
}

// write runs a change of the log, unless an earlier one has failed.
func (j *journal) write(change func() error) error {
	j.writeMu.Lock()
	defer j.writeMu.Unlock()
	if j.failed == nil {
		j.failed = change()
	}
	return j.failed
}

// accepts reports whether logs fit into the journal and continue a log that is not empty.
func (l journaledLog) accepts(logs []*raft.Log) bool {
	if l.file == nil || len(logs) == 0 || l.end+frameSize(logs) > journalSize {
		return false
	}
	last, err := l.LastIndex()
	for i, log := range logs {
		if log.Index != last+1+uint64(i) {
			return false
		}
	}
	return err == nil && last > 0
}

func (j *journal) append(logs []*raft.Log) error {
	j.buf = encodeFrame(j.buf, j.id, logs)
	if _, err := j.file.WriteAt(j.buf, int64(j.end)); err != nil {
		return err
	}
	j.end += len(j.buf)
	j.used = max(j.used, j.end)
	j.oldest = min(cmp.Or(j.oldest, logs[0].Index), logs[0].Index)
	if err := j.sync(); err != nil {
		return err
	}
	pending := j.pending
	for _, log := range logs {
		pending = append(pending, cloneLog(log))
	}
	j.setPending(pending)
	return nil
}

// move stores the pending entries and more in raft.db, in one transaction.
func (l journaledLog) move(more []*raft.Log) error {
	if logs := append(l.pending, more...); len(logs) > 0 {
		if err := l.bolt.StoreLogs(logs); err != nil {
			return err
		}
	}
	l.setPending(nil)
	l.end = pageSize
	return nil
}

// wipe overwrites all frames with zeros. No entry may be pending.
func (j *journal) wipe() error {
	if j.used <= pageSize {
		return nil
	}
	if err := writeZeros(j.file, j.used); err != nil {
		return err
	}
	j.used, j.oldest = pageSize, 0
	return j.sync()
}

func (j *journal) sync() error {
	if err := j.file.Datasync(); err != nil {
		return fmt.Errorf("%w: %w", errJournalSync, err)
	}
	return nil
}
