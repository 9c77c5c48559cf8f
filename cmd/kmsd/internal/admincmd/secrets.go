package admincmd

import (
	"context"
	"encoding/pem"
	"errors"
	"io"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/adminclient"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/admin"
)

// done reports success: it prints the response with --json, and the lines otherwise.
func (o *operator) done(std *cli.Streams, r wire.Response, lines ...string) error {
	if o.JSON {
		return o.answer(std, r)
	}
	for _, line := range lines {
		if err := std.Printf("%s\n", line); err != nil {
			return err
		}
	}
	return nil
}

// RootCredential groups the commands on the operator account's root credential.
type RootCredential struct {
	Reset rootResetCmd `cmd:"" help:"Create a new access key for the operator account's root user and revoke the old ones. For other accounts, use kmsd account reset-root." example:"kmsd root-credential reset"`
}

// rootResetCmd is "kmsd root-credential reset".
type rootResetCmd struct {
	operator
	cli.Confirmation
}

// Run resets the credential and prints the new one.
func (c *rootResetCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.client(std)
	if err != nil {
		return err
	}
	account, err := operatorAccount(ctx, client)
	if err != nil {
		return c.outcome(err)
	}
	return c.resetRoot(ctx, std, client, &c.Confirmation, account)
}

// operatorAccount asks the node for the operator account.
func operatorAccount(ctx context.Context, client *adminclient.Client) (string, error) {
	s, err := client.Status(ctx)
	if err == nil && s.OperatorAccount == "" {
		err = errors.New("the node does not know the operator account yet")
	}
	if err != nil {
		return "", err
	}
	return s.OperatorAccount, nil
}

// CA is "kmsd ca".
type CA struct {
	operator
	Fingerprint bool `help:"Print the SHA-256 fingerprint of each certificate instead, for kmsd login."`
}

// Run prints the certificate that clients trust.
func (c *CA) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.client(std)
	if err != nil {
		return err
	}
	text, err := client.Authority(ctx)
	if err != nil {
		return c.outcome(err)
	}
	if c.Fingerprint {
		return c.printFingerprints(std, text)
	}
	if c.JSON {
		return c.answer(std, &admin.GetAuthorityResponse{Certificate: text})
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
