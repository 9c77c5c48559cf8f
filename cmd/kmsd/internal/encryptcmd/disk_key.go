package encryptcmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/luks"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// DiskKey is "kmsd disk key".
type DiskKey struct {
	DiskDevice
	Name string        `help:"DEVICE is a key file that kmsd disk enroll created with this name."`
	Wait time.Duration `default:"0s" help:"Keep retrying for this long while KMS is unreachable."`
	target.KmsdOrAWS
}

// Run writes the key to standard output.
func (c *DiskKey) Run(ctx context.Context, std *cli.Streams) error {
	if isTerminalStream(std.Raw) {
		return &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("refusing to write a key to a terminal: pipe it into the program that needs it")}
	}
	client, err := c.ConnectAsMachine(ctx, std)
	if err != nil {
		return err
	}
	source := luks.KeyFile{Path: c.Device, Name: c.Name, KMS: client}.Key
	if c.Name == "" {
		volume, err := luks.Open(c.path(), client)
		if err != nil {
			return err
		}
		source = volume.Key
	}
	key, err := kmsclient.Retry(ctx, c.Wait, source, reportWaiting(std, c.Device, c.Wait))
	if err != nil {
		return err
	}
	defer clear(key)
	_, err = std.Raw.Write(key)
	return err
}

func reportWaiting(std *cli.Streams, volume string, wait time.Duration) func(error) {
	return func(err error) { std.PrintError(fmt.Errorf("waiting up to %s to unlock %s: %w", wait, volume, err)) }
}

// DiskServe is "kmsd disk serve". On failure it writes nothing to the socket, and systemd asks for a
// passphrase.
type DiskServe struct {
	Wait time.Duration `env:"KMSD_DISK_WAIT" default:"2m" help:"Keep retrying for this long while KMS is unreachable."`
	DiskCrypttab
	target.KmsdOrAWS
}

// Run answers the connection on standard input.
func (c *DiskServe) Run(ctx context.Context, std *cli.Streams) error {
	conn := inheritedConnection(std)
	if conn == nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("standard input is not a Unix socket\nThis command is run by systemd: systemctl enable --now kmsd-disk.socket")}
	}
	defer conn.Close()
	entry, err := luks.Requested(conn, c.Crypttab)
	if err != nil {
		return err
	}
	if err := c.answer(ctx, std, conn, entry); err != nil {
		return fmt.Errorf("cannot unlock %s: %w", entry.Name, err)
	}
	return std.Printf("Sent the key of %s.\n", entry.Name)
}

func (c *DiskServe) answer(ctx context.Context, std *cli.Streams, conn net.Conn, entry luks.Entry) error {
	client, err := c.ConnectAsMachine(ctx, std)
	if err != nil {
		return err
	}
	volume, err := luks.Open(entry.Header, client)
	if err != nil {
		return err
	}
	key, err := kmsclient.Retry(ctx, c.Wait, volume.Key, reportWaiting(std, entry.Name, c.Wait))
	if err != nil {
		return err
	}
	defer clear(key)
	_, err = conn.Write(key)
	return err
}

// inheritedConnection returns standard input if it is a Unix socket, and otherwise nil.
func inheritedConnection(std *cli.Streams) *net.UnixConn {
	stdin, ok := std.In.(*os.File)
	if !ok {
		return nil
	}
	conn, err := net.FileConn(stdin)
	if err != nil {
		return nil
	}
	unix, ok := conn.(*net.UnixConn)
	if !ok {
		conn.Close()
	}
	return unix
}
