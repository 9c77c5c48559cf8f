package kmipcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// kmipRenewCmd is "kmsd kmip client renew".
type kmipRenewCmd struct {
	tenant
	kmipClientName
	NewKey bool `help:"Add a second key pair, in a directory that has none. Without this flag or --csr, the certificate is for the private key in the directory, or else for the client's newest one."`
	kmipFiles
}

// Validate checks the name and the validity period.
func (c *kmipRenewCmd) Validate() error {
	if c.NewKey && c.CSR != "" {
		return errors.New("--new-key and --csr exclude each other")
	}
	return cmp.Or(c.check(), c.checkDays())
}

// Run issues a certificate and saves it.
func (c *kmipRenewCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	in, err := c.request(ctx, client)
	if err != nil {
		return err
	}
	out, err := client.Do(ctx, admin.RenewKMIPClient, in)
	if err != nil {
		return c.abandon(c.Name, err)
	}
	if err := c.save(c.Name, out); err != nil {
		return err
	}
	done := "The new certificate is in " + c.dir(c.Name) + ". Install it on the client's host."
	if all := out.Client.Certificates; len(all) > 1 {
		done += " The older key pair is valid until " + all[0].Expires.Format(time.DateOnly) +
			". When the client no longer uses it, run kmsd kmip client revoke " + c.Name + " --fingerprint " + all[0].Fingerprint
	}
	return c.Done(std, out, done)
}

func (c *kmipRenewCmd) request(ctx context.Context, client *adminclient.Client) (_ *admin.RenewKMIPClientRequest, err error) {
	in := &admin.RenewKMIPClientRequest{Name: c.Name, Days: &c.Days}
	if !c.NewKey && c.CSR == "" {
		in.Fingerprint, err = c.savedFingerprint(c.Name)
		return in, err
	}
	account := ""
	if c.NewKey {
		if account, err = c.account(ctx, client); err != nil {
			return nil, err
		}
	}
	csr, err := c.newRequest(account, c.Name)
	in.CSR = &csr
	return in, err
}

// account returns the client's account, which a signing request must name.
func (c *kmipRenewCmd) account(ctx context.Context, client *adminclient.Client) (string, error) {
	list, err := client.KMIPClients(ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(list.Clients, func(k admin.KMIPClient) bool { return k.Name == c.Name })
	if i < 0 {
		return "", &cli.ExitError{Code: cli.ExitRefused, Err: errors.New("the account has no KMIP client " + c.Name)}
	}
	arn, _ := awstypes.ParseARN(list.Clients[i].ARN)
	return arn.Account, nil
}
