package service

import (
	"slices"
	"sync"
)

// durableIndexes is the set of log entries whose audit records are written on this node but still
// pending in the replicated state. Once a record is synced, a command carries its index, so that Apply
// removes the pending copy. Each index is carried by one command at a time. Otherwise every node's
// work per command would grow with the number of commands in flight.
type durableIndexes struct {
	trail AuditLog

	mu       sync.Mutex
	indexes  map[uint64]bool // guarded by mu
	unsynced []writtenRecord // guarded by mu: in the order of their lines
	free     []uint64        // guarded by mu: the indexes that are synced, and that no command carries
}

// A writtenRecord is durable once the audit log is synced up to line.
type writtenRecord struct{ index, line uint64 }

// release frees the indexes whose records are synced. The caller must hold s.mu.
func (s *durableIndexes) release() {
	synced, _ := s.trail.Synced()
	for len(s.unsynced) > 0 && s.unsynced[0].line <= synced {
		s.free = append(s.free, s.unsynced[0].index)
		s.unsynced = s.unsynced[1:]
	}
}

// maxRecorded bounds how many entries one command carries.
const maxRecorded = 512

// add records that the audit record of a log entry has been appended.
func (s *durableIndexes) add(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.indexes == nil {
		s.indexes = map[uint64]bool{}
	}
	if !s.indexes[index] {
		s.indexes[index] = true
		_, written := s.trail.Synced()
		s.unsynced = append(s.unsynced, writtenRecord{index, written})
	}
}

func (s *durableIndexes) has(index uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.indexes[index]
}

// waiting reports whether an index is waiting for a command to carry it.
func (s *durableIndexes) waiting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release()
	return len(s.free) > 0
}

// take returns sorted indexes for a command to carry. The caller must then call finish.
func (s *durableIndexes) take() []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release()
	taken := slices.Sorted(slices.Values(s.free[:min(len(s.free), maxRecorded)]))
	s.free = s.free[len(taken):]
	return taken
}

// finish removes the indexes if their command was applied. Otherwise they wait for the next
// command.
func (s *durableIndexes) finish(taken []uint64, applied bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !applied {
		s.free = append(s.free, taken...)
		return
	}
	for _, i := range taken {
		delete(s.indexes, i)
	}
}
