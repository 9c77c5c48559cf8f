package admincmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/client/adminclient"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/wire"
)

// operator is embedded by the commands that call a running node.
type operator struct {
	cli.ConfigFile
	Data          string `env:"KMSD_DATA" default:"/var/lib/kmsd" help:"Data directory of the local node. The command connects to the admin socket in it."`
	target.Server `set:"endpointHelp=Connect to a node at this URL instead of the admin socket, for example https://kms.example.com:9400. Commands that manage the cluster need the operator account."`
	JSON          bool `help:"Print JSON."`
	// region is the Region that requests are signed for, where it matters.
	region string
	// anyAccount is set for the commands that act on the caller's own account.
	anyAccount bool
	// oneNode is set for the commands whose result depends on the node that they call.
	oneNode  bool
	resolved *kmsclient.Client
	// ignored names the source of an AWS endpoint that the command does not use.
	ignored string
	// useLogin is as in kmsclient.Options.
	useLogin bool
	// loginUnused is set if --profile would direct the command at the cluster of the user's login.
	loginUnused bool
}

// client returns a client of the node.
func (o *operator) client(std *cli.Streams) (*adminclient.Client, error) {
	return o.clientWithTimeout(std, 0)
}

// NewClient returns a client of the server's endpoints or, if it has none, of the node in data.
func NewClient(std *cli.Streams, data string, server target.Server, timeout time.Duration) (*adminclient.Client, error) {
	o := operator{Data: data, Server: server}
	return o.clientWithTimeout(std, timeout)
}

// clientWithTimeout returns a client that waits up to timeout for a response. 0 selects the default
// timeout.
func (o *operator) clientWithTimeout(std *cli.Streams, timeout time.Duration) (*adminclient.Client, error) {
	cfg := adminclient.Config{UserAgent: "kmsd/" + version.Current().Version, Timeout: timeout, Dial: std.Dial, Region: o.region}
	cfg.Find = func(ctx context.Context) (*adminclient.Credentials, error) { return o.credentials(ctx, std) }
	if !o.HasEndpoint() {
		cfg.Socket = filepath.Join(o.Data, ownersocket.AdminName)
		// In the container image, "kmsd dev" has its socket where any user can create it.
		if dev := std.Getenv("KMSD_DEV_SOCKET"); dev != "" && o.Data == std.Getenv("KMSD_DATA") && std.Exists(dev) {
			if _, err := os.Stat(filepath.Join(o.Data, "node.json")); err != nil {
				cfg.Socket = dev
			}
		}
		return adminclient.New(cfg)
	}
	if o.oneNode && len(o.Endpoint) > 1 {
		return nil, errors.New("this command concerns one node, so it cannot fail over: name that node with --endpoint")
	}
	trusted, err := o.tlsConfig(std)
	if err != nil {
		return nil, err
	}
	cfg.Endpoint, cfg.Fallbacks = o.Endpoint[0], o.Endpoint[1:]
	cfg.NoWait = o.oneNode
	cfg.TLS = trusted
	return adminclient.New(cfg)
}

// outcome attaches the appropriate exit code to the error of a call.
func (o *operator) outcome(err error) error {
	var e *adminclient.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(err, adminclient.ErrNoCredentials) && o.anyAccount:
		return usageError("this command needs your credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE")
	case errors.Is(err, adminclient.ErrNoCredentials):
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	case !errors.As(err, &e):
		return err
	case e.Outcome == adminclient.Refused:
		return &cli.ExitError{Code: cli.ExitRefused, Err: err}
	case e.Outcome == adminclient.Unknown:
		return &cli.ExitError{Code: cli.ExitUnknown, Err: err}
	}
	if !o.HasEndpoint() && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)) {
		if o.ignored != "" {
			err = fmt.Errorf("%w\nCommands that change the cluster or name a local node ignore the endpoint from %s", err, o.ignored)
		}
		if o.loginUnused {
			err = fmt.Errorf("%w\nFor the cluster that you logged in to, pass --profile %s", err, kmsclient.LoginProfile)
		}
		return fmt.Errorf("no server is running in %s: specify its data directory with --data, or a remote node with --endpoint: %w", o.Data, err)
	}
	return err
}

// answer prints a response as JSON.
func (o *operator) answer(std *cli.Streams, r wire.Response) error {
	var b bytes.Buffer
	if err := json.Indent(&b, r.AppendJSON(nil), "", "  "); err != nil {
		return err
	}
	b.WriteByte('\n')
	_, err := std.Out.Write(b.Bytes())
	return err
}
