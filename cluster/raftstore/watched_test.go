package raftstore_test

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
)

func TestEveryWriteOfTheLogIsSynced(t *testing.T) {
	t.Parallel()
	o := raftstore.BoltOptions(t.TempDir())
	if o.NoSync || o.BoltOptions.NoSync || o.BoltOptions.NoGrowSync {
		t.Error("the log is written without sync")
	}
	if !o.BoltOptions.NoFreelistSync || o.BoltOptions.FreelistType != "hashmap" {
		t.Errorf("free list: %+v", o.BoltOptions)
	}
}

func TestTheLogIsMonotonic(t *testing.T) {
	t.Parallel()
	cache, err := raft.NewLogCache(1, &raftstore.WatchedLog{LogStore: raft.NewInmemStore()})
	if err != nil {
		t.Fatal(err)
	}
	if !cache.IsMonotonic() {
		t.Error("Raft takes the log for one with gaps")
	}
}
