package store

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
)

// maxBlockFile is the size at which a Mirror starts the next file of blocks. It bounds the cost of a
// seek, which reads the headers one by one.
const maxBlockFile = 8 << 20

// A blockFile reads a file of blocks, which may still be growing. As an io.Reader it returns their
// lines. After errBlock, reading continues with the next block.
type blockFile struct {
	file   *os.File
	offset int64  // of the next block
	data   []byte // the last block
	lines  []byte // its lines
	unread []byte // the rest of lines
}

// A tornBlockError reports that a file ends with an incomplete block of this many bytes.
type tornBlockError int64

func (e tornBlockError) Error() string {
	return fmt.Sprintf("the last block is incomplete (%d bytes)", int64(e))
}

func openBlockFile(dir string, f logFile) (*blockFile, error) {
	file, err := os.Open(filepath.Join(dir, f.name))
	if err != nil {
		return nil, err
	}
	return &blockFile{file: file}, nil
}

// next returns the next block, which is valid until the next call, or io.EOF.
func (f *blockFile) next() (*Block, error) {
	if err := f.load(blockHeaderSize); err != nil {
		return nil, err
	}
	h, err := parseBlockHeader(f.data)
	if err != nil && f.skipToHeader() {
		return nil, errBlock
	}
	if err != nil {
		return nil, err
	}
	if err := f.load(int(h.size())); err != nil {
		return nil, err
	}
	f.offset += h.size()
	return ParseBlock(f.data)
}

// skipToHeader moves from a damaged header to that of the next block, if there is one.
func (f *blockFile) skipToHeader() bool {
	in := bufio.NewReader(io.NewSectionReader(f.file, f.offset, maxBlockFile))
	for at := f.offset; ; at++ {
		data, err := in.Peek(blockHeaderSize)
		if err != nil {
			return false
		}
		if binary.LittleEndian.Uint32(data) == blockMagic {
			if _, err := parseBlockHeader(data); err == nil {
				f.offset = at
				return true
			}
		}
		_, _ = in.Discard(1) // cannot fail
	}
}

// load reads the first size bytes of the next block into data.
func (f *blockFile) load(size int) error {
	f.data = slices.Grow(f.data[:0], size)[:size]
	n, err := f.file.ReadAt(f.data, f.offset)
	if err == io.EOF && n > 0 {
		return tornBlockError(n)
	}
	return err
}

// Read implements io.Reader.
func (f *blockFile) Read(p []byte) (int, error) {
	if len(f.unread) == 0 {
		b, err := f.next()
		if err != nil {
			return 0, err
		}
		if f.lines, err = b.Lines(f.lines); err != nil {
			return 0, err
		}
		f.unread = f.lines
	}
	n := copy(p, f.unread)
	f.unread = f.unread[n:]
	return n, nil
}

// Close implements io.Closer.
func (f *blockFile) Close() error { return f.file.Close() }

// headers yields the offset and header of each block, up to the first that cannot be read.
func (f *blockFile) headers() iter.Seq2[int64, blockHeader] {
	return func(yield func(int64, blockHeader) bool) {
		in := bufio.NewReaderSize(nil, 8<<10) // holds several small blocks
		for at := int64(0); ; {
			if in.Buffered() == 0 {
				in.Reset(io.NewSectionReader(f.file, at, math.MaxInt32))
			}
			data, _ := in.Peek(blockHeaderSize) // an error is found again when the block is read
			h, err := parseBlockHeader(data)
			if err != nil || !yield(at, h) {
				return
			}
			at += h.size()
			_, _ = in.Discard(min(int(h.size()), in.Buffered())) // cannot fail
		}
	}
}

// seek moves to the last block that starts at or before the line seq.
func (f *blockFile) seek(seq uint64) {
	for at, h := range f.headers() {
		if h.First > seq {
			return
		}
		f.offset = at
	}
}

// resumeBlocks is findResumePoint for a newest file that consists of blocks. It checks their
// checksums and the links between their headers. Everything from the first bad block onward is moved
// to a separate file, and can be fetched again.
func resumeBlocks(dir string, f logFile, log *slog.Logger) (resumePoint, error) {
	in, err := openBlockFile(dir, f)
	if err != nil {
		return resumePoint{}, err
	}
	defer in.Close()
	p := resumePoint{chain: chainBefore(f), name: f.name}
	for {
		b, err := in.next()
		switch {
		case err == nil && b.header.follows(p.chain):
			p.chain, p.size = b.header.end(), in.offset
			continue
		case errors.Is(err, io.EOF):
			return p, nil
		case err == nil || isDamage(err):
			err = cut(dir, f, p.size, log)
		}
		if err != nil {
			return resumePoint{}, err
		}
		return p, nil
	}
}
