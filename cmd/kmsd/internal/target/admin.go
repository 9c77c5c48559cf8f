package target

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/internal/version"
)

// Admin connects a command to the admin API, on the local node's socket or at an endpoint. The command that
// embeds it must implement Command.
type Admin struct {
	cli.ConfigFile
	Data   string `env:"KMSD_DATA" default:"/var/lib/kmsd" help:"Data directory of the local node. The command connects to the admin socket in it."`
	Server `set:"endpointHelp=Connect to a node at this URL instead of the admin socket, for example https://kms.example.com:9400. Commands that manage the cluster need the operator account."`
	cli.Format

	reach Reach
	flags flagSet
	// socketOnly is set if the command has no --endpoint.
	socketOnly bool
	// isCustody is set if the command embeds Custody.
	isCustody bool
	// mayOmitSignature is set if the command needs no credentials at the admin socket, but uses those that it finds.
	mayOmitSignature bool
	// ignoresCredentials keeps it from looking for them.
	ignoresCredentials bool
	// useLogin lets the command fall back to the profile that kmsd login has saved.
	useLogin bool
	resolved *kmsclient.Client
	// dataNode is the ID of the node that --data names, if the command calls an endpoint.
	dataNode string
	// ignored names the source of an AWS endpoint that the command does not use.
	ignored string
	// loginUnused is set if --profile would direct the command at the cluster of the user's login.
	loginUnused bool
}

// NewClient returns a client of the server's endpoints or, if it has none, of the node in data.
func NewClient(std *cli.Streams, data string, server Server, timeout time.Duration) (*adminclient.Client, error) {
	a := Admin{Data: data, Server: server}
	return a.ClientWithTimeout(std, timeout)
}

// Client returns a client of the node.
func (a *Admin) Client(std *cli.Streams) (*adminclient.Client, error) {
	return a.connect(std, adminclient.Config{})
}

// ClientIn returns a client whose calls act in a Region.
func (a *Admin) ClientIn(std *cli.Streams, region string) (*adminclient.Client, error) {
	return a.connect(std, adminclient.Config{Region: region})
}

// ClientWithTimeout returns a client that waits up to timeout for a response.
func (a *Admin) ClientWithTimeout(std *cli.Streams, timeout time.Duration) (*adminclient.Client, error) {
	return a.connect(std, adminclient.Config{Timeout: timeout})
}

// connect returns a client with the settings of cfg for the command's socket or endpoints. It sends no request.
func (a *Admin) connect(std *cli.Streams, cfg adminclient.Config) (*adminclient.Client, error) {
	cfg.UserAgent = "kmsd/" + version.Current().Version
	cfg.Dial = std.Dial
	cfg.SignsCustody = !a.mayOmitSignature
	cfg.Find = func(ctx context.Context) (*adminclient.Credentials, error) { return a.credentials(ctx, std) }
	if !a.HasEndpoint() {
		cfg.Socket = a.socket(std)
		return adminclient.New(cfg)
	}
	if a.reach.Has(Node) && len(a.Endpoint) > 1 {
		return nil, errors.New("this command concerns one node, so it cannot fail over: name that node with --endpoint")
	}
	trusted, err := a.tlsConfig(std)
	if err != nil {
		return nil, err
	}
	cfg.Endpoint, cfg.Fallbacks = a.Endpoint[0], a.Endpoint[1:]
	cfg.NoWait = a.reach.Has(Node)
	cfg.TLS = trusted
	return adminclient.New(cfg)
}

func (a *Admin) socket(std *cli.Streams) string {
	// In the container image, "kmsd dev" has its socket where any user can create it.
	if dev := std.Getenv("KMSD_DEV_SOCKET"); dev != "" && a.Data == std.Getenv("KMSD_DATA") && std.Exists(dev) {
		if _, err := os.Stat(filepath.Join(a.Data, nodeFile)); err != nil {
			return dev
		}
	}
	return filepath.Join(a.Data, ownersocket.AdminName)
}

// Resolve returns the client of AWS's APIs. It loads the AWS configuration once, which involves no waiting.
func (a *Admin) Resolve(std *cli.Streams) (_ *kmsclient.Client, err error) {
	if a.resolved == nil {
		options := a.Options("")
		options.UseLogin = a.useLogin
		a.resolved, err = Resolve(context.Background(), std, options)
	}
	return a.resolved, err
}

// ResolveRegion returns the Region of what is not named by ARN, which is the one that kmsd whoami shows.
// flag is the value of the command's --region, if it has one.
func (a *Admin) ResolveRegion(std *cli.Streams, flag string) string {
	if a.flags.typed["region"] && flag != "" {
		return flag
	}
	if client, err := a.Resolve(std); err == nil {
		return client.Region()
	}
	return cmp.Or(std.Getenv("AWS_REGION"), std.Getenv("AWS_DEFAULT_REGION"), kmsclient.DefaultRegion)
}
