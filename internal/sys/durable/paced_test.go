package durable_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

func TestPacedSyncsAtFixedOffsets(t *testing.T) {
	t.Parallel()
	data := bytes.Repeat([]byte("0123456"), durable.SyncBytes/2)
	for _, size := range []int{1000, durable.SyncBytes, len(data)} {
		var file bytes.Buffer
		var synced []int
		w := durable.Paced{To: &file, Sync: func() error {
			synced = append(synced, file.Len())
			return nil
		}}
		for part := range slices.Chunk(data, size) {
			if n, err := w.Write(part); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		want := []int{durable.SyncBytes, 2 * durable.SyncBytes, 3 * durable.SyncBytes}
		if !slices.Equal(synced, want) || !bytes.Equal(file.Bytes(), data) {
			t.Errorf("writes of %d bytes: %d bytes were synced at %v, want the %d bytes at %v", size, file.Len(), synced, len(data), want)
		}
	}
}

// Linux reports a failed sync only once, so the final one would hide it.
func TestPacedReturnsAFailedSync(t *testing.T) {
	t.Parallel()
	failure := errors.New("the pool is full")
	w := durable.Paced{To: new(bytes.Buffer), Sync: func() error { return failure }}
	if n, err := w.Write(make([]byte, durable.SyncBytes+1)); n != durable.SyncBytes || !errors.Is(err, failure) {
		t.Errorf("wrote %d bytes: %v", n, err)
	}
}
