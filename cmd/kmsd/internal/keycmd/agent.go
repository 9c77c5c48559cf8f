package keycmd

import (
	"context"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// runAgent listens on a socket that only this user and root can open, and serves its connections until ctx is canceled.
func runAgent(ctx context.Context, std *cli.Streams, socket string, serve func(net.Conn, *slog.Logger)) error {
	path := kong.ExpandPath(socket)
	listener, err := ownersocket.Listen(ctx, path)
	if err != nil {
		return err
	}
	defer listener.Close()
	context.AfterFunc(ctx, func() { listener.Close() })
	format := func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }
	std.QueueLog(format)
	log := slog.New(format(std.Err))
	log.Info("listening", "socket", path)
	for ctx.Err() == nil {
		if conn, err := listener.Accept(); err == nil {
			go func() {
				defer conn.Close()
				serve(conn, log)
			}()
		} else if sleep.For(ctx, time.Second) {
			log.Error("cannot accept a connection", "err", err)
		}
	}
	return nil
}
