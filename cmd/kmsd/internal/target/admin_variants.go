package target

import (
	"cmp"
	"context"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// AdminRemote connects a command to the admin API as any account's principal. It finds the
// cluster as KmsdOnly does, and never uses the admin socket. The embedding field sets endpointHelp.
type AdminRemote struct {
	Server

	admin Admin
}

// Reach implements Command.
func (*AdminRemote) Reach() Reach { return Account }

func (r *AdminRemote) prepare(_ context.Context, std *cli.Streams, _ *kong.Context) (*Admin, error) {
	r.admin = Admin{Server: r.Server, reach: r.Reach(), useLogin: true}
	client, err := r.admin.Resolve(std)
	if err != nil {
		return &r.admin, err
	}
	configured := client.Target()
	r.admin.Endpoint = configured.Endpoints
	switch {
	case r.admin.HasEndpoint():
		return &r.admin, nil
	case configured.Login != kmsclient.LoginIrrelevant:
		return &r.admin, cli.Usagef("name the cluster's URL with --endpoint, or your login with --profile %s", kmsclient.LoginProfile)
	}
	return &r.admin, configError{errNoCluster}
}

var errNoCluster = cli.Usagef("name the cluster's URL with --endpoint or AWS_ENDPOINT_URL")

// Resolved returns the client of AWS's APIs at the same endpoint.
func (r *AdminRemote) Resolved() *kmsclient.Client { return r.admin.resolved }

// Client returns a client for the configured Region.
func (r *AdminRemote) Client(std *cli.Streams) (*adminclient.Client, error) {
	return r.ClientIn(std, "")
}

// ClientIn returns a client for a Region, or for the configured one if that is empty.
func (r *AdminRemote) ClientIn(std *cli.Streams, region string) (*adminclient.Client, error) {
	return r.admin.ClientIn(std, cmp.Or(region, r.Resolved().Region()))
}

// Local connects a command to the local node's admin socket, and never to an endpoint.
type Local struct {
	cli.ConfigFile
	Data string `env:"KMSD_DATA" default:"/var/lib/kmsd" help:"Data directory of the local node. The command connects to the admin socket in it."`

	admin Admin
}

// Reach implements Command.
func (*Local) Reach() Reach { return Node | Changes | Unsigned }

func (l *Local) prepare(context.Context, *cli.Streams, *kong.Context) (*Admin, error) {
	l.admin = Admin{Data: l.Data, reach: l.Reach(), socketOnly: true}
	return &l.admin, nil
}

// Client returns a client of the local node.
func (l *Local) Client(std *cli.Streams) (*adminclient.Client, error) { return l.admin.Client(std) }
