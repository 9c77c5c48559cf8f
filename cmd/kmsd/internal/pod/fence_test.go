package pod

import (
	"os"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
)

func (n *namespace) setMarker(key, value string) {
	n.change(func() { n.objects["kmsd-cluster"].Data[key] = value })
}

func (n *namespace) failNextRequest() { n.change(func() { n.failAt = n.requests + 1 }) }

func (n *namespace) deleteMarker() { n.change(func() { delete(n.objects, "kmsd-cluster") }) }

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestPauseOutlastsAnAPIFailure(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	n.setMarker(keyPaused, "true")
	n.wantWaits(0, "paused")
	n.failNextRequest()
	n.wantWaits(0, "paused")

	n.setMarker(keyPaused, "false")
	n.wantStarts(0)
	n.failNextRequest()
	n.wantStarts(0)
}

func TestSupersededNodeStaysStopped(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	n.setMarker(keyGeneration, "another")
	n.wantWaits(0, "does not belong")
	n.failNextRequest()
	n.wantWaits(0, "does not belong")
	n.deleteMarker()
	n.wantWaits(0, "does not belong")
}

func TestLostClaimDoesNotTakeADeletedMarker(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	loser := n.pods[0]
	check(t, loser.create(t.Context()))
	n.replaceVolume(0)
	n.wantStarts(0)
	wantError(t, loser.prepare(t.Context()), "does not belong")
	n.deleteMarker()
	wantError(t, loser.prepare(t.Context()), "does not belong")
	if n.has("kmsd-cluster") {
		t.Error("the claim that lost has created the marker")
	}
}

func TestUncheckedNodeIsConfirmedLater(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	n.failNextRequest()
	n.wantStarts(0)
	check(t, n.pods[0].Confirm(t.Context()))

	n.setMarker(keyGeneration, "another")
	n.failNextRequest()
	n.wantStarts(0)
	wantError(t, n.pods[0].Confirm(t.Context()), "does not belong")
	n.failNextRequest()
	n.wantWaits(0, "does not belong")
}

// The nodes of a later generation have another CA, so cluster.Recover does not notice them.
func TestRecoverDoesNotReplaceALaterGeneration(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	n.setMarker(keyGeneration, "another")
	check(t, os.MkdirAll(n.pods[1].volume.data+"/raft/raft.db", 0o700))
	agree := func(*cluster.Survivor) error { return nil }
	n.unresolved = 1
	wantError(t, n.pods[0].Recover(t.Context(), false, false, 0, agree), "kmsd-1: its volume has a node")
}
