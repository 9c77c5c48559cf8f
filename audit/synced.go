package audit

// Synced returns the sequence numbers of the last line that a power failure cannot lose, and of the
// last line that was written. With Config.Sync they are equal.
func (l *Log) Synced() (synced, written uint64) {
	written, _ = l.Head()
	if l.cfg.Sync {
		return written, written
	}
	return min(l.synced.Load(), written), written
}

// syncWritten syncs the lines that have been written. An error is reported by Healthy.
func (l *Log) syncWritten() {
	written, _ := l.Head()
	_ = l.syncSegment(l.current.Load())
	if l.failure.Load() == nil { // an earlier sync may have failed too
		l.synced.Store(written)
	}
}

// Sync makes the lines that have been written survive a power failure. A reader calls it before it
// durably stores something that it has derived from them. An error also fails the log.
func (l *Log) Sync() error { return l.syncSegment(l.current.Load()) }

// Sync is like Log.Sync.
func (m *Mirror) Sync() error { return m.log.Sync() }
