package encryptcmd

import (
	"context"
	"io"
	"log/slog"

	"github.com/kmsd/kmsd/cmd/kmsd/client/k8splugin"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
)

// K8sPlugin is "kmsd k8s-plugin".
type K8sPlugin struct {
	target.KmsdOrAWS
	Key    string `required:"" env:"KMSD_KEY" placeholder:"KEY" help:"The KMS key that protects new secrets: its name, alias, ID or ARN."`
	Socket string `default:"/run/kmsd-k8s/kms.sock" help:"The Unix socket to listen on. Only this user and root can open it."`
}

// Run serves the API server until ctx is canceled.
func (c *K8sPlugin) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.ConnectAsMachine(ctx, std)
	if err != nil {
		return err
	}
	listener, err := ownersocket.Listen(ctx, c.Socket)
	if err != nil {
		return err
	}
	format := func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }
	std.QueueLog(format)
	log := slog.New(format(std.Err))
	log.Info("listening", "socket", c.Socket)
	return k8splugin.Serve(ctx, listener, client, c.Key, log)
}
