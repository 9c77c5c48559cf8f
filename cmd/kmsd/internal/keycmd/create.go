package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

var aliasName = lazyre.New(`^alias/[\w/-]{1,250}$`)

// newKey is embedded by the commands that create a key.
type newKey struct {
	Name        string `arg:"" help:"The key's name: letters, digits and the characters /_-. A team that owns a prefix of it gets the key."`
	Type        string `aliases:"spec" placeholder:"TYPE" help:"encryption (AES-256), signing (P-256), hmac, rsa (3072 bits), ed25519, or a key spec such as RSA_4096. Default: encryption, or the type of an imported private key. --spec is another name for this flag."`
	Usage       string `placeholder:"USAGE" help:"For an RSA key, sign or encrypt. For an ECC key, sign or agreement. Default: sign. Other types have only one use."`
	Description string `placeholder:"TEXT" help:"What the key is for."`
	cli.Format
	target.KmsdOnly

	// untagged is set if the key was created without the tag of its directory, because that was denied.
	untagged bool
}

func (c *newKey) alias() string { return kmsclient.KeyID(c.Name) }

// Validate refuses what would fail only after the key is created.
func (c *newKey) Validate() error {
	const maxDescription = 8192
	switch spec := c.spec(); {
	case c.Name == "": // kong reports it
	case !validAlias(c.alias()):
		return errInvalidName
	case !spec.Asymmetric() && spec.MacAlgorithms() == nil && spec != awstypes.SymmetricDefault:
		return errors.New("--type must be encryption, signing, hmac, rsa, ed25519, or a key spec such as RSA_4096, ECC_NIST_P384 or ML_DSA_65")
	case len(c.Description) > maxDescription:
		return fmt.Errorf("--description is longer than %d bytes", maxDescription)
	}
	return nil
}

func (c *newKey) spec() awstypes.KeySpec {
	return cmp.Or(awstypes.KeySpec(strings.ToUpper(cli.KeySpecs.Parse(c.Type))), awstypes.SymmetricDefault)
}

func (c *newKey) usage() awstypes.KeyUsage {
	switch spec := c.spec(); {
	case c.Usage != "":
		return awstypes.KeyUsage(cli.KeyUsages.Parse(c.Usage))
	case spec.SigningAlgorithms() != nil:
		return awstypes.SignVerify
	case spec.MacAlgorithms() != nil:
		return awstypes.GenerateVerifyMac
	case spec.EncapsulationAlgorithms() != nil:
		return awstypes.EncapsulateDecapsulate
	}
	return awstypes.EncryptDecrypt
}

type createCmd struct{ newKey }

// Run creates the key and its alias. It also succeeds if such a key already exists.
func (c *createCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	k, isNew, err := c.ensure(ctx, client, "AWS_KMS")
	if err != nil {
		return err
	}
	if !isNew {
		return c.report(ctx, std, k, "%s already exists: %s")
	}
	return c.report(ctx, std, k, "Created %s: %s")
}

// report prints the result, by a format that takes the alias and the ARN. A terminal also gets the kind of key.
func (c *newKey) report(ctx context.Context, std *cli.Streams, k *key, format string) error {
	defer c.announceOwner(ctx, std, k)
	err := c.Report(std, k.metadata, format, c.alias(), k.ARN)
	if err != nil || c.JSON || !std.OnTerminal() {
		return err
	}
	advice := ""
	if c.Usage == "" && strings.HasPrefix(string(k.Spec), "RSA") {
		advice = " For an RSA key that encrypts, create one with --usage encrypt."
	}
	return std.Printf("Type: %s.%s\n", cli.KeyType(k.Spec, k.Usage), advice)
}

// tags returns the tags of a new key. They give it to the team that owns its directory.
func (c *newKey) tags() []tag {
	if directory := ownership.Directory(c.alias()); directory != "" {
		return []tag{{ownership.Tag, directory}}
	}
	return nil
}

func (c *newKey) announceOwner(ctx context.Context, std *cli.Streams, k *key) {
	if c.tags() == nil {
		return
	}
	o := k.readOwner(ctx)
	if o == nil && !c.untagged { // the tags are unreadable
		o = k.findOwner(ctx, c.tags(), nil)
		o.Notes = nil
	}
	if c.untagged || o.Tag == "" {
		fmt.Fprintf(std.Err, "No team owns the key, because it lacks the tag %s.\n", ownership.Tag)
	}
	k.announce(ctx, std, o) // members may not run this check, so its failure is not reported
}

