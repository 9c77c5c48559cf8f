package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// SplitMirror moves the lines from first onward out of the copy in dir and into a separate copy in
// aside, which must be on the same volume. It is used when the original log has replaced those
// lines, so this copy may be the only one left. If aside exists, it gets the lines that it lacks. No
// Mirror may be open in either directory. After a crash it can be called again with the same
// arguments.
func SplitMirror(ctx context.Context, dir string, first uint64, aside string) error {
	files, err := listFiles(dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(files) == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	switch _, err = os.Stat(aside); {
	case err == nil:
		err = addMissing(ctx, dir, files, first, aside)
	case errors.Is(err, fs.ErrNotExist) && files[0].first >= first:
		return durable.Rename(dir, aside)
	case errors.Is(err, fs.ErrNotExist):
		err = copyFrom(ctx, dir, files, first, aside)
	}
	if err != nil {
		return fmt.Errorf("saving the records that an audit log has lost: %w", err)
	}
	for _, f := range slices.Backward(files) { // newest first, so that an interruption leaves no gap
		if f.first < first {
			if err := extract(dir, f, lineRange{f.first, first}, dir); err != nil {
				return err
			}
			return durable.Remove(filepath.Join(dir, f.plain()+gzipSuffix))
		}
		if err := removeLogFile(dir, f); err != nil {
			return err
		}
	}
	return nil
}

// copyFrom copies the lines from first onward to a new copy, which is renamed into place once it is
// complete. It ignores low disk space: these lines are few, and no other node may have them.
func copyFrom(ctx context.Context, dir string, files []logFile, first uint64, to string) error {
	making := filepath.Join(filepath.Dir(to), "."+filepath.Base(to))
	if err := os.RemoveAll(making); err != nil {
		return err
	}
	if err := prepareMirror(making); err != nil {
		return err
	}
	if err := extractAll(ctx, dir, lineRange{first, math.MaxUint64}.byFile(files), making); err != nil {
		return err
	}
	return durable.Rename(making, to)
}

// addMissing is like copyFrom for a copy that exists, and may have only some of the lines. It adds
// the files that are adjacent to that copy first, so that an interruption leaves no gap.
func addMissing(ctx context.Context, dir string, files []logFile, first uint64, to string) error {
	all, err := rangeOf(dir)
	if err != nil {
		return err
	}
	saved, err := rangeOf(to)
	if err != nil {
		return err
	}
	earlier := lineRange{first, min(saved.from, all.until)}.byFile(files)
	later := lineRange{max(first, saved.until), all.until}.byFile(files)
	slices.Reverse(earlier)
	return extractAll(ctx, dir, append(earlier, later...), to)
}

// A lineRange selects the lines whose sequence numbers are at least from and less than until.
type lineRange struct{ from, until uint64 }

// rangeOf returns the lines of a copy that is not open.
func rangeOf(dir string) (lineRange, error) {
	p, err := resumeMirror(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return lineRange{}, err
	}
	oldest, _, err := Extent(dir)
	return lineRange{oldest, p.chain.seq + 1}, err
}

// A fileRange selects lines of one file.
type fileRange struct {
	file  logFile
	lines lineRange
}

// byFile divides the range among the files that have lines in it.
func (r lineRange) byFile(files []logFile) (list []fileRange) {
	for i, f := range files {
		part := lineRange{max(r.from, f.first), r.until}
		if i+1 < len(files) {
			part.until = min(r.until, files[i+1].first)
		}
		if part.from < part.until {
			list = append(list, fileRange{f, part})
		}
	}
	return list
}

func extractAll(ctx context.Context, dir string, list []fileRange, toDir string) error {
	for _, r := range list {
		if err := errors.Join(extract(dir, r.file, r.lines, toDir), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// extract writes some lines of a file to a file in toDir that is named after the first of them.
// Blocks stay blocks; other lines are written uncompressed.
func extract(dir string, f logFile, r lineRange, toDir string) error {
	in, err := f.openIntact(dir)
	if err != nil {
		return err
	}
	defer in.Close()
	name := newLogFile(r.from, f.created).name
	if f.blocks {
		name += blocksSuffix
	}
	out, err := durable.Create(filepath.Join(toDir, name))
	if err != nil {
		return err
	}
	defer out.Abort()
	if blocks, ok := in.(*blockFile); ok {
		err = r.copyBlocks(out, blocks)
	} else {
		err = r.copyLines(out, in)
	}
	if err != nil {
		return err
	}
	return out.Commit()
}

func (r lineRange) copyLines(out io.Writer, in io.Reader) error {
	text := &lines{in: io.NopCloser(in), closed: true}
	for {
		line, err := text.next()
		if err != nil && err != io.EOF {
			return err
		}
		line, seq, ok := text.number(line)
		if err == io.EOF || ok && seq >= r.until {
			return nil
		}
		if !ok || seq >= r.from {
			if _, err := out.Write(append(bytes.Clone(line), '\n')); err != nil {
				return err
			}
		}
		text.take(line)
	}
}

// copyBlocks decompresses only the block in which the range starts or ends, so that blocks with
// false headers are preserved for Verify to report.
func (r lineRange) copyBlocks(out io.Writer, in *blockFile) error {
	for {
		b, err := in.next()
		switch {
		case errors.Is(err, errBlock): // its checksum is wrong
			continue
		case isDamage(err), err == nil && b.header.First >= r.until: // io.EOF, too
			return nil
		case err != nil:
			return err
		case b.header.Last < r.from:
			continue
		}
		if _, err := out.Write(r.partOf(b)); err != nil {
			return err
		}
	}
}

// partOf returns a block of those lines of b that are in the range. A block that cannot be split
// belongs to the range that contains its last line.
func (r lineRange) partOf(b *Block) []byte {
	if b.header.First >= r.from && b.header.Last < r.until {
		return b.data
	}
	lines, err := b.Lines(nil)
	switch {
	case err == nil:
		var part bytes.Buffer
		_ = r.copyLines(&part, bytes.NewReader(lines)) // both are in memory
		return MakeBlock(part.Bytes()).data
	case b.header.Last < r.until:
		return b.data
	}
	return nil
}

func removeLogFile(dir string, f logFile) error {
	for _, suffix := range []string{tornSuffix, blocksSuffix + tornSuffix, blocksSuffix, gzipSuffix, ""} {
		if err := durable.Remove(filepath.Join(dir, f.plain()+suffix)); err != nil {
			return err
		}
	}
	return nil
}
