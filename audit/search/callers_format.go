package search

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/zstd"
)

// A table follows the pages of its segment's file, and stored data may lack it. It begins with a
// directory: tableMagic, the lineGap, the end of each frame, and a checksum. Each frame has the rows
// of the resources that hash to it, compressed with Zstandard and followed by a checksum. A frame
// without rows is empty.
const (
	// tableMagic must change whenever the content of a row does. Other tables are rebuilt from the log.
	tableMagic     = "kmsdcal1"
	tableFrames    = 256
	tableOffset    = int64(headBytes + segmentPages*pageBytes)
	directoryBytes = len(tableMagic) + 16 + 4*tableFrames + 8
	// maxFrameBytes bounds a frame before and after decompression. A larger one counts as damaged.
	maxFrameBytes = 64 << 20
)

func frameOf(resource string) int {
	return int(crc32.Checksum([]byte(resource), castagnoli) % tableFrames)
}

// write writes the table of a segment.
func (t *table) write(out io.Writer, number uint64) error {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(128<<10), zstd.WithEncoderCRC(false))
	if err != nil {
		return err
	}
	head := binary.LittleEndian.AppendUint64([]byte(tableMagic), t.skipped.after)
	head = binary.LittleEndian.AppendUint64(head, t.skipped.next)
	var frames, plain, compressed []byte
	for i, rows := range t.byFrame() {
		plain = plain[:0]
		for _, r := range rows {
			plain = t.appendRow(plain, r)
		}
		if len(rows) > 0 {
			compressed = appendSum(encoder.EncodeAll(plain, compressed[:0]), uint64(i))
			frames = append(frames, compressed...)
		}
		head = binary.LittleEndian.AppendUint32(head, uint32(len(frames)))
	}
	_, err = out.Write(append(appendSum(head, number), frames...))
	return err
}

func (t *table) byFrame() (frames [tableFrames][]*row) {
	for i := range t.rows {
		frame := frameOf(t.resourceOf(&t.rows[i]))
		frames[frame] = append(frames[frame], &t.rows[i])
	}
	return frames
}

// A directory is the head of a stored table.
type directory struct {
	skipped lineGap
	starts  [tableFrames + 1]uint32 // of the frames, from the directory's end
}

func readDirectory(in io.ReaderAt, number uint64) (d directory, err error) {
	b, err := readPart(in, tableOffset, directoryBytes, number)
	if err != nil {
		return d, err
	}
	b, ok := bytes.CutPrefix(b, []byte(tableMagic))
	if !ok {
		return d, errDamaged
	}
	d.skipped = lineGap{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
	for i := range tableFrames {
		d.starts[i+1] = binary.LittleEndian.Uint32(b[16+4*i:])
	}
	return d, nil
}

// readFrame returns the compressed frame that has a resource's rows.
func readFrame(in io.ReaderAt, number uint64, resource string) ([]byte, error) {
	d, err := readDirectory(in, number)
	if err != nil {
		return nil, err
	}
	i := frameOf(resource)
	size := int(d.starts[i+1]) - int(d.starts[i])
	if size == 0 {
		return nil, nil
	}
	if size < 8 || size > maxFrameBytes {
		return nil, errDamaged
	}
	return readPart(in, tableOffset+int64(directoryBytes)+int64(d.starts[i]), size, uint64(i))
}

func (t *table) appendRow(b []byte, r *row) []byte {
	b = appendFields(b, t.resourceOf(r), t.texts[r.group], t.texts[r.name])
	for _, n := range [...]uint64{uint64(r.detail), r.calls, uint64(r.lastTime), r.lastSeq, r.blocks} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// A parsedRow points into the bytes that it was parsed from.
type parsedRow struct {
	group, name []byte
	detail      Detail
	callCount
}

// parseRows appends those of the encoded rows that belong to a resource.
func parseRows(rows []parsedRow, encoded []byte, resource string) ([]parsedRow, error) {
	in := fieldReader{rest: encoded}
	for len(in.rest) > 0 {
		belongs := string(in.field()) == resource
		r := parsedRow{group: in.field(), name: in.field(), detail: Detail(in.number()),
			calls: in.number(), lastTime: int64(in.number()), lastSeq: in.number(), blocks: in.number()}
		if in.failed {
			return nil, errDamaged
		}
		if belongs {
			rows = append(rows, r)
		}
	}
	return rows, nil
}

// appendFields appends texts, each after its length.
func appendFields[Text string | []byte](b []byte, fields ...Text) []byte {
	for _, field := range fields {
		b = binary.AppendUvarint(b, uint64(len(field)))
		b = append(b, field...)
	}
	return b
}

// A fieldReader reads varints and the texts of appendFields.
type fieldReader struct {
	rest   []byte
	failed bool
}

func (r *fieldReader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.failed = true
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *fieldReader) field() []byte {
	size := r.number()
	if size > uint64(len(r.rest)) {
		r.failed = true
		return nil
	}
	field := r.rest[:size]
	r.rest = r.rest[size:]
	return field
}
