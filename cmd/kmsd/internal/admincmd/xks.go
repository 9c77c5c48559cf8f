package admincmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// XKS groups the commands on key stores.
type XKS struct {
	Create xksCreateCmd `cmd:"" effect:"changes" help:"Create a key store through which AWS KMS can use keys of the calling account. Prints the URI path prefix and the credential for AWS KMS; the secret is shown only once." example:"kmsd xks create archive --key arn:aws:kms:eu-west-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"`
	List   xksListCmd   `cmd:"" effect:"reads" help:"List the account's key stores and when each credential was last used. Secrets are not shown." example:"kmsd xks list"`
	Set    xksSetCmd    `cmd:"" effect:"changes" help:"Change which keys AWS KMS may use through a key store, and for whom. Omitted flags keep their current values. A flag replaces its whole list, so the command asks if it leaves out an entry." example:"kmsd xks set archive --region eu-west-1 --rate 1800"`
	Rotate xksRotateCmd `cmd:"" effect:"changes" help:"Rotate a key store's credential in two steps. Run it once to create the new credential, and again with --finish after updating AWS KMS; both credentials are valid in between." example:"kmsd xks rotate archive"`
	Delete xksDeleteCmd `cmd:"" effect:"destroys" help:"Delete a key store, so that AWS KMS can no longer use its keys. The keys themselves are kept." example:"kmsd xks delete archive"`
}

// keyStoreName is embedded by the commands on one key store.
type keyStoreName struct {
	Name string `arg:"" help:"The key store's name: 1 to 64 letters, digits, hyphens and underscores."`
}

func (n *keyStoreName) check() error {
	if !fsm.ValidKeyStoreName(n.Name) {
		return errors.New("the name must be 1 to 64 letters, digits, hyphens and underscores")
	}
	return nil
}

func (n *keyStoreName) rotateCommand(std *cli.Streams) safetext.Command {
	return safetext.NewCommand("kmsd xks rotate", n.Name).Trusted(std.Target)
}

// keyStoreRules is embedded by the commands that set a key store's rules.
type keyStoreRules struct {
	Key       []string `placeholder:"ARN" help:"Symmetric encryption keys that AWS KMS may use, by ARN or by name. The last part of each ARN is the external key ID in AWS KMS."`
	Principal []string `placeholder:"ARN" help:"AWS principals that may encrypt and decrypt with the keys, as ARNs or service names such as ec2.amazonaws.com; a trailing * matches any suffix. Default for a new key store: *, which means every principal that AWS KMS allows."`
	Via       []string `placeholder:"SERVICE" help:"AWS services through which the keys may be used, such as s3.*. Default for a new key store: *, which also allows requests that do not come through a service."`
	Region    []string `placeholder:"REGION" help:"AWS Regions in which the keys may be used. Default for a new key store: *."`
	Rate      *int     `placeholder:"N" help:"Rate limit per node, in requests per second. Default for a new key store: 0, which means no limit."`
}

func (c *keyStoreRules) keys() (names []*string) {
	for i := range c.Key {
		names = append(names, &c.Key[i])
	}
	return names
}

func (c *keyStoreRules) request(name string) *admin.KeyStoreRules {
	return &admin.KeyStoreRules{Name: name, Keys: c.Key, Principals: c.Principal, Services: c.Via, Regions: c.Region, Rate: c.Rate}
}

// xksCreateCmd is "kmsd xks create".
type xksCreateCmd struct {
	target.Admin
	keyStoreName
	keyStoreRules
}

