package valuecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// Secret is "kmsd secret".
type Secret struct {
	Put      secretPut      `cmd:"" effect:"changes" help:"Store a secret, a new version of it, or some of its fields. The value comes from standard input, a file or a hidden prompt. If you may read the secret, a repeated command adds no version, and an outdated file undoes neither a rotation that is turned on nor a change in the last ten versions." example:"kmsd secret put shop/env --env-file shop.env --key shop"`
	Edit     secretEdit     `cmd:"" effect:"changes" help:"Edit a secret's fields in $VISUAL or $EDITOR, and store only the changed ones." example:"kmsd secret edit shop/env"`
	Get      secretGet      `cmd:"" effect:"reads" help:"Print a secret's value, or one of its fields." example:"kmsd secret get shop/env --field DB_PASSWORD"`
	List     secretList     `cmd:"" effect:"reads" help:"List secrets, without their values." example:"kmsd secret list shop/"`
	History  secretHistory  `cmd:"" effect:"reads" help:"List a secret's versions, newest first." example:"kmsd secret history shop/env"`
	Diff     secretDiff     `cmd:"" effect:"reads" help:"Name the fields that differ between two secrets, versions or prefixes, without their values." example:"kmsd secret diff staging/env shop/env"`
	Find     secretFind     `cmd:"" effect:"reads" help:"Name the secrets that contain a value or a field. The audit log records you as a reader of each that is searched. The exit code is 1 if one cannot be read." example:"kmsd secret find shop/ --field DB_PASSWORD"`
	Rotate   secretRotate   `cmd:"" effect:"changes" help:"Rotate a secret or one of its fields, and wait for the result. The built-in function only stores a random password: it changes no database." example:"kmsd secret rotate shop/env --field SESSION_KEY --every 30d"`
	Rollback secretRollback `cmd:"" effect:"destroys" help:"Make the previous version of a secret current." example:"kmsd secret rollback shop/env"`
	Delete   secretDelete   `cmd:"" effect:"destroys" help:"Name a secret's recent readers, and delete it after a recovery window." example:"kmsd secret delete shop/env"`
	Undelete secretUndelete `cmd:"" effect:"changes" help:"Cancel a secret's deletion." example:"kmsd secret undelete shop/env"`
}

const secretNotFound = "ResourceNotFoundException"

// oneSecret is embedded by the commands on one secret.
type oneSecret struct {
	Name string `arg:"" help:"The secret's name or ARN."`
	common
}

// asAsked names a version as the user did, for suggested commands. Only an ARN finds a secret of another account or Region.
func (c *oneSecret) asAsked(v stored) stored {
	v.Name = c.Name
	return v
}

type secretResponse struct {
	Name, ARN, VersionId, SecretString string
	SecretBinary                       []byte
}

func (r secretResponse) stored() stored {
	return stored{Name: r.Name, ARN: r.ARN, Version: r.VersionId, data: append(r.SecretBinary, r.SecretString...), binary: r.SecretBinary != nil}
}

// versionID matches every ID of a version, and the labels that are as long.
var versionID = lazyre.New(`(?s)^.{32,64}$`)

// getSecret returns the version with an ID or a label, or the current one if version is nil.
func getSecret(ctx context.Context, client *kmsclient.Client, name string, version *string) (v stored, err error) {
	mayBeID := version != nil && versionID.MatchString(*version)
	if mayBeID {
		v, err = getVersion(ctx, client, name, *version)
	}
	if !mayBeID || kmsclient.Code(err) == secretNotFound {
		in := input{"SecretId": name}
		if version != nil {
			in["VersionStage"] = version
		}
		v, err = getSecretValue(ctx, client, in)
	}
	if version != nil && kmsclient.Code(err) == secretNotFound {
		err = fmt.Errorf("%w\nTo see its versions: kmsd secret history NAME", err)
	}
	if err != nil {
		return stored{}, fmt.Errorf("reading the secret %q: %w", name, err)
	}
	return v, nil
}

