package admincmd

import (
	"context"
	"encoding/pem"
	"io"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// RootCredential groups the commands on the operator account's root credential.
type RootCredential struct {
	Reset rootResetCmd `cmd:"" effect:"destroys" help:"Create a new access key for the operator account's root user and revoke the old ones. For other accounts, use kmsd account reset-root." example:"kmsd root-credential reset"`
}

// rootResetCmd is "kmsd root-credential reset".
type rootResetCmd struct {
	target.Admin
	cli.Confirmation
}

func (*rootResetCmd) Reach() target.Reach { return target.Cluster | target.Changes | target.Unsigned }

// Run resets the credential and prints the new one.
func (c *rootResetCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	account, err := client.OperatorAccount(ctx)
	if err != nil {
		return err
	}
	return resetRoot(ctx, std, &c.Format, client, &c.Confirmation, account)
}

// CA is "kmsd ca".
type CA struct {
	target.Admin
	Fingerprint bool `help:"Print the SHA-256 fingerprint of each certificate instead, for kmsd login."`
}

// Reach implements target.Command.
func (*CA) Reach() target.Reach { return target.Cluster | target.Unsigned }

// Run prints the certificate that clients trust.
func (c *CA) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	text, err := client.Authority(ctx)
	if err != nil {
		return err
	}
	if c.Fingerprint {
		return c.printFingerprints(std, text)
	}
	if c.JSON {
		return c.Answer(std, &admin.GetAuthorityResponse{Certificate: text})
	}
	_, err = io.WriteString(std.Out, text)
	return err
}

func (c *CA) printFingerprints(std *cli.Streams, certificates string) error {
	var all []string
	for block, rest := pem.Decode([]byte(certificates)); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, adminclient.Fingerprint(block.Bytes))
	}
	if c.JSON {
		return std.JSON(map[string][]string{"fingerprints": all})
	}
	_, err := io.WriteString(std.Out, strings.Join(all, "\n")+"\n")
	return err
}
