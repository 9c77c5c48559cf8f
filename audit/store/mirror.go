package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/volume"
)

// A Mirror is a copy of another node's log: the same lines, starting at any line, in files of
// the same format or in files of blocks. Readers and Verify treat it like the original. It may be
// deleted at any time, since no call waits for its records. While its volume is under
// volume.StopCopies, it accepts nothing and deletes its oldest files. It is safe for concurrent use.
type Mirror struct {
	log       *Log
	appending sync.Mutex
}

const (
	// mirrorSync is a Mirror's fsync interval. Lines lost in a power failure can be fetched again.
	mirrorSync = 5 * time.Second
	// mirrorFile marks the directory of a Mirror, so that Verify does not expect a retention record
	// for the copy's first line.
	mirrorFile = "copy"
)

// ErrNoSpace is returned while there is too little free disk space for a Mirror.
var ErrNoSpace = errors.New("kmsd: not enough disk space for a copy of an audit log")

// ErrOtherLog is returned for lines that do not follow those of a Mirror.
var ErrOtherLog = errors.New("kmsd: these records do not follow those of the copy")

// linked describes a batch of lines that already have their chain links.
type linked struct {
	first uint64 // sequence number of the first one
	last  chain  // the chain after the last one
}

// OpenMirror opens the copy in cfg.Dir, or creates it. cfg.Dir is required; Keep, Now,
// MaxFileBytes, Logger and Room are also used. The errors are those of Open, and a *BreakError if
// the newest file is damaged.
func OpenMirror(cfg Config) (*Mirror, error) {
	cfg = Config{Dir: cfg.Dir, Retention: cfg.Retention, Now: cfg.Now, RetentionTime: cfg.RetentionTime, MaxFileBytes: cfg.MaxFileBytes,
		Logger: cfg.Logger, Room: cfg.Room,
		SyncInterval: mirrorSync, mirror: true}
	if err := prepareMirror(cfg.Dir); err != nil {
		return nil, fmt.Errorf("opening the copy of an audit log: %w", err)
	}
	l, err := Open(cfg)
	if err != nil {
		return nil, err
	}
	return &Mirror{log: l}, nil
}

// prepareMirror makes the directory and marks it as that of a copy.
func prepareMirror(dir string) error {
	if err := durable.MkdirAll(dir); err != nil {
		return err
	}
	// The file is empty, and is recreated if a crash loses it.
	return os.WriteFile(filepath.Join(dir, mirrorFile), nil, 0o600)
}

// findResumePoint returns where the log continues.
func (l *Log) findResumePoint() (resumePoint, error) {
	if l.cfg.mirror {
		return resumeMirror(l.cfg.Dir, l.cfg.Logger)
	}
	return l.resumeOwn()
}

// endOfFiles returns where a node's own log continues according to its files.
func (l *Log) endOfFiles(known logEnd) (resumePoint, error) {
	p, err := findResumePoint(l.cfg.Dir, l.cfg.Logger)
	if broken, ok := errors.AsType[*BreakError](err); ok {
		if name, ok := emptyFileAfter(l.cfg.Dir, known.Last); ok { // it was started after a gap
			return resumePoint{chain: known.chain(), name: name}, nil
		}
		return l.resumeAfterBreak(broken)
	}
	return p, err
}

// resumeMirror is findResumePoint for a copy. Its newest file is removed if it is empty, perhaps
// because its torn start was just removed: the next file may have another format, and if there is no
// other file, the copy may start at any record.
func resumeMirror(dir string, log *slog.Logger) (resumePoint, error) {
	for {
		p, err := findResumePoint(dir, log)
		if p.name == "" || p.size > 0 {
			return p, err
		}
		if err := durable.Remove(filepath.Join(dir, p.name)); err != nil {
			return resumePoint{}, err
		}
	}
}

// isMirror reports whether a directory is that of a Mirror.
func isMirror(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, mirrorFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Append writes lines exactly as they appear in the original log, each with its newline, at most 2
// MiB in total. They must follow the copy's last line; an empty copy may start anywhere. The errors
// are ErrOtherLog, ErrNoSpace and those of Log.Append. After an error, none of the lines counts as
// written. A copy that has changed to blocks writes the lines as a block.
func (m *Mirror) Append(ctx context.Context, lines []byte) error {
	if seg := m.log.current.Load(); seg != nil && seg.blocks && len(lines) > 0 {
		return m.AppendBlock(ctx, MakeBlock(lines))
	}
	return m.write(ctx, lines, func() (*linked, error) { return m.log.link(lines) })
}

// AppendBlock checks the lines of a block as Append does, and writes the block as it is.
func (m *Mirror) AppendBlock(ctx context.Context, b *Block) error {
	return m.write(ctx, b.data, func() (*linked, error) {
		lines, err := b.Lines(nil)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrOtherLog, err)
		}
		return m.log.link(lines)
	})
}

