package raftstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// The journal is a header page followed by frames. A frame holds the entries of one append, and is
// padded with zeros to whole pages, so a torn write cannot damage an earlier frame. Numbers are
// big-endian.
//
//	header: journalMagic ‖ ID 16
//	frame:  checksum 4 ‖ length of the entries 4 ‖ entries ‖ second checksum 4
//	entry:  index 8 ‖ term 8 ‖ seconds 8 ‖ nanoseconds 4 ‖ type 1 ‖ length 4 ‖ data ‖ length 4 ‖ extensions
//
// The checksum is the CRC-32C of the ID, the length and the entries. The ID is random, so an entry's
// data cannot pass for a frame. The second checksum is the IEEE CRC-32 of the entries. It only confirms
// a repair, and stored data may lack it.
const (
	journalMagic = "kmsd raft journal 1\n"
	idSize       = 16
	pageSize     = 4096
	// journalSize is small because an append that finds the journal full waits for its entries to move.
	journalSize = (1 + 64) * pageSize
	frameHead   = 4 + 4
	frameTail   = 4
	entryHead   = 8 + 8 + 8 + 4 + 1
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	bigEndian  = binary.BigEndian
	zeroPage   [pageSize]byte
)

func checksum(id, data []byte) uint32 {
	return crc32.Update(crc32.Checksum(id, castagnoli), castagnoli, data)
}

// padded rounds a size up to whole pages.
func padded(size int) int { return (size + pageSize - 1) / pageSize * pageSize }

func pad(b []byte) []byte { return append(b, zeroPage[:padded(len(b))-len(b)]...) }

func encodeHeader(id []byte) []byte { return pad(append([]byte(journalMagic), id...)) }

// frameSize returns the size of the frame for logs, with its padding.
func frameSize(logs []*raft.Log) int {
	size := frameHead + frameTail
	for _, l := range logs {
		size += entryHead + 4 + len(l.Data) + 4 + len(l.Extensions)
	}
	return padded(size)
}

// encodeFrame returns the frame for logs. It reuses the memory of buf.
func encodeFrame(buf, id []byte, logs []*raft.Log) []byte {
	b := append(buf[:0], zeroPage[:frameHead]...)
	for _, l := range logs {
		b = appendEntry(b, l)
	}
	bigEndian.PutUint32(b[4:], uint32(len(b)-frameHead))
	bigEndian.PutUint32(b, checksum(id, b[4:]))
	return pad(bigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[frameHead:])))
}

func appendEntry(b []byte, l *raft.Log) []byte {
	b = bigEndian.AppendUint64(b, l.Index)
	b = bigEndian.AppendUint64(b, l.Term)
	b = bigEndian.AppendUint64(b, uint64(l.AppendedAt.Unix()))
	b = bigEndian.AppendUint32(b, uint32(l.AppendedAt.Nanosecond()))
	b = append(b, byte(l.Type))
	return appendField(appendField(b, l.Data), l.Extensions)
}

func appendField(b, field []byte) []byte {
	return append(bigEndian.AppendUint32(b, uint32(len(field))), field...)
}

// parseJournal returns the entries that follow last, the last index in raft.db. Entries up to last
// have been moved already. A frame that is beyond repair is skipped, because it may be partly
// overwritten or the torn last append. If it was neither, the next frame leaves a gap, which is
// reported as ErrDamaged. dropped is the first index of an unreadable last append, or 0.
func parseJournal(file, id []byte, last uint64) (logs []*raft.Log, dropped uint64, err error) {
	if len(file) != journalSize || !bytes.HasPrefix(file, encodeHeader(id)) {
		return nil, 0, fmt.Errorf("%w: its size or header is wrong, or it belongs to another %s", ErrDamaged, fileName)
	}
	for at := pageSize; at < len(file); {
		entries := frameEntries(file[at:], id)
		if entries == nil {
			entries = repairFrame(file[at:], id)
		}
		if entries == nil && beginsWith(file[at:], id, last+1) {
			dropped = last + 1
		}
		at += padded(frameHead + len(entries))
		for len(entries) > 0 {
			var l *raft.Log
			switch l, entries = cutEntry(entries); {
			case l == nil:
				return nil, 0, fmt.Errorf("%w: an entry is malformed", ErrDamaged)
			case l.Index <= last:
			case l.Index == last+1:
				logs = append(logs, l)
				last++
			default:
				return nil, 0, fmt.Errorf("%w: entries %d to %d are missing", ErrDamaged, last+1, l.Index-1)
			}
		}
	}
	if dropped <= last { // a later frame has the entry
		dropped = 0
	}
	return logs, dropped, nil
}

// beginsWith reports whether the unreadable frame at the start of pages began with the given index. If
// the index itself is damaged, the frame is intact once it is put back.
func beginsWith(pages, id []byte, index uint64) bool {
	if bigEndian.Uint64(pages[frameHead:]) == index {
		return true
	}
	entries, _, ok := cutField(pages[4:])
	if !ok || len(entries) < entryHead {
		return false
	}
	frame := bytes.Clone(pages[:frameHead+len(entries)])
	bigEndian.PutUint64(frame[frameHead:], index)
	return frameEntries(frame, id) != nil
}

// frameEntries returns the encoded entries of the frame at the start of pages, or nil if there is no
// intact frame.
func frameEntries(pages, id []byte) []byte {
	entries, _, ok := cutField(pages[4:])
	if !ok || bigEndian.Uint32(pages) != checksum(id, pages[4:frameHead+len(entries)]) {
		return nil
	}
	return entries
}

// cutEntry decodes the entry at the start of b. It returns nil if b is too short.
func cutEntry(b []byte) (l *raft.Log, rest []byte) {
	if len(b) < entryHead {
		return nil, nil
	}
	data, rest, hasData := cutField(b[entryHead:])
	extensions, rest, hasExtensions := cutField(rest)
	if !hasData || !hasExtensions {
		return nil, nil
	}
	return &raft.Log{
		Index: bigEndian.Uint64(b), Term: bigEndian.Uint64(b[8:]), Type: raft.LogType(b[28]), Data: data, Extensions: extensions,
		AppendedAt: time.Unix(int64(bigEndian.Uint64(b[16:])), int64(bigEndian.Uint32(b[24:]))).UTC(),
	}, rest
}

// cutField returns the bytes that follow their length at the start of b. An empty field is nil.
func cutField(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	size, b := int(bigEndian.Uint32(b)), b[4:]
	if size == 0 || size > len(b) {
		return nil, b, size == 0
	}
	return b[:size], b[size:], true
}