// getVersion reads a version by its ID.
func getVersion(ctx context.Context, client *kmsclient.Client, name, id string) (stored, error) {
	return getSecretValue(ctx, client, input{"SecretId": name, "VersionId": id})
}

func getSecretValue(ctx context.Context, client *kmsclient.Client, in input) (stored, error) {
	var out secretResponse
	err := client.Call(ctx, "secretsmanager:GetSecretValue", in, &out)
	return out.stored(), err
}

type secretGet struct {
	Field   *string `placeholder:"NAME" help:"Print only this field of a JSON object."`
	Env     bool    `help:"Print the fields as a .env file for kmsd secret put --env-file. Do not give it to docker run or kubectl, which keep the quotes as part of the values."`
	Version *string `placeholder:"ID" help:"A version or label from kmsd secret history, such as AWSPREVIOUS. Default: the current one."`
	oneSecret
}

// Run prints the value.
func (c *secretGet) Run(ctx context.Context, std *cli.Streams) error {
	if c.Env && (c.JSON || c.Field != nil) {
		return cli.Usagef("--env prints all fields as a .env file, so it cannot be used with --json or --field")
	}
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	v, err := getSecret(ctx, client, c.Name, c.Version)
	if err == nil && c.Field != nil {
		v.data, err = v.field(*c.Field)
	}
	if err != nil {
		return err
	}
	if c.Env {
		v.data, err = v.asEnvFile(std)
		if err != nil {
			return fmt.Errorf("%w\nTo print the secret as it is stored, leave out --env, or use --json", err)
		}
	}
	return c.printValue(std, v)
}

type secretList struct {
	Prefix string `arg:"" optional:"" help:"Only secrets whose names begin with this."`
	common
}

type listedSecret struct {
	Name     string         `json:"name"`
	ARN      string         `json:"arn"`
	Key      string         `json:"kmsKeyId"`
	Changed  kmsclient.Time `json:"lastChangedDate"`
	Deleted  kmsclient.Time `json:"deletedDate,omitzero"`
	Rotation string         `json:"rotation,omitempty"`
}

// Run includes the secrets that can still be undeleted.
func (c *secretList) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	in, all := input{"IncludePlannedDeletion": true, "MaxResults": 100}, []listedSecret{}
	if c.Prefix != "" {
		in["Filters"] = []input{{"Key": "name", "Values": []string{c.Prefix}}}
	}
	for page, err := range kmsclient.Pages[struct{ SecretList []secretMetadata }](ctx, client, "secretsmanager:ListSecrets", in) {
		if err != nil {
			return err
		}
		for _, s := range page.SecretList {
			s.Rotation = s.rotationState()
			all = append(all, s.listedSecret)
		}
	}
	slices.SortFunc(all, func(a, b listedSecret) int { return strings.Compare(a.Name, b.Name) })
	rows := [][]string{{"NAME", "KEY", "CHANGED", "DELETED", "ROTATION"}}
	for i, s := range all {
		all[i].Key = cmp.Or(s.Key, "alias/aws/secretsmanager")
		rows = append(rows, []string{s.Name, all[i].Key, s.Changed.String(), s.Deleted.String(), cmp.Or(s.Rotation, "-")})
	}
	if slices.ContainsFunc(all, func(s listedSecret) bool { return s.Rotation == rotationFailed }) {
		warnf(std, "a rotation has failed: kmsd secret rotate NAME tries it again, and reports the result")
	}
	if !c.JSON {
		std.ShowNames(ctx, client, rows, slices.Index(rows[0], "KEY"))
	}
	return c.List(std, input{"secrets": all}, rows)
}

type secretUndelete struct{ oneSecret }

// Run cancels the deletion.
func (c *secretUndelete) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	var out stored
	if err := client.Call(ctx, "secretsmanager:RestoreSecret", input{"SecretId": c.Name}, &out); err != nil {
		return err
	}
	return c.Report(std, out, "%s can be read again.", out.Name)
}
