// Package migratecmd has "kmsd migrate", which copies secrets and parameters from AWS or Vault, and
// creates a pair for each of AWS's keys.
// It keeps no state of its own: tags in the target name a copy's source, and mark it while it is unfinished.
//
// Trust: whoever can write to the source chooses names, tags, values and the policies of new keys. Names are
// printed escaped, and values never. Whoever can create a name in the target receives no value through it
// without --overwrite or --update.
package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

// Migrate is "kmsd migrate".
type Migrate struct {
	AWS   awsCmd   `cmd:"" effect:"changes" name:"aws" help:"Copy secrets and parameters from AWS or another kmsd, with their versions and tags, and create keys like the source's. It shows a plan first, and resumes if you run it again." example:"kmsd migrate aws --from-profile aws shop/"`
	Vault vaultCmd `cmd:"" effect:"changes" help:"Copy Vault's KV secrets, with their versions and metadata. It uses VAULT_ADDR, VAULT_CACERT, VAULT_NAMESPACE, and VAULT_TOKEN or the token of vault login." example:"kmsd migrate vault --key shop secret/shop"`
}

// options are the flags of both commands.
type options struct {
	Prefix       string        `placeholder:"TEXT" help:"Put this before each name, such as imported/."`
	Update       bool          `xor:"existing" help:"Catch up: also copy the values that have changed since the last run at the source, and not at the target."`
	Overwrite    bool          `xor:"existing" help:"If a name exists with another value, even a newer one, add the source's current value as a new version."`
	Exact        bool          `help:"Take the argument as a whole name, and not as a prefix or folder."`
	ChangeSource bool          `help:"Treat copies from another source as this one's, such as after its address has changed."`
	CurrentOnly  bool          `help:"Copy only the current version of each name."`
	DryRun       bool          `help:"Only show the plan. It reads the values on both sides."`
	Wait         time.Duration `default:"2m" help:"How long to retry a call that is throttled or gets no answer."`
	cli.Confirmation
	cli.Format
	target.KmsdOnly
}

// open connects to the target, and checks the key unless that is empty.
func (o *options) open(ctx context.Context, std *cli.Streams, key string) (*migration, error) {
	if notInSecretName.MatchString(o.Prefix) {
		return nil, cli.Usagef("--prefix can have only letters, digits and /_+=.@-!")
	}
	client, err := o.Connect(ctx, std)
	if err != nil {
		return nil, err
	}
	m := &migration{options: o, std: std, target: &store{client: client, retry: transfer.NewRetrier(std, "the target", o.Wait)}}
	if key == "" {
		return m, nil
	}
	return m, m.useKey(ctx, key)
}

type awsCmd struct {
	Names        string  `arg:"" optional:"" name:"name-prefix" help:"Copy only names and aliases that begin with this text. A leading / does not count."`
	FromProfile  string  `required:"" placeholder:"NAME" help:"The AWS profile with the source's credentials, Region and any endpoint. Environment variables apply only to the target."`
	FromRegion   string  `placeholder:"REGION" help:"The source's Region. Default: that of its profile."`
	Only         *string `enum:"keys,secrets,parameters" placeholder:"KIND" help:"Copy only keys, or only secrets or parameters with the keys that they need."`
	Key          string  `placeholder:"KEY" help:"Encrypt all copies under this KMS key, which can change who may read them. Default: a new key for each of the source's."`
	QuotaPercent int     `default:"24" placeholder:"N" help:"Read the source, and a target at AWS, at N percent of AWS's default request quotas, which your applications share. It can exceed 100."`
	options
}

// Run copies from AWS.
func (c *awsCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.QuotaPercent < 1 {
		return cli.Usagef("--quota-percent must be at least 1")
	}
	only := *cmp.Or(c.Only, new(""))
	if only == onlyKeys && c.Key != "" {
		return cli.Usagef("--only keys cannot be used with --key")
	}
	if c.Exact && c.Names == "" {
		return cli.Usagef("--exact needs a name")
	}
	m, err := c.open(ctx, std, c.Key)
	if err != nil {
		return err
	}
	client, err := target.ResolveSource(ctx, std, m.target.client, c.FromProfile, c.FromRegion)
	if err != nil {
		return err
	}
	if client.Region() == "" {
		return cli.Usagef("the source's profile has no region: pass --from-region")
	}
	hasAnyEndpoint := len(client.Target().Endpoints) > 0 || len(client.Target().Services) > 0
	if hasAnyEndpoint && !client.HasEndpoints(ctx, "kms", "secretsmanager", "ssm") { // the others could be another provider's
		return cli.Usagef("the source's profile has endpoints for single services: give it one for each of kms, secrets_manager and ssm, or an endpoint_url")
	}
	if err := checkDistinct(ctx, client, m.target.client); err != nil {
		return err
	}
	from := &store{client: client, retry: transfer.NewRetrier(std, "the source", c.Wait), pace: newPacer(c.QuotaPercent), isSource: true, currentOnly: c.CurrentOnly}
	fmt.Fprintf(std.Err, "Reading at %d%% of AWS's default request quotas (--quota-percent).\n", c.QuotaPercent)
	if m.target.client.Target().IsAWS() {
		m.target.pace = newPacer(c.QuotaPercent)
	}
	selection := &awsSource{store: from, prefix: c.Names, only: only, exact: c.Exact}
	if c.Key == "" {
		m.keys = &keyPlan{
			source: selection, target: m.target, targetFlags: std.Target, renamesValues: c.Prefix != "",
			surveyed: newOnce[survey](), planned: map[string]*plannedKey{},
		}
	}
	return m.run(ctx, selection)
}

// checkDistinct refuses a source that is the target.
func checkDistinct(ctx context.Context, from, to *kmsclient.Client) error {
	if from.Region() != to.Region() || !slices.Contains(to.Target().Endpoints, cmp.Or(from.Target().Endpoints...)) {
		return nil
	}
	reader, readerErr := from.Caller(ctx)
	writer, writerErr := to.Caller(ctx)
	if err := errors.Join(readerErr, writerErr); err != nil || reader.Account != writer.Account {
		return err
	}
	return cli.Usagef("the source and the target have the same endpoint, account and Region")
}

type vaultCmd struct {
	Path string `arg:"" help:"A KV mount, or a folder or secret in it, as for vault kv list. A secret is named by its path without the mount."`
	Key  string `required:"" placeholder:"KEY" help:"The KMS key to encrypt the copies under."`
	options
}

// Run copies from Vault.
func (c *vaultCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := newVaultClient(std, transfer.NewRetrier(std, sideVault, c.Wait))
	if err != nil {
		return cli.Usagef("%w", err)
	}
	defer client.http.CloseIdleConnections()
	m, err := c.open(ctx, std, c.Key)
	if err != nil {
		return err
	}
	from, err := openKV(ctx, client, c.Path)
	if err != nil {
		return fmt.Errorf("finding the KV mount of %q: %w\nvault secrets list shows the mounts", c.Path, err)
	}
	from.currentOnly = c.CurrentOnly
	from.exact = c.Exact
	return m.run(ctx, from)
}
