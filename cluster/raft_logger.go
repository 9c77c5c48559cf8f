package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// newRaftLogger returns a logger that sends Raft's log to log. It drops three kinds of messages:
// debug messages, which Raft emits for every connection and election step; messages during
// shutdown, when Raft's connections are closed; and the message that an entry announced as
// committed is still missing (see announceCommits). A failure to reach a member for which
// notStarted returns true is not logged as an error.
func newRaftLogger(log *slog.Logger, stopping func() bool, notStarted func(member string) bool) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Info, Output: io.Discard})
	l.RegisterSink(&raftSink{throttled(log), stopping, notStarted})
	return l
}

// A raftSink must be used as a pointer, because hclog uses it as a map key.
type raftSink struct {
	log        *slog.Logger
	stopping   func() bool
	notStarted func(member string) bool
}

// Accept implements hclog.SinkAdapter.
func (s *raftSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	var l slog.Level
	switch {
	case s.stopping() || msg == "failed to get previous log":
		return
	case s.notStarted(unreachablePeer(msg, args)):
		s.log.Info("waiting for a newly joined node to start", "peer", unreachablePeer(msg, args), "err", args[len(args)-1])
		return
	case isRoutine(msg, args):
		l = slog.LevelDebug
	case level >= hclog.Error:
		l = slog.LevelError
	case level == hclog.Warn:
		l = slog.LevelWarn
	case level == hclog.Info:
		l = slog.LevelInfo
	default:
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			if format, ok := f[0].(string); ok {
				args[i] = fmt.Sprintf(format, f[1:]...)
			}
		}
	}
	s.log.Log(context.Background(), l, "raft: "+msg, args...)
}

// isRoutine reports whether a warning or an error of Raft describes normal operation.
func isRoutine(msg string, args []any) bool {
	if msg == "failed to get log" && len(args) > 0 {
		err, _ := args[len(args)-1].(error)
		return errors.Is(err, raft.ErrLogNotFound) // the member that needs the entry gets a snapshot
	}
	return msg == "found temporary snapshot" // snapshots are listed while one is written
}

// unreachablePeer returns the member that a Raft log message reports as unreachable, or "" for any
// other message. The last argument of such a message is the error.
func unreachablePeer(msg string, args []any) string {
	if len(args) < 2 || msg != "failed to heartbeat to" && msg != "failed to appendEntries to" {
		return ""
	}
	switch peer := args[1].(type) {
	case raft.Server:
		return string(peer.ID)
	case raft.ServerAddress: // the same as the ID
		return string(peer)
	}
	return ""
}

// hasNotStarted reports whether a member has joined but, as far as this leader knows, has never
// started.
func (n *Node) hasNotStarted(member string) bool {
	l := n.lead.Load()
	return l != nil && member != "" && !l.peers[member] && !n.progress.hasStarted(member)
}
