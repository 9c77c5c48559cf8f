package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

// A Block is a run of consecutive lines, compressed once by the node that wrote them, which other
// nodes store as it arrives. It consists of two Zstandard frames (RFC 8878): a skippable frame with
// a blockHeader, and a frame with the lines. Any Zstandard decoder can read a file of blocks.
type Block struct {
	header blockHeader
	data   []byte // both frames
}

// A blockHeader lets a Mirror link a block to the previous one, and a reader skip it, without
// decompressing it. It is stored in little-endian byte order.
type blockHeader struct {
	Magic, Length uint32            // of the skippable frame
	First, Last   uint64            // sequence numbers
	Prev, Hash    [sha256.Size]byte // of the line before the first, and of the last line
	Time          int64             // of the first record, in Unix seconds; 0 if unknown
	LinesSize     uint32            // before compression
	FrameSize     uint32
	FrameSum      uint32 // CRC-32C
	HeaderSum     uint32 // CRC-32C of the preceding fields
}

const (
	blockMagic      = 0x184d2a5b
	blockHeaderSize = 112
	// maxBlock bounds the lines of a block, and its compressed frame, in bytes.
	maxBlock = 2 << 20
	// minLine is the size of a line that consists only of its link.
	minLine = maxLink - 19
	// maxBlockTime is the end of the year 9999, the last time that a file name can hold.
	maxBlockTime = 253402300799
)

var (
	errBlockHeader = errors.New("the header of a block is damaged")
	errBlock       = errors.New("a block does not contain the records that its header describes")

	castagnoli   = crc32.MakeTable(crc32.Castagnoli)
	blockEncoder = newBlockEncoder()
	// The options are valid. The decoder writes no more than the capacity of its destination.
	blockDecoder, _ = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxBlock), zstd.WithDecodeAllCapLimit(true))
)

func newBlockEncoder() *zstd.Encoder {
	// The options are valid. Text without repetitions must shrink too, or the longest line would not
	// fit into a message between members.
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(512<<10), zstd.WithEncoderCRC(false), zstd.WithAllLitEntropyCompression(true))
	if testing.Testing() { // a command would pay half a megabyte at each start
		e.EncodeAll([]byte{0}, nil) // creates the encoder's channel, which must not belong to a synctest bubble
	}
	return e
}

// MakeBlock compresses consecutive lines of a log, each with its newline: at least one, and at most
// 2 MiB in total.
func MakeBlock(lines []byte) *Block {
	h := describeLines(lines)
	data := blockEncoder.EncodeAll(lines, make([]byte, blockHeaderSize, blockHeaderSize+len(lines)/8))
	return sealBlock(h, data)
}

// describeLines returns the header fields that depend on the lines.
func describeLines(lines []byte) blockHeader {
	text := bytes.TrimSuffix(lines, []byte("\n"))
	first, _, _ := bytes.Cut(text, []byte("\n"))
	last, _ := MarkOf(text[bytes.LastIndexByte(text, '\n')+1:])
	h := blockHeader{Last: last.Seq, Hash: last.Hash, Time: eventTime(first), LinesSize: uint32(len(lines))}
	h.First, _ = lineSeq(first)     // without a link, First is 0 and ParseBlock refuses the block
	_, h.Prev, _ = parseLink(first) // the receiver detects a damaged hash
	return h
}

// sealBlock completes the header and writes it to the start of data, in front of the frame.
func sealBlock(h blockHeader, data []byte) *Block {
	frame := data[blockHeaderSize:]
	h.Magic, h.Length = blockMagic, blockHeaderSize-8
	h.FrameSize, h.FrameSum = uint32(len(frame)), crc32.Checksum(frame, castagnoli)
	_, _ = binary.Encode(data, binary.LittleEndian, &h) // data is long enough
	h.HeaderSum = crc32.Checksum(data[:blockHeaderSize-4], castagnoli)
	binary.LittleEndian.PutUint32(data[blockHeaderSize-4:], h.HeaderSum)
	return &Block{h, data}
}

// eventTime returns the time of the first record in lines, in Unix seconds, or 0.
func eventTime(lines []byte) int64 {
	_, text, _ := bytes.Cut(lines, []byte(`"eventTime":"`))
	at, err := time.Parse(time.RFC3339, string(text[:min(len(text), len("2006-01-02T15:04:05Z"))]))
	if err != nil {
		return 0
	}
	return max(0, at.Unix())
}

