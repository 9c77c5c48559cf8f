package raftstore_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
)

var (
	goldenID   = []byte("0123456789abcdef")
	goldenLogs = []*raft.Log{
		{Index: 7, Term: 2, Type: raft.LogCommand, Data: []byte("sealed"), AppendedAt: time.Unix(1_800_000_000, 5)},
		{Index: 8, Term: 3, Type: raft.LogNoop},
		{Index: 9, Term: 3, Type: raft.LogConfiguration, Data: []byte("members"), Extensions: []byte("more"), AppendedAt: time.Unix(1, 0)},
	}
)

// journalOf returns a journal with one page for each part.
func journalOf(pages ...[]byte) []byte {
	file := make([]byte, raftstore.JournalSize)
	for i, page := range pages {
		copy(file[i*raftstore.PageSize:], page)
	}
	return file
}

// TestJournalGolden pins the format. The golden file has a line for each page, without its padding.
func TestJournalGolden(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/journal-1.hex")
	must(t, err)
	var pages [][]byte
	for line := range strings.Lines(string(text)) {
		page, err := hex.DecodeString(strings.Join(strings.Fields(line), ""))
		must(t, err)
		pages = append(pages, page)
	}
	golden := journalOf(pages...)
	written := slices.Concat(raftstore.EncodeHeader(goldenID),
		raftstore.EncodeFrame(nil, goldenID, goldenLogs[:1]), raftstore.EncodeFrame(nil, goldenID, goldenLogs[1:]))
	for i := 1; i < len(pages); i++ { // the golden file is from before the second checksum
		pages[i] = binary.BigEndian.AppendUint32(pages[i], crc32.ChecksumIEEE(pages[i][8:]))
	}
	if len(golden) != 266240 || !bytes.Equal(journalOf(written), journalOf(pages...)) {
		t.Error("the format has changed")
	}
	for moved := range len(goldenLogs) + 1 {
		got, _, err := raftstore.ParseJournal(golden, goldenID, uint64(6+moved))
		if err != nil || !slices.EqualFunc(got, goldenLogs[moved:], sameEntry) {
			t.Errorf("after %d moved entries: got %s, %v", moved, describe(got), err)
		}
	}
}

// FuzzParseJournal gives the parser arbitrary pages, followed by arbitrary entries with a valid checksum.
func FuzzParseJournal(f *testing.F) {
	frame := raftstore.EncodeFrame(nil, goldenID, goldenLogs)
	entries := frame[8 : 8+binary.BigEndian.Uint32(frame[4:])]
	f.Add(frame[:200], []byte{}, uint64(6))
	f.Add([]byte{0, 0, 0, 0, 255, 255, 255, 255}, entries, uint64(7))
	f.Add([]byte{}, entries[:40], uint64(6))
	f.Add([]byte{}, entries, uint64(2))
	f.Fuzz(func(t *testing.T, page, entries []byte, last uint64) {
		body := append(binary.BigEndian.AppendUint32(nil, uint32(len(entries))), entries...)
		frame := append(binary.BigEndian.AppendUint32(nil, raftstore.Checksum(goldenID, body)), body...)
		logs, _, err := raftstore.ParseJournal(journalOf(raftstore.EncodeHeader(goldenID), page, frame), goldenID, last)
		if err != nil && (!errors.Is(err, raftstore.ErrDamaged) || logs != nil) {
			t.Fatalf("got %s, %v", describe(logs), err)
		}
		for i, l := range logs {
			if l.Index != last+1+uint64(i) {
				t.Fatalf("%s does not follow %d", describe(logs), last)
			}
		}
	})
}
