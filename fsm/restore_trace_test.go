package fsm_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestRestoresAreTraced(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	d := withToken(t)
	d.ok(fsm.VersionBump{Version: fsm.VersionHistory})
	d.ok(fsm.LeaderOpen{Term: 1, NodeID: "node", Mark: 1})
	d.ok(restoredKey(1))
	d.ok(fsm.VersionBump{Version: fsm.VersionCheckedBackups})
	d.ok(fsm.LeaderOpen{Term: 1, NodeID: "node", Mark: 2})
	const limit = 8192
	for i := range limit + 2 {
		d.ok(restoredKey(2 + i))
	}
	marks := d.View().Marks()
	if marks[0].Restores != nil {
		t.Error("a mark of the earlier version has a trace")
	}
	trace := marks[1].Restores
	wantEqual(t, "hashes", len(trace.Hashes), limit)
	wantEqual(t, "the first hash", trace.Hashes[0], fsm.RestoreHash(keyID(2), ""))
	wantEqual(t, "the overflow", trace.Overflow, d.Index()-1)
}
