package store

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

// syncRound syncs the lines that have been written, and passes the last of them to saveEnds.
func (l *Log) syncRound() {
	end := l.knownEnd()
	if !l.cfg.Sync {
		l.syncWritten()
	}
	if l.inventory == nil || l.failure.Load() != nil {
		return
	}
	select {
	case l.syncedEnds <- end:
	default: // the state's disk is slow, and must not delay the next sync
	}
}

// saveEnds keeps the inventory up to date until the log is closed. It gets only lines that have been
// synced, so that a power failure does not look like a missing file.
func (l *Log) saveEnds() {
	var previous logEnd
	for {
		select {
		case end := <-l.syncedEnds:
			l.saveEnd(end)
			if end != previous {
				l.requestFileCheck()
			}
			previous = end
		case <-l.stopped:
			return
		}
	}
}

func (l *Log) saveEnd(end logEnd) {
	l.headMu.Lock()
	finished := l.finished
	l.finished = nil
	l.headMu.Unlock()
	l.inventory.add(finished)
	l.inventory.advance(end)
}

// knownEnd returns the last line that was written, by this process or according to the inventory.
func (l *Log) knownEnd() logEnd {
	l.headMu.Lock()
	defer l.headMu.Unlock()
	return l.end
}
