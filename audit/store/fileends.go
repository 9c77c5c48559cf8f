package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"iter"
	"os"
	"path/filepath"
	"slices"
)

// UnconfirmedEnds yields the line with which a closed file of a copy should end, according to the name of
// the next file, unless the file ends with an intact block whose header names that line. It reads only
// the files' last blocks, until ctx is done, and decompresses nothing. A Reader can tell whether such a line is missing.
func UnconfirmedEnds(ctx context.Context, dir string) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		files, _ := readFiles(dir) // a Reader reports the error
		var tail blockTail
		for i := 1; i < len(files) && ctx.Err() == nil; i++ {
			last := files[i].first - 1
			confirmed := files[i-1].blocks && tail.lastLine(filepath.Join(dir, files[i-1].name)) == last
			if !confirmed && !yield(last) {
				return
			}
		}
	}
}

// A blockTail is a buffer for the end of a file of blocks.
type blockTail []byte

// lastLine returns the last line of a file according to its last block, or 0 if that is not intact.
func (t *blockTail) lastLine(path string) uint64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0
	}
	for _, size := range []int64{64 << 10, 256 << 10, blockHeaderSize + maxBlock} {
		size = min(size, info.Size())
		*t = slices.Grow((*t)[:0], int(size))[:size]
		if _, err := f.ReadAt(*t, info.Size()-size); err != nil {
			return 0
		}
		if b := finalBlock(*t); b != nil {
			return b.header.Last
		}
	}
	return 0
}

// finalBlock returns the block that ends where data ends, or nil.
func finalBlock(data []byte) *Block {
	magic := binary.LittleEndian.AppendUint32(nil, blockMagic)
	for {
		at := bytes.Index(data, magic)
		if at < 0 {
			return nil
		}
		if b, err := ParseBlock(data[at:]); err == nil {
			return b
		}
		data = data[at+len(magic):]
	}
}
