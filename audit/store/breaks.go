package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A log whose newest file is damaged continues in a new file, with the next sequence number, so
// that copies and consumers keep their positions. An empty marker file remembers the break.
const (
	// breaksDir holds the markers, which are named after the damaged files.
	breaksDir = "breaks"
	// A marker has pendingSuffix until the log contains eventBreak for it, and then recordedSuffix.
	pendingSuffix  = ".pending"
	recordedSuffix = ".recorded"
	// eventBreak reports a damaged file:
	//
	//	"serviceEventDetails":{"file":"audit-….jsonl"}
	eventBreak = "FindDamagedAuditFile"
)

// resumeAfterBreak marks a break at the end of the log, and returns where to continue.
func (l *Log) resumeAfterBreak(broken *BreakError) (p resumePoint, err error) {
	dir := l.cfg.Dir
	files, err := listFiles(dir)
	if err != nil || len(files) == 0 {
		return p, err
	}
	l.cfg.Logger.Error("audit: a file is damaged or was modified; it is kept, and the log continues in a new file", "dir", dir, "err", broken)
	newest := files[len(files)-1]
	size, err := bytesAfter(dir, newest, 0)
	if err = errors.Join(err, l.markBreak(broken.File)); err != nil {
		return p, err
	}
	if size > 0 || newest.compressed {
		p.chain, err = endOfDamaged(dir, newest)
		return p, errors.Join(err, persist(dir, newest.name, size))
	}
	if len(files) > 1 {
		p.chain, err = endOfDamaged(dir, files[len(files)-2])
	}
	p.name, p.chain.seq = newest.name, newest.first-1
	return p, err
}

// endOfDamaged returns the state of the chain after a file, without verifying the file.
func endOfDamaged(dir string, f logFile) (chain, error) {
	end := chain{seq: f.first - 1}
	in, err := f.openIntact(dir)
	if err == nil {
		defer in.Close()
		text := &lines{in: in, expect: f.first, closed: true}
		var next []byte
		for next, err = text.next(); err == nil; next, err = text.next() {
			line, seq, ok := text.number(next)
			if !ok { // a damaged newline joins two records
				seq = end.seq + uint64(max(1, bytes.Count(line, []byte(linkStart))))
			}
			end = chain{seq: seq, hash: sha256.Sum256(line)}
			text.take(line)
		}
	}
	if !isDamage(err) { // io.EOF counts as damage
		return chain{}, err
	}
	end.seq = max(end.seq, f.first) // the next file's name must sort after this one
	return end, nil
}

func (l *Log) markerPath(name string) string { return filepath.Join(l.cfg.Dir, breaksDir, name) }

func (l *Log) markBreak(file string) error {
	if err := durable.MkdirAll(l.markerPath("")); err != nil {
		return err
	}
	return durable.WriteFile(l.markerPath(logFile{name: file}.plain()+pendingSuffix), nil)
}

// Breaks lists the files that were damaged when the log was opened, by this process or an earlier
// one. A file is listed until it is deleted, or the subdirectory "breaks" is. It costs no I/O: the
// log updates the list every ten seconds.
func (l *Log) Breaks() []string { return slices.Clone(*l.breaks.Load()) }

// loadBreaks updates what Breaks returns, and returns the files that still need their record.
func (l *Log) loadBreaks() (pending []string) {
	var all []string
	markers, _ := os.ReadDir(l.markerPath("")) // an intact log has no such directory
	for _, m := range markers {
		name, isPending := strings.CutSuffix(strings.TrimSuffix(m.Name(), recordedSuffix), pendingSuffix)
		f, ok := parseLogFile(name)
		if !ok {
			continue
		}
		if isPending {
			pending = append(pending, name)
		}
		if in, err := f.openStored(l.cfg.Dir); err == nil {
			all = append(all, filepath.Base(in.Name()))
			_ = in.Close() // nothing was written
		}
	}
	l.breaks.Store(new(slices.Compact(all)))
	return pending
}

// recordBreaks writes the records of new breaks, once the node can create events.
func (l *Log) recordBreaks() error {
	if l.cfg.mirror {
		return nil
	}
	for _, name := range l.loadBreaks() {
		var details audit.Params
		details.String("file", name)
		if recorded, err := l.recordEvent(eventBreak, details); !recorded {
			return err
		}
		if err := durable.Rename(l.markerPath(name+pendingSuffix), l.markerPath(name+recordedSuffix)); err != nil {
			return err
		}
	}
	return nil
}

// recordEvent durably writes an event of the log itself. False without an error means that the node
// cannot create events yet.
func (l *Log) recordEvent(name string, details audit.Params) (recorded bool, err error) {
	if l.cfg.OwnEvent == nil {
		return false, nil
	}
	r := l.cfg.OwnEvent()
	if r == nil {
		return false, nil
	}
	r.EventName, r.EventSource, r.ServiceEvent = name, audit.SourceAdmin, true
	r.Details = details
	ctx, cancel := context.WithTimeout(context.Background(), stallLimit)
	defer cancel()
	err = errors.Join(l.Append(ctx, r), l.Sync())
	return err == nil, err
}
