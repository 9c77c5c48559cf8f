package store_test

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
)

// sharedRecord is a call on keys of two other accounts.
func sharedRecord() *audit.Record {
	r := record(0)
	r.Copies = []audit.Copy{{EventID: "copy-1", Account: "222222222222"}, {EventID: "copy-2", Account: "333333333333"}}
	return r
}

// Append succeeds only when all lines are written. They share a write.
func TestCopiesAreDurable(t *testing.T) {
	t.Parallel()
	for lines := range 3 {
		disk := newDisk()
		cfg := store.Config{Dir: t.TempDir(), SyncInterval: time.Hour}
		cfg.SetOpen(disk.open)
		l := open(t, cfg)
		keep := 0
		for range lines {
			keep += len(sharedRecord().AppendJSON(nil)) // about a line
		}
		disk.fail(fault{call: "write", err: syscall.ENOSPC, keep: keep})
		if err := l.Append(t.Context(), sharedRecord()); !errors.Is(err, store.ErrUnhealthy) || !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("with room for %d lines: %v", lines, err)
		}
	}
}

// Copies are interleaved with other records, and none of the lines is written if one of them is too
// large.
func TestCopiesAmongOthers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := open(t, store.Config{Dir: dir})
	done := make(chan error, 2)
	go func() { done <- l.Append(t.Context(), record(0)) }()
	go func() { done <- l.Append(t.Context(), sharedRecord()) }()
	for range 2 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	r := sharedRecord()
	r.Copies[1].Account = strings.Repeat("3", 2<<20)
	if err := l.Append(t.Context(), r); !errors.Is(err, audit.ErrTooLarge) {
		t.Errorf("a copy that is too large: %v", err)
	}
	closeLog(t, l)
	verify(t, dir, 4)
}
