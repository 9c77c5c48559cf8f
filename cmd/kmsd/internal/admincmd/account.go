package admincmd

import (
	"context"
	"errors"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// Account groups the commands on accounts.
type Account struct {
	Create    accountCreateCmd    `cmd:"" effect:"changes" help:"Create an account and print the credential of its root user. The credential is shown only once." example:"kmsd account create --account-id 210987654321"`
	List      accountListCmd      `cmd:"" effect:"reads" help:"List the cluster's accounts, including closed ones." example:"kmsd account list --json"`
	Close     accountCloseCmd     `cmd:"" effect:"destroys" help:"Close an account permanently. Its users and roles can no longer make calls, and its keys can no longer be used." example:"kmsd account close 210987654321"`
	Purge     accountPurgeCmd     `cmd:"" effect:"destroys" help:"Delete a closed account's secrets, parameters and KMIP objects, to free their share of the cluster's byte quota. Its keys stay, unless you pass --delete-keys." example:"kmsd account purge 210987654321"`
	ResetRoot accountResetRootCmd `cmd:"" effect:"destroys" help:"Create a new access key for an account's root user and revoke the old ones." example:"kmsd account reset-root 210987654321"`

	RevokeSessions revokeSessionsCmd `cmd:"" effect:"destroys" help:"Revoke the temporary credentials and console sessions of all accounts. After a node was compromised, run it once kmsd rotate-root has finished." example:"kmsd account revoke-sessions --endpoint https://kms.example.com"`
}

// accountCreateCmd is "kmsd account create".
type accountCreateCmd struct {
	target.Admin
	AccountID string `placeholder:"ID" help:"The 12-digit account ID. Default: random."`
}

func (*accountCreateCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Validate checks the format of the account ID.
func (c *accountCreateCmd) Validate() error {
	if c.AccountID != "" && !awstypes.ValidAccount(c.AccountID) {
		return errors.New("--account-id must be 12 digits")
	}
	return nil
}

// Run creates the account and prints its root credential.
func (c *accountCreateCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	var in admin.CreateAccountRequest
	if c.AccountID != "" {
		in.AccountID = &c.AccountID
	}
	key, err := client.Do(ctx, admin.CreateAccount, &in)
	if err != nil {
		return err
	}
	return printCredential(std, &c.Format, key, "Account "+key.AccountID+" was created")
}

// printCredential prints the credential of a root user. done says what has changed, in case that fails.
func printCredential(std *cli.Streams, format *cli.Format, key *admin.RootCredential, done string) (err error) {
	std.ProtectOutput()
	if format.JSON {
		err = format.Answer(std, key)
	} else {
		err = std.Table(
			[]string{"Account", key.AccountID}, []string{"Access key id", key.AccessKeyID},
			[]string{"Secret access key", string(key.SecretAccessKey)},
		)
	}
	return cli.NotShown(err, "the root credential", done+", but nobody has the new access key.\n"+
		"To get another, run on a node: sudo kmsd account reset-root "+key.AccountID)
}

// accountListCmd is "kmsd account list".
type accountListCmd struct{ target.Admin }

func (*accountListCmd) Reach() target.Reach { return target.Cluster }

// Run prints the accounts.
func (c *accountListCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	out, err := client.Accounts(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.Answer(std, out)
	}
	rows := [][]string{{"ACCOUNT", "STATUS", "CREATED"}}
	for _, a := range out.Accounts {
		rows = append(rows, []string{a.AccountID, a.Status, a.Created.Format(time.RFC3339)})
	}
	return std.Table(rows...)
}

// namedAccount is embedded by the commands on one account.
type namedAccount struct {
	ID string `arg:"" help:"The 12-digit account ID."`
}

// Validate checks the format of the account ID.
func (n *namedAccount) Validate() error {
	if !awstypes.ValidAccount(n.ID) {
		return errors.New("the account ID must be 12 digits")
	}
	return nil
}

// accountCloseCmd is "kmsd account close".
type accountCloseCmd struct {
	target.Custody
	cli.Confirmation
	namedAccount
}

func (*accountCloseCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Run closes an account.
func (c *accountCloseCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	what := "Account " + c.ID + " will be closed permanently. Its users and roles will lose access, and its keys will become unusable."
	if err := c.Ask(std, what); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.CloseAccount, &admin.CloseAccountRequest{AccountID: c.ID}); err != nil {
		return err
	}
	return c.Done(std, &admin.CloseAccountResponse{}, "Account "+c.ID+" is closed.")
}

// accountResetRootCmd is "kmsd account reset-root".
type accountResetRootCmd struct {
	target.Admin
	cli.Confirmation
	namedAccount
}

func (*accountResetRootCmd) Reach() target.Reach {
	return target.Cluster | target.Changes | target.Unsigned
}

// Run resets the root credential of any account.
func (c *accountResetRootCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	return resetRoot(ctx, std, &c.Format, client, &c.Confirmation, c.ID)
}

// resetRoot asks for confirmation, replaces the access keys of an account's root user with a new
// one, and prints it.
func resetRoot(ctx context.Context, std *cli.Streams, format *cli.Format, client *adminclient.Client, confirmation *cli.Confirmation, account string) error {
	if err := confirmation.Ask(std, "All access keys of the root user of account "+account+" will be revoked immediately."); err != nil {
		return err
	}
	key, err := client.Do(ctx, admin.ResetRootCredential, &admin.ResetRootCredentialRequest{AccountID: account})
	if err != nil {
		return err
	}
	return printCredential(std, format, key, "The root user's old access keys are revoked")
}
