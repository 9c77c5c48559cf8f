package store

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"os"

	fastgzip "github.com/klauspost/compress/gzip"
)

// A compressed file is a series of gzip members, each of which starts at a line and holds about
// memberSize bytes of lines. Every tool reads them as one stream (RFC 1952, section 2.2). The extra
// field in a member's header gives the member's length, so that a reader can skip it.
const (
	memberSize   = 1 << 20
	maxMember    = 4 * memberSize // bounds a member and its lines
	memberField  = "KM\x08\x00"   // the field's name and the length of its value
	memberLength = 16             // offset of the value: 8 bytes, little-endian
	memberHead   = memberLength + 8
)

// A memberWriter compresses lines into gzip members.
type memberWriter struct {
	out        io.Writer
	lines      []byte // of the next member
	begun      bool
	compressor *gzip.Writer
	done       bytes.Buffer // the member
}

// Write implements io.Writer.
func (w *memberWriter) Write(p []byte) (int, error) {
	w.lines = append(w.lines, p...)
	if len(w.lines) < memberSize {
		return len(p), nil
	}
	end := bytes.LastIndexByte(w.lines, '\n') + 1
	if end == 0 {
		return len(p), nil
	}
	if err := w.flush(w.lines[:end]); err != nil {
		return 0, err
	}
	w.lines = append(w.lines[:0], w.lines[end:]...)
	return len(p), nil
}

// Close writes the remaining lines. It does not close the underlying writer.
func (w *memberWriter) Close() error {
	if len(w.lines) == 0 && w.begun {
		return nil
	}
	return w.flush(w.lines)
}

func (w *memberWriter) flush(lines []byte) error {
	w.begun = true
	w.done.Reset()
	if w.compressor == nil {
		w.compressor = gzip.NewWriter(&w.done)
	} else {
		w.compressor.Reset(&w.done)
	}
	w.compressor.Extra = append([]byte(memberField), make([]byte, 8)...)
	if _, err := w.compressor.Write(lines); err != nil {
		return err
	}
	if err := w.compressor.Close(); err != nil {
		return err
	}
	binary.LittleEndian.PutUint64(w.done.Bytes()[memberLength:], uint64(w.done.Len()))
	_, err := w.out.Write(w.done.Bytes())
	return err
}

// memberSizeAt returns the length that the header of a member gives, or 0.
func memberSizeAt(f *os.File, at int64) int64 {
	head := make([]byte, memberHead)
	if _, err := f.ReadAt(head, at); err != nil || string(head[12:memberLength]) != memberField {
		return 0
	}
	size := binary.LittleEndian.Uint64(head[memberLength:])
	if size < memberHead || size > maxMember {
		return 0
	}
	return int64(size)
}

// members returns the offsets of the gzip members in a compressed file. It stops at the first one
// without a length field.
func members(f *os.File) (starts []int64) {
	for at := int64(0); ; {
		size := memberSizeAt(f, at)
		if size == 0 {
			return starts
		}
		starts = append(starts, at)
		at += size
	}
}

// openIntact is like open, but damage in a compressed file costs only the member that it is in.
func (f logFile) openIntact(dir string) (io.ReadCloser, error) {
	in, err := f.openStored(dir)
	if err != nil {
		return nil, err
	}
	if f.compressed && !f.blocks && memberSizeAt(in, 0) > 0 {
		return &memberFile{file: in}, nil
	}
	return f.decompress(in)
}

// A memberFile returns the lines of a member only after verifying its checksum, because damaged
// data decompresses to plausible lines. After errBlock, reading continues with the next member.
type memberFile struct {
	file   *os.File
	offset int64           // of the next member
	text   fastgzip.Reader // twice as fast as the standard library's
	unread bytes.Buffer
}

// Read implements io.Reader.
func (f *memberFile) Read(p []byte) (int, error) {
	if f.unread.Len() == 0 {
		if err := f.load(); err != nil {
			return 0, err
		}
	}
	return f.unread.Read(p)
}

// Close implements io.Closer.
func (f *memberFile) Close() error { return f.file.Close() }

// load decompresses the next member.
func (f *memberFile) load() error {
	section := io.NewSectionReader(f.file, f.offset, maxMember)
	in := bufio.NewReader(section)
	err := f.text.Reset(in)
	if err == nil {
		f.text.Multistream(false)
		_, err = f.unread.ReadFrom(io.LimitReader(&f.text, maxMember))
	}
	if err == nil && f.unread.Len() < maxMember {
		read, _ := section.Seek(0, io.SeekCurrent) // cannot fail
		f.offset += read - int64(in.Buffered())    // no checksum covers the length field
		return nil
	}
	f.unread.Reset()
	if size := memberSizeAt(f.file, f.offset); size > 0 && (err == nil || isDamage(err)) {
		f.offset += size
		return errBlock
	}
	return err
}

// seek moves to the last member whose first line is at or before seq, and reports whether it has
// moved. If it meets damage, it stays at the start.
func (f *memberFile) seek(seq uint64) bool {
	starts := members(f.file)
	text := bufio.NewReaderSize(nil, maxLine)
	low, high := 0, len(starts) // invariant: member low starts at or before seq
	for high-low > 1 {
		middle := low + (high-low)/2
		if f.text.Reset(io.NewSectionReader(f.file, starts[middle], maxMember)) != nil {
			return false
		}
		text.Reset(&f.text)
		line, err := text.ReadSlice('\n')
		if err != nil {
			return false
		}
		if at, ok := lineSeq(line[:len(line)-1]); ok && at <= seq {
			low = middle
		} else {
			high = middle
		}
	}
	if low == 0 {
		return false
	}
	if f.offset = starts[low]; f.load() != nil {
		f.offset = 0
	}
	return f.offset > 0
}
