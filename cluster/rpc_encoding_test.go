package cluster_test

import (
	"context"
	"encoding/hex"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/lease"
)

func leadUntilDone(led chan<- uint64, ended chan<- struct{}) func(context.Context, uint64) {
	return func(ctx context.Context, opened uint64) {
		led <- opened
		<-ctx.Done()
		close(ended)
	}
}

func TestHeartbeatsRoundTrip(t *testing.T) {
	t.Parallel()
	for _, b := range []lease.Beat{
		{
			Term: 1, Round: 2, Index: 3, Stable: 4, Wall: -5, Wait: true,
			Grant: lease.Grant{Asked: lease.Reading{Boot: 6, Wall: -7}, Inc: 8, Length: 9, Index: 10},
		},
		{Term: 1, Revoke: true},
		{Term: 1, From: "leader"},
		{Term: 1, Commit: true},
	} {
		if got, err := cluster.DecodeBeat(cluster.EncodeBeat(b), "leader"); err != nil || got != b {
			t.Errorf("DecodeBeat = %+v, %v; want %+v", got, err, b)
		}
	}
	r := lease.Reply{
		Term: 1, Inc: 2, Now: lease.Reading{Boot: 3, Wall: -4}, Applied: 5, Acked: 6, Version: 7, DiskFree: 8, Authority: 9, StoredPeersIndex: 10,
	}
	withPrior := r
	withPrior.Prior, withPrior.AckedOthers = 11, 12
	for size, r := range map[int]lease.Reply{74: r, 90: withPrior} { // cluster version 7 accepts only 74 bytes
		encoded := cluster.EncodeReply(r)
		if got, err := cluster.DecodeReply(encoded); err != nil || got != r || len(encoded) != size {
			t.Errorf("DecodeReply of %d bytes = %+v, %v; want %d bytes, %+v", len(encoded), got, err, size, r)
		}
	}
	for _, n := range []int{0, 31, 33, 49, 51} {
		if _, err := cluster.DecodeBeat(make([]byte, n), "leader"); err == nil {
			t.Errorf("a Beat of %d bytes was read", n)
		}
		if _, err := cluster.DecodeReply(make([]byte, n)); err == nil {
			t.Errorf("a reply of %d bytes was read", n)
		}
	}
}

// The encoding must never change, because members of different releases exchange it.
func TestHeartbeatGolden(t *testing.T) {
	t.Parallel()
	b := lease.Beat{
		Term: 1, Round: 2, Index: 3, Stable: 4, Wall: 5, Wait: true, From: "leader",
		Grant: lease.Grant{Asked: lease.Reading{Boot: 6, Wall: 7}, Inc: 8, Length: 9, Index: 10},
	}
	const words = "0000000000000001" + "0000000000000002" + "0000000000000003" + "0000000000000004" + "0000000000000005" +
		"0000000000000006" + "0000000000000007" + "0000000000000008" + "0000000000000009" + "000000000000000a"
	for commit, want := range map[bool]string{false: words + "05", true: words + "0d"} {
		b.Commit = commit
		if got := hex.EncodeToString(cluster.EncodeBeat(b)); got != want {
			t.Errorf("with Commit %v: %s, want %s", commit, got, want)
		}
	}
}

func TestRaftSettings(t *testing.T) {
	t.Parallel()
	c := cluster.RaftConfig("id")
	got := map[string]any{
		"protocol": c.ProtocolVersion, "heartbeat": c.HeartbeatTimeout, "election": c.ElectionTimeout, "lease": c.LeaderLeaseTimeout,
		"commit": c.CommitTimeout, "batch": c.MaxAppendEntries, "batchCh": c.BatchApplyCh, "noPreVote": c.PreVoteDisabled,
		"snapInterval": c.SnapshotInterval, "snapThreshold": c.SnapshotThreshold, "trailing": c.TrailingLogs,
		"shutdownOnRemove": c.ShutdownOnRemove, "noLegacy": c.NoLegacyTelemetry,
	}
	want := map[string]any{
		"protocol": raft.ProtocolVersion(3), "heartbeat": 500 * time.Millisecond, "election": 500 * time.Millisecond, "lease": 500 * time.Millisecond,
		"commit": 50 * time.Millisecond, "batch": 256, "batchCh": true, "noPreVote": false,
		"snapInterval": time.Minute, "snapThreshold": uint64(8192), "trailing": uint64(16384),
		"shutdownOnRemove": true, "noLegacy": true,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("settings (-want +got):\n%s", diff)
	}
}
