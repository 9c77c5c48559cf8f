package store

import "path/filepath"

// Probe makes the log touch its disk, so that Blocked shows a stall even if no record is waiting. It returns
// at once, and adds nothing to the log.
func (l *Log) Probe() {
	select {
	case l.probing <- struct{}{}:
	default:
	}
}

// probeDisk implements Probe on the writer goroutine. It waits where a record would: for the current file, and for
// the file system's journal or server. Only the wait matters, so errors are left for the next record to find.
func (l *Log) probeDisk() {
	seg := l.current.Load()
	if seg == nil || l.failure.Load() != nil {
		return
	}
	began := l.write.begin(l)
	defer l.write.end(l, began)
	_, _ = seg.file.Write(nil)
	path := filepath.Join(l.cfg.Dir, probeFile)
	f, err := l.cfg.open(path, true)
	if err != nil {
		return
	}
	if l.cfg.Sync {
		_ = f.Sync()
	}
	_ = f.Close()
	_ = removeFile(path)
}
