package cluster

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestRoutineRaftMessagesAreNoWarnings(t *testing.T) {
	t.Parallel()
	listDuringSnapshot := func(l hclog.Logger) {
		store := must(raft.NewFileSnapshotStoreWithLogger(t.TempDir(), 1, l))
		sink := must(store.Create(1, 1, 1, raft.Configuration{}, 1, nil))
		defer sink.Cancel()
		must(store.List())
	}
	failToRead := func(err error) func(hclog.Logger) {
		return func(l hclog.Logger) { l.Error("failed to get log", "index", 7, "error", err) }
	}
	for want, act := range map[string]func(hclog.Logger){
		`level=DEBUG msg="raft: found temporary snapshot"`: listDuringSnapshot,
		`level=DEBUG msg="raft: failed to get log"`:        failToRead(raft.ErrLogNotFound),
		`level=ERROR msg="raft: failed to get log"`:        failToRead(io.ErrUnexpectedEOF),
	} {
		var out strings.Builder
		log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
		act(newRaftLogger(log, func() bool { return false }, func(string) bool { return false }))
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want %s", &out, want)
		}
	}
}
