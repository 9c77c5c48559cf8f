package cluster_test

import (
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestOnlyTheLeaderJudgesAndMarksHistory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		lead, others := c.split()
		leader := c.nodes[lead]
		follower := c.nodes[others[0]]
		term := leader.Raft().CurrentTerm()
		if err := leader.CheckHistory(t.Context(), follower.ID(), term); err != nil {
			t.Errorf("the leader's verdict: %v", err)
		}
		if err := leader.CheckHistory(t.Context(), follower.ID(), term+1); !errors.Is(err, awstypes.ErrUnavailable) {
			t.Errorf("a verdict for another term: %v", err)
		}
		if err := follower.CheckHistory(t.Context(), leader.ID(), term); !errors.Is(err, awstypes.ErrUnavailable) {
			t.Errorf("a follower's verdict: %v", err)
		}
		if _, err := leader.ReplayHistory(); err == nil {
			t.Error("a leader that is applying its log also replays it")
		}
		until(t, "another node replays its log", func() bool {
			_, err := follower.ReplayHistory()
			return err == nil
		})

		before := leader.State()
		if got := follower.Mark(t.Context(), before); got != before.Position() {
			t.Errorf("a follower's mark: got %v, want %v", got, before.Position())
		}
		if got := leader.Mark(t.Context(), before); before.Contains(got) || !leader.State().Contains(got) {
			t.Errorf("the leader's mark %v must be only in the later state", got)
		}
	})
}

func TestSoleMemberReportsLostWritesAndContinues(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const report = "this node has lost writes"
		said := newMessages(t)
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) { cfg.Logger = slog.New(said) })
		c.ready()
		c.stop(0)
		files := filepath.Join(c.dirs[0], "raft")
		image := t.TempDir()
		copyDir(t, files, image)
		c.start(0)
		c.ready()
		c.forward(0)
		c.stop(0)
		if said.has(report) {
			t.Error("an intact node reports a loss")
		}
		removeAll(t, files)
		copyDir(t, image, files)
		c.start(0)
		c.ready()
		if !said.has(report) {
			t.Error("the loss is not reported")
		}
	})
}
