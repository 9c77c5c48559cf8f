package main

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// A log of a three-node cluster that gets 100 calls a second.
const (
	linesPerDay = 24 * 3600 * 100 / 3
	// These many lines fill a file of the node's own log, and one of a copy.
	ownFileLines, copyFileLines = 34_000, 19_400
	// A copy receives smallBlockLines at a time. Those of a closed file are merged into blockLines.
	smallBlockLines, blockLines = 13, 256
	// recentLines is the number of records that exist in full: one segment of the index, and some more.
	recentLines = segmentLines + 1000
	// rareEvery is the distance between the rare key's records among those.
	rareEvery = 8192
	// firstExpiry is when a log that reaches its retention period loses its oldest file.
	firstExpiry = 8 * time.Minute
)

// An agedLog is a synthetic log with the files and record numbers of many days. Only its recent records
// exist. An older file has its first record, in a copy also its last two, and the oldest file a whole block.
type agedLog struct {
	dir       string
	isCopy    bool
	fileLines uint64
	old       uint64 // the number of lines before the recent ones
	from, to  time.Time

	records [][]byte // real ones, which are repeated
	rare    []byte
	prev    [sha256.Size]byte // of the last line that was made
}

// span makes the log reach from some days ago until now.
func (l *agedLog) span(days int) {
	l.old = uint64(days*linesPerDay-recentLines) / segmentLines * segmentLines
	l.to = time.Now()
	oneFile := time.Duration(l.fileLines) * (24 * time.Hour / linesPerDay)
	l.from = l.to.Add(-time.Duration(days)*24*time.Hour - oneFile + firstExpiry)
}

func (l *agedLog) timeOf(seq uint64) time.Time {
	share := float64(seq) / float64(l.old+recentLines)
	return l.from.Add(time.Duration(share * float64(l.to.Sub(l.from)))).UTC()
}

// lines returns the lines from first to before end, linked to the last one that was made.
func (l *agedLog) lines(first, end uint64) (out []byte) {
	for seq := first; seq < end; seq++ {
		record := l.records[seq%uint64(len(l.records))]
		if seq > l.old && seq%rareEvery == 0 {
			record = l.rare
		}
		start := len(out)
		out = appendRecord(out, record, l.timeOf(seq))
		out = fmt.Appendf(out, `,"kmsd":{"seq":%d,"prev":"%x"}}`, seq, l.prev)
		l.prev = sha256.Sum256(out[start:])
		out = append(out, '\n')
	}
	return out
}

// appendRecord appends a line with another time, and without its link.
func appendRecord(out, line []byte, at time.Time) []byte {
	const timeField = `"eventTime":"`
	before, rest, _ := bytes.Cut(line, []byte(timeField))
	out = append(append(out, before...), timeField...)
	out = at.AppendFormat(out, time.RFC3339)
	return append(out, rest[bytes.IndexByte(rest, '"'):bytes.LastIndex(rest, []byte(`,"kmsd":{`))]...)
}

func (l *agedLog) blocks(first, end, size uint64) (out []byte) {
	for ; first < end; first += size {
		out = append(out, store.MakeBlock(l.lines(first, min(first+size, end))).Bytes()...)
	}
	return out
}

// members returns lines as gzip members of about 1 MiB, each with its length in the header, as in package audit.
func (l *agedLog) members(first, end uint64) (out []byte) {
	const memberLines, lengthOffset = 512, 16
	for ; first < end; first += memberLines {
		var member bytes.Buffer
		compressor := gzip.NewWriter(&member)
		compressor.Extra = append([]byte("KM\x08\x00"), make([]byte, 8)...)
		_, _ = compressor.Write(l.lines(first, min(first+memberLines, end))) // a Buffer does not fail
		_ = compressor.Close()
		binary.LittleEndian.PutUint64(member.Bytes()[lengthOffset:], uint64(member.Len()))
		out = append(out, member.Bytes()...)
	}
	return out
}

func (l *agedLog) write(first uint64, suffix string, content []byte) error {
	name := fmt.Sprintf("audit-%020d-%s.jsonl%s", first, l.timeOf(first).Format("20060102T150405Z"), suffix)
	return os.WriteFile(filepath.Join(l.dir, name), content, 0o600)
}

// writeRecent writes the files of the recent records.
func (l *agedLog) writeRecent() error {
	end := l.old + recentLines + 1
	for first := l.old + 1; first < end; first += l.fileLines {
		next := min(first+l.fileLines, end)
		var err error
		switch {
		case !l.isCopy:
			err = l.write(first, "", l.lines(first, next))
		case next == end:
			err = l.write(first, ".zst", l.blocks(first, next, smallBlockLines))
		default:
			err = l.write(first, ".zst", l.blocks(first, next, blockLines))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeOld writes the file that starts with an old line.
func (l *agedLog) writeOld(first uint64, compressor *gzip.Writer) error {
	last := min(first+l.fileLines-1, l.old)
	headEnd := first + 1
	if first == 1 {
		headEnd = blockLines
	}
	if l.isCopy {
		return l.write(first, ".zst", append(l.blocks(first, headEnd, blockLines), l.blocks(last-1, last+1, 2)...))
	}
	var content bytes.Buffer
	compressor.Reset(&content)
	_, _ = compressor.Write(l.lines(first, headEnd)) // a Buffer does not fail
	_ = compressor.Close()
	return l.write(first, ".gz", content.Bytes())
}

// writeOldFiles writes the old files whose first lines are from first to last.
func (l *agedLog) writeOldFiles(first, last uint64) error {
	compressor, _ := gzip.NewWriterLevel(nil, gzip.NoCompression) // the level is valid
	for ; first <= last; first += l.fileLines {
		if err := l.writeOld(first, compressor); err != nil {
			return err
		}
	}
	return nil
}