// createKey creates a key that has no alias yet. If its tags are denied, it tries again without them.
func (c *newKey) createKey(ctx context.Context, client *kmsclient.Client, origin string) (*key, error) {
	in := input{"KeySpec": c.spec(), "KeyUsage": c.usage(), "Origin": origin, "Description": c.marker()}
	if tags := c.tags(); tags != nil {
		in["Tags"] = []input{{"TagKey": tags[0].Key, "TagValue": tags[0].Value}}
		if k, err := fetchKey(ctx, client, "CreateKey", in); kmsclient.CauseOf(err) != kmsclient.AccessDenied {
			return k, err
		}
		delete(in, "Tags")
		c.untagged = true
	}
	k, err := fetchKey(ctx, client, "CreateKey", in)
	return k, kmsclient.WithoutOwnerLimit(err) // the tag is missing only because of the name
}

// ensure returns the key with the alias, after creating whatever is missing.
func (c *newKey) ensure(ctx context.Context, client *kmsclient.Client, origin string) (k *key, isNew bool, err error) {
	k, err = describe(ctx, client, c.alias())
	if kmsclient.CauseOf(err) == kmsclient.KeyNotFound {
		k, isNew, err = c.create(ctx, client, origin)
	}
	switch {
	case err != nil:
		return nil, false, err
	case k.isDeleted():
		err = fmt.Errorf("%s names a key in the state %s: run kmsd key undelete, or choose another name", c.alias(), k.State)
		return nil, false, &cli.ExitError{Code: cli.ExitRefused, Err: err}
	case k.Spec != c.spec() || k.Usage != c.usage() || k.Origin != origin:
		return nil, false, refusef("%s already names another key (%s, %s): see kmsd key show, or choose another name",
			c.alias(), cli.KeyType(k.Spec, k.Usage), cli.KeyWord(k.Origin))
	case k.State == "Disabled":
		return nil, false, refusef("%s already exists, and is disabled\nTo use it: kmsd key enable %s", c.alias(), k.ARN)
	case k.State != "Enabled" && k.State != "PendingImport":
		return nil, false, refusef("%s already exists, in the state %s: see kmsd key show, or choose another name", c.alias(), k.State)
	case k.Description != c.marker():
		return k, isNew, nil
	}
	if err = k.call(ctx, "UpdateKeyDescription", input{"Description": c.Description}, nil); err == nil {
		k.Description = c.Description
	} else if c.Description != "" || kmsclient.CauseOf(err) != kmsclient.AccessDenied {
		return nil, false, fmt.Errorf("%s exists, but its description is not set: %w", c.alias(), err)
	}
	return k, isNew, nil
}

func (c *newKey) create(ctx context.Context, client *kmsclient.Client, origin string) (k *key, isNew bool, err error) {
	k, err = c.findUnfinished(ctx, client, origin)
	if err == nil && k == nil {
		k, err = c.createKey(ctx, client, origin)
	}
	if kmsclient.Code(err) == awstypes.CodeValidation && c.Usage != "" {
		return nil, false, refusef("--usage %q does not apply to a key of type %s\n"+
			"It takes sign or encrypt with --type rsa, and sign or agreement with --type ecc. For other types, leave it out", c.Usage, cli.KeyWord(c.spec()))
	}
	if err != nil {
		return nil, false, err
	}
	err = client.Call(ctx, "kms:CreateAlias", input{"AliasName": c.alias(), "TargetKeyId": k.ARN}, nil)
	if kmsclient.Code(err) == awstypes.CodeAlreadyExists {
		return c.yield(ctx, k)
	} else if err != nil {
		return nil, false, fmt.Errorf("the key %s has no name yet; run the same command again to finish it: %w", k.ID, err)
	}
	return k, true, nil
}

// yield returns the key of a concurrent command that has taken the alias, which may be the same key.
func (c *newKey) yield(ctx context.Context, own *key) (k *key, isNew bool, err error) {
	if k, err = describe(ctx, own.client, c.alias()); err != nil || k.ARN == own.ARN {
		return k, true, err
	}
	if err := own.call(ctx, "ScheduleKeyDeletion", nil, nil); err != nil && kmsclient.CauseOf(err) != kmsclient.KeyDisabled {
		return nil, false, fmt.Errorf("%s was created meanwhile, and the unused key %s could not be deleted: %w", c.alias(), own.ID, err)
	}
	return k, false, nil
}