// AppendUnchecked writes a block without decompressing it, if according to its header it follows a
// line of the copy. If the header is false, Readers skip the block and Verify reports it. The errors
// are those of Append.
func (m *Mirror) AppendUnchecked(ctx context.Context, b *Block) error {
	return m.write(ctx, b.data, func() (*linked, error) {
		if head := m.Head(); head.Seq == 0 || !b.header.follows(chain{seq: head.Seq, hash: head.Hash}) {
			return nil, ErrOtherLog
		}
		return &linked{b.header.First, b.header.end()}, nil
	})
}

// write writes lines or a block, if link accepts them.
func (m *Mirror) write(ctx context.Context, data []byte, link func() (*linked, error)) error {
	m.appending.Lock()
	defer m.appending.Unlock()
	if err := m.log.Healthy(); err != nil {
		return err
	}
	if m.log.cfg.Room(m.log.cfg.Dir).Under(volume.StopCopies) {
		return ErrNoSpace
	}
	next, err := link()
	if err != nil {
		return err
	}
	e := &entry{line: data, linked: next, done: make(chan error, 1), timer: time.NewTimer(usualWait)}
	if err := m.log.enqueue(ctx, e); err != nil {
		return err
	}
	return m.log.await(context.WithoutCancel(ctx), e) // the writer uses data until it is done
}

// link checks that lines follow the log's last one.
func (l *Log) link(lines []byte) (*linked, error) {
	l.headMu.Lock()
	c := l.head
	l.headMu.Unlock()
	if c.seq == 0 {
		line, _, _ := bytes.Cut(lines, []byte("\n"))
		first, ok := lineSeq(line)
		if !ok {
			return nil, fmt.Errorf("%w: %w", ErrOtherLog, errNoLink)
		}
		c = chain{seq: first - 1, hashUnknown: first != 1}
	}
	out := &linked{first: c.seq + 1}
	for line := range bytes.Lines(lines) {
		var err error
		switch {
		case len(line) > maxLine:
			err = errTooLong
		case line[len(line)-1] != '\n':
			err = errTorn
		case bytes.IndexByte(line, 0) >= 0:
			err = errHole
		default:
			err = c.follow(line[:len(line)-1])
		}
		if err != nil {
			return nil, fmt.Errorf("%w: record %d: %w", ErrOtherLog, c.seq+1, err)
		}
	}
	out.last = c
	return out, nil
}

// Head is Log.Head.
func (m *Mirror) Head() Mark {
	seq, hash := m.log.Head()
	return Mark{seq, hash}
}

// Wait is Log.Wait.
func (m *Mirror) Wait(ctx context.Context, after uint64) error { return m.log.Wait(ctx, after) }

// Displaced reports whether another program has moved, truncated or deleted the copy's newest file.
// The copy must then be opened again.
func (m *Mirror) Displaced() bool { return errors.Is(m.log.Healthy(), errRemoved) }

// Hold is Log.Hold.
func (m *Mirror) Hold(name string) *Hold { return m.log.Hold(name) }

// Close is Log.Close.
func (m *Mirror) Close() error { return m.log.Close() }

// freeSpace deletes the oldest files of a copy while its volume is low on space.
func (l *Log) freeSpace() error {
	for l.cfg.Room(l.cfg.Dir).Under(volume.StopCopies) {
		files, err := listFiles(l.cfg.Dir)
		if err != nil || len(files) < 2 {
			return err
		}
		if err := l.deleteOldestNow(func(*listing) int { return 1 }); err != nil {
			return err
		}
	}
	return nil
}

// fileTime returns the time for a new file's name. For a copy it is the time of the first record,
// so that retention treats the file as being as old as its contents.
func (l *Log) fileTime() time.Time {
	if !l.cfg.mirror {
		if l.cfg.LatestTime != nil && l.cfg.LatestTime().Sub(l.cfg.Now()) > time.Hour {
			return l.cfg.LatestTime()
		}
		return l.cfg.Now()
	}
	h, err := parseBlockHeader(l.w.buf)
	if err != nil {
		h.Time = eventTime(l.w.buf)
	}
	if h.Time == 0 {
		return l.cfg.Now()
	}
	return time.Unix(h.Time, 0)
}

// writesBlock reports whether the writer's batch is a block. A Mirror's batch has only one entry.
func (l *Log) writesBlock() bool {
	return l.cfg.mirror && len(l.w.buf) >= blockHeaderSize && binary.LittleEndian.Uint32(l.w.buf) == blockMagic
}
