package server

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/server/doctor"
)

// However often callers probe, a test runs once at a time, with a pause between runs.
func TestProbesShareTests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var shared sharedTest
		var runs atomic.Int32
		disk := make(chan struct{})
		probe := func() doctor.Result {
			ctx, cancel := context.WithTimeout(t.Context(), probeWait)
			defer cancel()
			return shared.start(ctx, func(context.Context) []doctor.Result {
				runs.Add(1)
				<-disk
				return []doctor.Result{doctor.DiskSync.OK("done")}
			}).wait(ctx, doctor.DiskSync)[0]
		}
		for range 3 {
			if got := probe(); got.Level != doctor.Failed || runs.Load() != 1 {
				t.Errorf("while the disk hangs: got %+v after %d runs", got, runs.Load())
			}
		}
		close(disk)
		for range 100 {
			if got := probe(); got.Level != doctor.OK {
				t.Errorf("got %+v", got)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if runs.Load() != 2 {
			t.Errorf("got %d runs in ten seconds, want 2", runs.Load())
		}
	})
}

func TestPortResults(t *testing.T) {
	t.Parallel()
	blocked := errors.New("blocked")
	got := portResults([]cluster.Link{
		{Name: "kms1", Address: "kms1:9500", UDPTested: true},
		{Name: "kms2", Address: "kms2:9500", UDPTested: true, TCP: blocked, UDP: blocked},
	}, new(cluster.Status))
	if len(got) != 2 || got[0].Text != "neither TCP nor UDP works to kms2 (kms2:9500)" || !strings.HasSuffix(got[0].Fix, "port 9500") ||
		got[1] != doctor.Ports.OK("TCP and UDP work to kms1") {
		t.Errorf("got %+v", got)
	}
}

func TestMemberThatAnswersUDPIsNotToldToStart(t *testing.T) {
	t.Parallel()
	for answers, want := range map[bool]string{true: doctor.KindBlocked, false: doctor.KindUnreachable} {
		got := portResults([]cluster.Link{{Address: "kms2:9500", TCP: errors.New("blocked"), UDPTested: answers}}, new(cluster.Status))[0]
		if got.Kind != want || strings.Contains(got.Fix, doctor.FixStart) == answers || !strings.HasSuffix(got.Fix, "port 9500 proto tcp") {
			t.Errorf("got %+v, want the kind %s", got, want)
		}
	}
}

func TestPortResultsOfRefusedHandshakes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ cluster, node, leader, kind, fix string }{
		{"other", "x", "a", doctor.KindReplaced, "kmsd remove-peer b"},
		{"own", "c", "a", doctor.KindReplaced, "kmsd remove-peer b"},
		{"own", "a", "", doctor.KindReplaced, "kmsd remove-peer b"},
		{"own", "recovered", "a", doctor.KindRefused, "kmsd doctor"},
		{"own", "b", "a", doctor.KindRefused, "kmsd doctor"},
		{"own", "b", "", doctor.KindRefused, "kmsd doctor"},
	} {
		link := cluster.Link{NodeID: "b", TCP: trust.ErrRefused, Found: trust.Identity{ClusterID: c.cluster, NodeID: c.node}}
		got := portResults([]cluster.Link{link, {NodeID: "c"}}, &cluster.Status{ClusterID: "own", NodeID: "a", LeaderID: c.leader})[0]
		if got.Level != doctor.Failed || got.Kind != c.kind || !strings.Contains(got.Fix, c.fix) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