func (*xksCreateCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Validate checks the name and that at least one key is given.
func (c *xksCreateCmd) Validate() error {
	if len(c.Key) == 0 {
		return errors.New("--key must name at least one key")
	}
	return c.check()
}

// Run creates a key store.
func (c *xksCreateCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.ResolveKeys(ctx, std, c.keys()...); err != nil {
		return err
	}
	out, err := client.Do(ctx, admin.CreateKeyStore, (*admin.CreateKeyStoreRequest)(c.request(c.Name)))
	if err != nil {
		return err
	}
	return cli.NotShown(printStoreCredential(std, &c.Format, out), "the credential",
		"The key store was created, but nobody has its credential.\nTo get another, run: "+c.rotateCommand(std).String())
}

// printStoreCredential prints the credential of a key store.
func printStoreCredential(std *cli.Streams, format *cli.Format, out *admin.KeyStoreCredential) error {
	std.ProtectOutput()
	if format.JSON {
		return format.Answer(std, out)
	}
	return std.Table(
		[]string{"URI path prefix", out.URIPathPrefix}, []string{"Access key id", out.AccessKeyID},
		[]string{"Secret access key", string(out.SecretAccessKey)},
	)
}

// xksListCmd is "kmsd xks list".
type xksListCmd struct{ target.Admin }

func (*xksListCmd) Reach() target.Reach { return target.Cluster }

// Run prints the key stores.
func (c *xksListCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	out, err := client.KeyStores(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.Answer(std, out)
	}
	rows := [][]string{{"NAME", "KEYS", "FOR", "CREDENTIAL", "LAST USED"}}
	for _, s := range out.KeyStores {
		name, keys, who := s.Name, strconv.Itoa(len(s.Keys)), strings.Join(rulesOf(&s), " ")
		for _, k := range s.Credentials {
			used := "never"
			if k.LastUsed != nil {
				used = k.LastUsed.Format(time.RFC3339)
			}
			rows = append(rows, []string{name, keys, who, k.AccessKeyID, used})
			name, keys, who = "", "", ""
		}
	}
	return std.Table(rows...)
}

// rulesOf returns a key store's restrictions, formatted as flags.
func rulesOf(s *admin.KeyStore) (out []string) {
	for _, rule := range []struct {
		flag string
		list []string
	}{{"principal", s.Principals}, {"via", s.Services}, {"region", s.Regions}} {
		if len(rule.list) > 0 {
			out = append(out, "--"+rule.flag+"="+strings.Join(rule.list, ","))
		}
	}
	if s.Rate > 0 {
		out = append(out, fmt.Sprintf("--rate=%d", s.Rate))
	}
	if out == nil {
		out = []string{"all"}
	}
	return out
}

// xksSetCmd is "kmsd xks set".
type xksSetCmd struct {
	target.Admin
	cli.Confirmation
	keyStoreName
	keyStoreRules
}

func (*xksSetCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Validate checks the name.
func (c *xksSetCmd) Validate() error { return c.check() }

// Run changes the rules of a key store.
func (c *xksSetCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.ResolveKeys(ctx, std, c.keys()...); err != nil {
		return err
	}
	if err := confirmOmissions(std, &c.Confirmation, func() (omissions, error) { return c.omitted(ctx, client) }); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.SetKeyStore, (*admin.SetKeyStoreRequest)(c.request(c.Name))); err != nil {
		return err
	}
	return c.Done(std, &admin.SetKeyStoreResponse{}, "The key store "+c.Name+" was updated.")
}

// xksRotateCmd is "kmsd xks rotate".
type xksRotateCmd struct {
	target.Admin
	cli.Confirmation
	keyStoreName
	Finish bool `xor:"step" help:"Revoke the old credential. This is refused until AWS KMS has used the new one."`
	Cancel bool `xor:"step" help:"Revoke the new credential and keep the old one, for example if you lost the new one. This is refused once AWS KMS has used it, but a use can take two minutes to register."`
}

func (*xksRotateCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Validate checks the name.
func (c *xksRotateCmd) Validate() error { return c.check() }

// Run creates a new credential, or revokes one of the two.
func (c *xksRotateCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.confirm(std); err != nil {
		return err
	}
	out, err := client.Do(ctx, admin.RotateKeyStore, &admin.RotateKeyStoreRequest{Name: c.Name, Finish: &c.Finish, Cancel: &c.Cancel})
	switch {
	case err != nil:
		return err
	case c.Finish || c.Cancel:
		return c.Done(std, out, "Only the credential "+out.AccessKeyID+" is valid.")
	}
	return cli.NotShown(printStoreCredential(std, &c.Format, out), "the credential", "The old credential still works, but nobody has the new one.\n"+
		"Before you repeat the command, run: "+c.rotateCommand(std).Trusted("--cancel").String())
}

func (c *xksRotateCmd) confirm(std *cli.Streams) error {
	switch {
	case c.Finish:
		return c.AskOnTerminal(std, "The old credential of the key store "+c.Name+" will be revoked.")
	case c.Cancel:
		return c.Ask(std, "The new credential of the key store "+c.Name+" will be revoked. Make sure that AWS KMS does not have it: "+
			"a use in the last two minutes may not have registered.")
	}
	return nil
}

// xksDeleteCmd is "kmsd xks delete".
type xksDeleteCmd struct {
	target.Admin
	cli.Confirmation
	keyStoreName
}

func (*xksDeleteCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Validate checks the name.
func (c *xksDeleteCmd) Validate() error { return c.check() }

// Run deletes a key store.
func (c *xksDeleteCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.Ask(std, "AWS will no longer be able to decrypt anything that it encrypted through the key store "+c.Name+"."); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.DeleteKeyStore, &admin.DeleteKeyStoreRequest{Name: c.Name}); err != nil {
		return err
	}
	return c.Done(std, &admin.DeleteKeyStoreResponse{}, "The key store "+c.Name+" was deleted.")
}
