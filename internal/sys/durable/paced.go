package durable

import "io"

// SyncBytes is how much a Paced writer writes between two syncs.
const SyncBytes = 4 << 20

// A Paced writer syncs a large file while it is written. A single sync at the end would fill the disk's queue,
// and hold up the Raft log for as long as the whole file takes. The caller still syncs the rest.
type Paced struct {
	To   io.Writer
	Sync func() error

	unsynced int
}

// Write implements io.Writer. After an error, earlier data may be lost too.
func (w *Paced) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if w.unsynced == SyncBytes {
			w.unsynced, err = 0, w.Sync()
			continue
		}
		var n int
		n, err = w.To.Write(p[written:min(len(p), written+SyncBytes-w.unsynced)])
		written += n
		w.unsynced += n
	}
	return written, err
}
