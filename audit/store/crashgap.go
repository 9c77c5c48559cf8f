package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// crashGap exceeds the number of lines that a log writes between two updates of its inventory.
const crashGap = 1_000_000

// skipUnknownLines returns the end after which the log continues, given the last line of its files. If the
// previous process crashed and its file is gone, that file may have lines after the known end. Their numbers
// are skipped, so that targets, copies and searches see a gap.
func (l *Log) skipUnknownLines(end logEnd, lastInFiles uint64) logEnd {
	crashed := l.w.crashed
	l.w.crashed = false
	if !crashed || end.File == "" || lastInFiles > end.Last {
		return end
	}
	if _, err := os.Stat(filepath.Join(l.cfg.Dir, end.File)); !errors.Is(err, fs.ErrNotExist) {
		return end
	}
	end.Last += crashGap
	l.inventory.loseFile(end.fileSpan)
	end.fileSpan = fileSpan{Last: end.Last}
	l.inventory.advance(end)
	return end
}

// setOpen stores whether lines may follow the saved end.
func (v *inventory) setOpen(open bool) {
	v.update(func() {
		v.headChanged = v.headChanged || open != v.head.Open
		v.head.Open = open
	})
}
