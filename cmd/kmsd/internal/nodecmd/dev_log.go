package nodecmd

import (
	"context"
	"log/slog"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/config"
)

// logger returns the nodes' log. Only a level below the default has Raft's records.
func (d *Dev) logger(std *cli.Streams) *slog.Logger {
	log := config.Log{Level: d.LogLevel}
	if d.LogLevel == "error" {
		return slog.New(withoutRaft{log.Handler(std.Err)})
	}
	return log.Logger(std.Err)
}

// withoutRaft drops the records of the Raft library. It calls a node that was stopped on purpose, or that is
// slow for a moment, an error. A node reports its real failures itself.
type withoutRaft struct{ slog.Handler }

func (h withoutRaft) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "raft") {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h withoutRaft) WithAttrs(attrs []slog.Attr) slog.Handler {
	return withoutRaft{h.Handler.WithAttrs(attrs)}
}

func (h withoutRaft) WithGroup(name string) slog.Handler {
	return withoutRaft{h.Handler.WithGroup(name)}
}
