// Package keycmd has the commands with which an account manages its keys, signs and verifies.
//
// The console follows the same rules for rights, losses and owners. Both are tested against testdata/rules.json.
//
// Trust: other principals of the account can create keys and aliases. An interrupted creation therefore
// continues only with a key that gives nobody more than a new one would.
package keycmd

import (
	"context"
	"fmt"
	"maps"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Commands is "kmsd key".
type Commands struct {
	Create   createCmd   `cmd:"" effect:"changes" help:"Create a key with the alias alias/NAME." example:"kmsd key create shop"`
	Alias    aliasCmd    `cmd:"" effect:"changes" help:"Give an existing key the alias alias/NAME, or move that alias from another key." example:"kmsd key alias 1234abcd-12ab-34cd-56ef-1234567890ab shop"`
	Show     showCmd     `cmd:"" effect:"reads" help:"Show a key, who can use it, its last use and rotation, its recent callers, and what is stored under it. For a deleted key, show who asked, its destruction, when it leaves the backups and whether it was restored." example:"kmsd key show shop"`
	Update   updateCmd   `cmd:"" effect:"changes" help:"Change a key's description or tags, or remove an alias. For many keys, pass PREFIX/, or - for a list on standard input." example:"kmsd key update shop --tag team=pay"`
	Policy   policyCmd   `cmd:"" effect:"reads" help:"Print a key's policy, or replace it." example:"kmsd key policy shop >policy.json"`
	Share    shareCmd    `cmd:"" effect:"changes" help:"Let users, teams, applications or other accounts use or manage a key. The exit code is 1 if their access then differs from the share." example:"kmsd key share backups --app nightly --only encrypt"`
	Unshare  unshareCmd  `cmd:"" effect:"destroys" help:"Take a share back. The exit code is 1 if access remains by other means, which it names." example:"kmsd key unshare shop --user bob"`
	Rotate   rotateCmd   `cmd:"" effect:"changes" help:"Give a key new material, now or regularly. Old ciphertexts still decrypt. For many keys, pass PREFIX/, or - for a list on standard input." example:"kmsd key rotate shop --every 90d"`
	Disable  disableCmd  `cmd:"" effect:"destroys" help:"Stop all use of a key until it is enabled. For many keys, pass PREFIX/, or - for a list on standard input. It then prints those that it has disabled, for kmsd key enable -." example:"kmsd key disable shop"`
	Enable   enableCmd   `cmd:"" effect:"changes" help:"Allow the use of a disabled key. For many keys, pass - for a list on standard input." example:"kmsd key enable shop"`
	Delete   deleteCmd   `cmd:"" effect:"destroys" help:"Disable a key, and destroy it after a waiting period." example:"kmsd key delete shop"`
	Undelete undeleteCmd `cmd:"" effect:"changes" help:"Cancel a key's deletion. It stays disabled. For many keys, pass - for a list on standard input." example:"kmsd key undelete shop"`
	Import   importCmd   `cmd:"" effect:"changes" help:"Create a key from your own material." example:"kmsd key import legacy private.pem"`
	Public   publicCmd   `cmd:"" effect:"reads" help:"Print a public key as PEM, or several as a JWK set." example:"kmsd key public release -o release.pem"`

	List           keyListCmd           `cmd:"" effect:"reads" help:"List the keys of your own account, which can be any account, with their aliases, state, type, last use, last and next rotation, deletion date and tags. A terminal gets the main columns, and those that you search or sort by. Each column and filter needs the permission of the KMS operation that returns it." example:"kmsd key list --endpoint https://kms.example.com --state Enabled --unused-since 90d --sort lastUsed"`
	MoveValues     keyMoveValuesCmd     `cmd:"" effect:"changes" help:"Move all versions of your own account's secrets, parameters and KMIP objects from a key to another key, or to its current material. It uses your own permissions, is safe to repeat, and fails if any value remains." example:"kmsd key move-values alias/old --to alias/new --endpoint https://kms.example.com"`
	RetireMaterial retireCmd            `cmd:"" effect:"destroys" help:"Stop decrypting with the material that a key had before it was rotated, in all Regions. Nothing is destroyed." example:"kmsd key retire-material shop"`
	RotateManaged  keyRotateManagedCmd  `cmd:"" effect:"changes" help:"As an operator, give AWS managed keys such as alias/aws/secretsmanager new material now, in all Regions. Their old ciphertexts stay readable." example:"kmsd key rotate-managed --endpoint https://kms.example.com"`
	ResetAgreement keyResetAgreementCmd `cmd:"" effect:"changes" help:"As the root user of a key's account, allow the operators to run kmsd key reset-policy on it once, within three days." example:"kmsd key reset-agreement arn:aws:kms:us-east-1:222233334444:key/1234abcd-12ab-34cd-56ef-1234567890ab --endpoint https://kms.example.com"`
	ResetPolicy    keyResetPolicyCmd    `cmd:"" effect:"destroys" help:"As an operator, give a customer managed key the default policy. The root user of its account must first run kmsd key reset-agreement." example:"kmsd key reset-policy arn:aws:kms:us-east-1:222233334444:key/1234abcd-12ab-34cd-56ef-1234567890ab --endpoint https://kms.example.com"`
}

type input = kmsclient.Input

// metadata is the part of KeyMetadata that the commands use and print.
type metadata struct {
	ARN         string            `json:"arn"`
	ID          string            `json:"keyId"`
	State       string            `json:"keyState"`
	Spec        awstypes.KeySpec  `json:"keySpec"`
	Usage       awstypes.KeyUsage `json:"keyUsage"`
	Origin      string            `json:"origin"`
	Description string            `json:"description"`
	Created     kmsclient.Time    `json:"creationDate"`
	Deletion    kmsclient.Time    `json:"deletionDate,omitzero"`
	ValidTo     kmsclient.Time    `json:"validTo,omitzero"`
}

// A key is a KMS key's metadata, with a client for its Region.
type key struct {
	metadata
	client       *kmsclient.Client
	regions      regionKeys
	managedByAWS bool
}

// fetchKey makes a call that returns KeyMetadata.
func fetchKey(ctx context.Context, client *kmsclient.Client, operation string, in input) (*key, error) {
	var out struct {
		KeyMetadata struct {
			metadata
			MultiRegionConfiguration regionKeys
			KeyManager               string
		}
	}
	if err := client.Call(ctx, "kms:"+operation, in, &out); err != nil {
		return nil, err
	}
	arn, _ := awstypes.ParseARN(out.KeyMetadata.ARN)
	return &key{out.KeyMetadata.metadata, client.InRegion(arn.Region), out.KeyMetadata.MultiRegionConfiguration, out.KeyMetadata.KeyManager == "AWS"}, nil
}

func describe(ctx context.Context, client *kmsclient.Client, name string) (*key, error) {
	return fetchKey(ctx, client, "DescribeKey", input{"KeyId": kmsclient.KeyID(name)})
}

// call runs an operation on the key. It names the key by its ARN, because an alias may have moved.
func (k *key) call(ctx context.Context, operation string, in input, out any) error {
	members := input{"KeyId": k.ARN}
	maps.Copy(members, in)
	return k.client.Call(ctx, "kms:"+operation, members, out)
}

// refusef returns the error of a command that has changed nothing because of what it found.
func refusef(format string, args ...any) error {
	return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf(format, args...)}
}

// partlyDone reports a failure after an earlier step took effect. Its exit code never says that nothing was changed.
func partlyDone(done string, err error) error {
	err = fmt.Errorf("%w\nDone so far: %s. To finish, run the same command again", err, done)
	if cli.ExitCode(err) == cli.ExitUnknown {
		return err
	}
	return &cli.ExitError{Code: cli.ExitFailed, Err: err}
}

// oneKey is embedded by the commands on an existing key.
type oneKey struct {
	Key string `arg:"" help:"The key's name, alias, ID or ARN."`
	cli.Format
	target.KmsdOnly
}

func (c *oneKey) open(ctx context.Context, std *cli.Streams) (*key, error) {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return nil, err
	}
	return c.openWith(ctx, std, client)
}

func (c *oneKey) openWith(ctx context.Context, std *cli.Streams, client *kmsclient.Client) (*key, error) {
	k, err := describe(ctx, client, c.Key)
	if alias := kmsclient.KeyID(c.Key); err == nil && validAlias(alias) {
		std.NamedKey.ARN = k.ARN
		std.NamedKey.Alias = alias
	}
	return k, err
}
