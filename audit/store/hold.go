package store

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/volume"
)

// A Hold keeps retention (Config.Keep) from deleting lines that a consumer has not read yet. Unless
// Enforce was called, it is ignored while the volume is under volume.DropUnsent. It is safe for
// concurrent use.
type Hold struct {
	log     *Log
	name    string
	done    atomic.Uint64
	insists atomic.Bool
}

// Hold returns the hold with the given name, creating it if necessary. A new hold covers all lines
// until Done is called. It lasts until it is released or the Log is closed.
func (l *Log) Hold(name string) *Hold {
	l.holdsMu.Lock()
	defer l.holdsMu.Unlock()
	h := l.holds[name]
	if h == nil {
		h = &Hold{log: l, name: name}
		if l.holds == nil {
			l.holds = map[string]*Hold{}
		}
		l.holds[name] = h
	}
	return h
}

// Done marks the lines up to and including seq as no longer needed.
func (h *Hold) Done(seq uint64) { h.done.Store(seq) }

// Enforce makes the hold apply however little disk space is left. The log will eventually refuse
// records.
func (h *Hold) Enforce() { h.insists.Store(true) }

// Release removes the hold.
func (h *Hold) Release() {
	h.log.holdsMu.Lock()
	defer h.log.holdsMu.Unlock()
	if h.log.holds[h.name] == h {
		delete(h.log.holds, h.name)
	}
}

// unheld returns how many of the oldest files contain no held lines.
func (l *Log) unheld(files []logFile) (n int) {
	short := l.cfg.Room(l.cfg.Dir).Under(volume.DropUnsent)
	l.holdsMu.Lock()
	defer l.holdsMu.Unlock()
	for n+1 < len(files) {
		for _, h := range l.holds {
			if (!short || h.insists.Load()) && h.done.Load()+1 < files[n+1].first {
				return n
			}
		}
		n++
	}
	return n
}

// addUnread adds to a retention record how many of the lines in [from, to) each hold's owner has
// not read.
func (l *Log) addUnread(p *audit.Params, from, to uint64) {
	l.holdsMu.Lock()
	defer l.holdsMu.Unlock()
	unread := map[string]uint64{}
	for name, h := range l.holds {
		if next := max(h.done.Load()+1, from); next < to {
			unread[name] = to - next
		}
	}
	if len(unread) == 0 {
		return
	}
	p.Object("unread", func(p *audit.Params) {
		for _, name := range slices.Sorted(maps.Keys(unread)) {
			p.Int(name, int64(unread[name]))
		}
	})
}