// ParseBlock checks a block's header and checksums without decompressing it. It retains data.
func ParseBlock(data []byte) (*Block, error) {
	h, err := parseBlockHeader(data)
	if err != nil {
		return nil, err
	}
	if frame := data[blockHeaderSize:]; len(frame) != int(h.FrameSize) || crc32.Checksum(frame, castagnoli) != h.FrameSum {
		return nil, errBlock
	}
	return &Block{h, data}, nil
}

func parseBlockHeader(b []byte) (h blockHeader, err error) {
	le := binary.LittleEndian // binary.Decode would take most of the time of a seek
	if len(b) < blockHeaderSize {
		return h, errBlockHeader
	}
	h = blockHeader{
		Magic: le.Uint32(b), Length: le.Uint32(b[4:]), First: le.Uint64(b[8:]), Last: le.Uint64(b[16:]),
		Prev: [sha256.Size]byte(b[24:]), Hash: [sha256.Size]byte(b[56:]), Time: int64(le.Uint64(b[88:])),
		LinesSize: le.Uint32(b[96:]), FrameSize: le.Uint32(b[100:]), FrameSum: le.Uint32(b[104:]), HeaderSum: le.Uint32(b[108:]),
	}
	if h.HeaderSum != crc32.Checksum(b[:blockHeaderSize-4], castagnoli) || !h.valid() {
		return blockHeader{}, errBlockHeader
	}
	return h, nil
}

// valid reports whether some lines could have this header.
func (h *blockHeader) valid() bool {
	return h.Magic == blockMagic && h.Length == blockHeaderSize-8 &&
		h.LinesSize <= maxBlock && h.FrameSize <= maxBlock &&
		h.First > 0 && h.First <= h.Last && h.Last-h.First < uint64(int(h.LinesSize)/minLine) &&
		h.Time >= 0 && h.Time <= maxBlockTime
}

// size returns the size of the whole block, in bytes.
func (h *blockHeader) size() int64 { return blockHeaderSize + int64(h.FrameSize) }

// follows reports whether the block continues a chain.
func (h *blockHeader) follows(c chain) bool {
	return h.First == c.seq+1 && (c.hashUnknown || h.Prev == c.hash)
}

// end returns the state of the chain after the block.
func (h *blockHeader) end() chain { return chain{seq: h.Last, hash: h.Hash} }

// Bytes returns the block as it is sent and stored.
func (b *Block) Bytes() []byte { return b.data }

// Range returns the sequence numbers of the first and last lines, according to the header.
func (b *Block) Range() (first, last uint64) { return b.header.First, b.header.Last }

// Time returns the time of the first record, to the second, according to the header.
func (b *Block) Time() time.Time { return time.Unix(b.header.Time, 0) }

// LinesSize returns the size of the lines in bytes, according to the header.
func (b *Block) LinesSize() int { return int(b.header.LinesSize) }

// Lines decompresses the block, reusing buf if it is large enough. It checks that the lines are
// numbered consecutively and match the header, but does not verify the hash chain between them.
func (b *Block) Lines(buf []byte) ([]byte, error) {
	room := b.LinesSize() + 64 // bounds the decoder's work; it is faster with a few spare bytes
	if cap(buf) < room {
		buf = make([]byte, 0, room+room/8)
	}
	lines, err := blockDecoder.DecodeAll(b.data[blockHeaderSize:], buf[:0:room])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBlock, err)
	}
	want := b.header
	want.Magic, want.Length, want.FrameSize, want.FrameSum, want.HeaderSum = 0, 0, 0, 0, 0
	if describeLines(lines) != want || !consecutive(lines, want.First) {
		return nil, errBlock
	}
	return append(buf[:0], lines...), nil // the same bytes, with all of buf's capacity
}

// consecutive reports whether lines consists of complete lines that are numbered from seq onward.
func consecutive(lines []byte, seq uint64) bool {
	for line := range bytes.Lines(lines) {
		text, complete := bytes.CutSuffix(line, []byte("\n"))
		if got, ok := lineSeq(text); !complete || !ok || got != seq || len(line) > maxLine {
			return false
		}
		seq++
	}
	return bytes.IndexByte(lines, 0) < 0
}
