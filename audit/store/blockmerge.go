package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A quiet log arrives in blocks of a few records, which hardly compress. Once a file is closed, its
// small blocks are merged. The files of a busy log are left as they are.
const (
	// mergeBelow is the mean compressed size of a file's blocks below which they are merged.
	mergeBelow = 16 << 10
	// mergedLines is the size of the lines at which a merged block ends.
	mergedLines = 512 << 10
)

// mergeFiles merges the small blocks of the files that were closed since the last call. The first
// call looks at the last two closed files, in case the process ended before they were merged.
func (l *Log) mergeFiles() error {
	if !l.cfg.mirror {
		return nil
	}
	files, err := listFiles(l.cfg.Dir)
	if err != nil {
		return err
	}
	closed := files[:max(0, len(files)-1)]
	if l.merged == 0 {
		closed = closed[max(0, len(closed)-2):]
	}
	for _, f := range closed {
		if !f.blocks || f.first <= l.merged {
			continue
		}
		err := l.merge(f)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil || isDamage(err) { // a damaged file stays as it is, for Verify to report
			l.merged = f.first
		}
		if err != nil {
			return fmt.Errorf("merging the blocks of %s: %w", f.name, err)
		}
	}
	return nil
}

// merge replaces a file of mostly small blocks with one that has the same lines in large blocks.
func (l *Log) merge(f logFile) error {
	in, err := openBlockFile(l.cfg.Dir, f)
	if err != nil {
		return err
	}
	defer in.Close()
	if !in.hasSmallBlocks() {
		return nil
	}
	out, err := durable.Create(filepath.Join(l.cfg.Dir, f.name))
	if err != nil {
		return err
	}
	defer out.Abort()
	var buffers mergeBuffers
	for {
		began := time.Now()
		if err := in.mergeNext(out, &buffers); err == io.EOF {
			return out.Commit()
		} else if err != nil {
			return err
		}
		if !l.sleep(slowRest * time.Since(began)) {
			return ErrClosed
		}
	}
}

func (f *blockFile) hasSmallBlocks() bool {
	var blocks, size int64
	for _, h := range f.headers() {
		blocks++
		size += h.size()
	}
	return blocks > 1 && size < blocks*mergeBelow
}

// mergeBuffers serve all blocks of a file. New ones of this size for each block would fragment the heap.
type mergeBuffers struct {
	lines bytes.Buffer
	again []byte
}

// mergeNext writes the next blocks to out as one, or returns io.EOF.
func (f *blockFile) mergeNext(out io.Writer, buffers *mergeBuffers) (err error) {
	lines := &buffers.lines
	lines.Reset()
	if _, err := io.CopyN(lines, f, mergedLines); err != nil && (err != io.EOF || lines.Len() == 0) {
		return err
	}
	if end := bytes.IndexByte(f.unread, '\n'); end >= 0 { // complete the last line
		lines.Write(f.unread[:end+1])
		f.unread = f.unread[end+1:]
	}
	b := MakeBlock(lines.Bytes())
	if buffers.again, err = b.Lines(buffers.again); err != nil || !bytes.Equal(buffers.again, lines.Bytes()) {
		return errBlock
	}
	_, err = out.Write(b.data)
	return err
}
