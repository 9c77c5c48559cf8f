package raftstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// residentBytes returns how much of the file's mapping is resident (proc(5): smaps).
func residentBytes(t *testing.T, db *DB) int {
	t.Helper()
	text, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), strings.TrimPrefix(fmt.Sprintf("%p-", db.bolt.mapping()), "0x"))
	_, rest, _ = strings.Cut(rest, "Rss:")
	var kib int
	if _, err := fmt.Sscan(rest, &kib); err != nil || db.bolt.mapping() == nil {
		t.Fatalf("the mapping was not found: %v", err)
	}
	return kib << 10
}

func TestTheLogDoesNotStayResident(t *testing.T) {
	t.Parallel()
	const size = 32 << 20
	dir, data := t.TempDir(), bytes.Repeat([]byte("data"), 2000)
	logs := make([]*raft.Log, size/len(data))
	for i := range logs {
		logs[i] = &raft.Log{Index: uint64(i + 1), Term: 1, Data: data}
	}
	db, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.StoreLogs(logs), db.Close()); err != nil {
		t.Fatal(err)
	}
	if db, err = Open(dir); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if got := residentBytes(t, db); got > size/2 {
		t.Errorf("%d bytes are resident after Open", got)
	}
	for _, want := range logs {
		var got raft.Log
		if err := db.GetLog(want.Index, &got); err != nil || !bytes.Equal(got.Data, data) {
			t.Fatalf("entry %d differs: %v", want.Index, err)
		}
	}
	if got := residentBytes(t, db); got > size/2 {
		t.Errorf("%d bytes are resident after all entries were read", got)
	}
}
