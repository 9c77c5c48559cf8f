package raftstore_test

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
)

func TestEveryWriteOfTheLogIsSynced(t *testing.T) {
	t.Parallel()
	o := raftstore.BoltOptions()
	if o.NoSync || o.NoGrowSync {
		t.Error("the log is written without sync")
	}
	if !o.NoFreelistSync || o.FreelistType != "hashmap" {
		t.Errorf("free list: %+v", o)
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
