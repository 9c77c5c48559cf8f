package kmipcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// KMIP groups the commands of the KMIP listener.
type KMIP struct {
	Client   kmipClientCmds  `cmd:"" help:"Create, list, renew and revoke the KMIP clients of your own account, which can be any account."`
	Object   kmipObjectCmds  `cmd:"" help:"Create and list the KMIP objects of your own account."`
	CA       kmipCACmd       `cmd:"" effect:"reads" name:"ca" help:"Print the CA certificates that KMIP clients must trust." example:"kmsd kmip ca >ca.pem"`
	RotateCA kmipRotateCACmd `cmd:"" effect:"changes" name:"rotate-ca" help:"Rotate the KMIP CA. Run it once to create the next CA, and again with --finish when all clients trust both. Then remove the old one from every client. The clients' own certificates remain valid." example:"kmsd kmip rotate-ca"`
}

type kmipClientCmds struct {
	Create kmipCreateCmd `cmd:"" effect:"changes" help:"Create a client with a least-privilege role, write its private key and certificates into a directory, and print the product's settings. The private key is generated on this host and is never sent." example:"kmsd kmip client create orders-db --key alias/databases --product pg_tde"`
	List   kmipListCmd   `cmd:"" effect:"reads" help:"List the clients, with their groups, roles and certificates." example:"kmsd kmip client list"`
	Renew  kmipRenewCmd  `cmd:"" effect:"changes" help:"Issue a new certificate for a client. The one that it uses remains valid." example:"kmsd kmip client renew orders-db"`
	Revoke kmipRevokeCmd `cmd:"" effect:"destroys" help:"Revoke a client, also on its open connections. Its role and the objects of its group are kept." example:"kmsd kmip client revoke orders-db"`
}

// tenant is embedded by the commands that any account can run. They find the cluster as AWS's tools do.
type tenant struct {
	target.AdminRemote `set:"endpointHelp=URL of a node. Default: AWS_ENDPOINT_URL or the profile's endpoint_url."`
	cli.Format
}

const kmipNameRule = "1 to 64 letters, digits, periods, hyphens and underscores, starting with a letter or a digit"

// kmipClientName is embedded by the commands on one client.
type kmipClientName struct {
	Name string `arg:"" help:"The client's name: 1 to 64 letters, digits, periods, hyphens and underscores."`
}

func (n *kmipClientName) check() error {
	if !fsm.ValidKMIPName(n.Name) {
		return errors.New("the name must be " + kmipNameRule)
	}
	return nil
}

// kmipListCmd is "kmsd kmip client list".
type kmipListCmd struct{ tenant }

// Run prints the clients, with a line for each key pair.
func (c *kmipListCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	out, err := client.KMIPClients(ctx)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return c.Answer(std, out)
	}
	rows := [][]string{{"NAME", "PRODUCT", "REGION", "GROUP", "ROLE", "EXPIRES", "FINGERPRINT"}}
	for _, k := range out.Clients {
		first := []string{k.Name, cmp.Or(k.Product, "-"), k.Region, k.Group, cmp.Or(k.Role, "deleted")}
		for _, cert := range k.Certificates {
			rows = append(rows, append(first, cert.Expires.Format(time.DateOnly), cert.Fingerprint))
			first = make([]string, len(first))
		}
	}
	std.ShowNames(ctx, c.Resolved(), rows, slices.Index(rows[0], "ROLE"))
	return std.Table(rows...)
}

// kmipRevokeCmd is "kmsd kmip client revoke".
type kmipRevokeCmd struct {
	tenant
	cli.Confirmation
	kmipClientName
	Fingerprint string `placeholder:"HEX" help:"Revoke only this one of the client's two key pairs, as kmsd kmip client list shows it."`
}

// Validate checks the name.
func (c *kmipRevokeCmd) Validate() error { return c.check() }

// Run revokes a client, or one of its key pairs.
func (c *kmipRevokeCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	in, what := &admin.RevokeKMIPClientRequest{Name: c.Name}, "The KMIP client "+c.Name
	if c.Fingerprint != "" {
		in.Fingerprint, what = &c.Fingerprint, "This key pair of the KMIP client "+c.Name
	}
	if err := c.Ask(std, what+" will get no more keys. A database that uses it will not start again."); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.RevokeKMIPClient, in); err != nil {
		return err
	}
	return c.Done(std, &admin.RevokeKMIPClientResponse{}, what+" was revoked.")
}

// kmipCACmd is "kmsd kmip ca".
type kmipCACmd struct{ target.Admin }

func (*kmipCACmd) Reach() target.Reach { return target.Cluster | target.Unsigned }

// Run prints the certificates.
func (c *kmipCACmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	out, err := client.Do(ctx, admin.GetKMIPAuthority, nil)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return c.Answer(std, out)
	}
	_, err = io.WriteString(std.Out, out.CA)
	return err
}

// kmipRotateCACmd is "kmsd kmip rotate-ca".
type kmipRotateCACmd struct {
	target.Admin
	cli.Confirmation
	Finish bool `help:"Switch all nodes to certificates from the next KMIP CA. Clients that do not trust it yet can no longer connect."`
}

func (*kmipRotateCACmd) Reach() target.Reach {
	return target.Cluster | target.Changes | target.Unsigned
}

// Run creates the next KMIP CA or, with --finish, activates it.
func (c *kmipRotateCACmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	done := "Give the output of kmsd kmip ca to all KMIP clients: it contains the current and the next CA.\n" +
		"Check that each has both, because some imports take only a file's first certificate. Then run kmsd kmip rotate-ca --finish."
	if c.Finish {
		if err := c.Ask(std, "All nodes will switch to certificates from the next KMIP CA. Clients that do not trust it will get no more keys."); err != nil {
			return err
		}
		done = "The next KMIP CA is in use. Until clients stop trusting the old one, whoever has its key can pose as the cluster.\n" +
			"Replace every client's ca.pem with the output of kmsd kmip ca, which now has only the new CA."
	}
	if _, err := client.Do(ctx, admin.RotateKMIPAuthority, &admin.RotateKMIPAuthorityRequest{Finish: &c.Finish}); err != nil {
		return err
	}
	return c.Done(std, &admin.RotateAuthorityResponse{}, strings.Split(done, "\n")...)
}
