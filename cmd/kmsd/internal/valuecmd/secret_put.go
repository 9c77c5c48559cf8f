package valuecmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const (
	maxSecret  = 64 << 10
	maxEnvFile = 1 << 20
)

type secretPut struct {
	New     bool    `xor:"exists" help:"Only create the secret. If it exists, change nothing and fail."`
	Replace bool    `xor:"exists" help:"Store a whole value even if that removes a field, or brings back a field or value of the last ten versions. It still changes nothing that is rotated."`
	EnvFile *string `xor:"source" placeholder:"FILE" help:"Store the variables of a .env file as a JSON object, for kmsd run. They replace all earlier fields."`
	envFileFlags
	valueSource
	fieldFlags
	oneSecret
	// binary is set if the value is the current SecretBinary, which must stay one even if it is valid text.
	binary bool
}

// Run stores a whole value, or changes fields.
func (c *secretPut) Run(ctx context.Context, std *cli.Streams) error {
	if c.EnvFile == nil && (c.Expand || c.NoExpand) {
		return cli.Usagef("--expand and --no-expand need --env-file")
	}
	if c.From == nil && c.FromVersion != nil {
		return cli.Usagef("--from-version needs --from")
	}
	if c.New && (len(c.RemoveField) > 0 || strings.HasPrefix(c.Name, "arn:")) {
		return cli.Usagef("--new creates a secret, so it cannot be used with an ARN or --remove-field")
	}
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	if c.Field != nil || len(c.RemoveField) > 0 || c.Generate || c.From != nil {
		return c.putFields(ctx, std, client)
	}
	value, err := c.value(ctx, std)
	if err != nil {
		return err
	}
	if c.New {
		if err := c.checkEnd(std, value, func() ([]byte, error) { return nil, nil }); err != nil {
			return err
		}
		return c.putNew(ctx, std, client, value)
	}
	return c.putWhole(ctx, std, client, value)
}

// putWhole adds no version for an unchanged value, so that a repeated command keeps the version to roll back to.
func (c *secretPut) putWhole(ctx context.Context, std *cli.Streams, client *kmsclient.Client, value []byte) error {
	current, err := getSecret(ctx, client, c.Name, nil)
	if err != nil && kmsclient.Code(err) == "" { // a writer need not be allowed to read
		return err
	}
	if err := c.checkEnd(std, value, func() ([]byte, error) { return current.data, nil }); err != nil {
		return err
	}
	unchanged := bytes.Equal(current.data, value)
	if unchanged && c.hasKey(ctx, client, current) {
		return c.keepVersion(ctx, std, client, current)
	}
	seemsNew := kmsclient.Code(err) == secretNotFound
	unreadable := err != nil && !seemsNew
	if !seemsNew {
		if err := c.checkRotation(ctx, client, current, stored{data: value}); err != nil {
			return err
		}
	}
	if err := c.confirmUndoing(ctx, std, client, current, value); err != nil {
		return err
	}
	c.warnOfAddedFields(std, current, stored{data: value})
	c.binary = unchanged && current.binary
	response, created, err := c.write(ctx, client, value, seemsNew)
	if err != nil {
		return err
	}
	written := response.stored()
	written.data = value
	if !created {
		secret := warnOfReplicas(ctx, std, client, written.ARN)
		if !unreadable {
			asked := c.asAsked(written)
			reportPut(std, findReplaced(ctx, std, client, current, asked, secret), asked, secret)
		}
	}
	return c.Report(std, written, "Stored %s as version %s.", written.Name, written.Version)
}

// putNew calls only CreateSecret, so that no failure or race can make it replace a value.
func (c *secretPut) putNew(ctx context.Context, std *cli.Streams, client *kmsclient.Client, value []byte) error {
	var out secretResponse
	err := client.Call(ctx, "secretsmanager:CreateSecret", c.request("Name", value), &out)
	if kmsclient.Code(err) == "ResourceExistsException" {
		return refusedf("the secret %q already exists, so nothing was changed", c.Name)
	}
	if err != nil {
		return err
	}
	return c.Report(std, out.stored(), "Stored %s as version %s.", out.Name, out.VersionId)
}

func (c *secretPut) value(ctx context.Context, std *cli.Streams) ([]byte, error) {
	if c.EnvFile != nil {
		return c.readEnvFile(ctx, std)
	}
	return c.readVerbatim(ctx, std, maxSecret)
}

func encodeFields(fields map[string]string) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(fields) // strings can always be encoded
	return bytes.TrimSpace(text.Bytes())
}

// hasKey reports whether --key needs no new version, because it alone opens the current one.
func (c *secretPut) hasKey(ctx context.Context, client *kmsclient.Client, current stored) bool {
	if c.Key == nil {
		return true
	}
	key, resolved := client.KeyARN(ctx, *c.Key)
	versions, listed := versionsOf(ctx, client, current.ARN)
	return errors.Join(resolved, listed) == nil && slices.Equal(findVersion(versions, current.Version).Keys, []string{key})
}

// keepVersion changes at most the name by which the secret refers to its key.
func (c *secretPut) keepVersion(ctx context.Context, std *cli.Streams, client *kmsclient.Client, current stored) error {
	secret := warnOfReplicas(ctx, std, client, current.ARN)
	if c.Key == nil || (secret != nil && secret.Key == kmsclient.KeyID(*c.Key)) {
		return c.Report(std, current, "%s already has this value, as version %s.", current.Name, current.Version)
	}
	in := input{"SecretId": current.ARN, "KmsKeyId": kmsclient.KeyID(*c.Key), "ClientRequestToken": kmsclient.NewToken()}
	if err := client.Call(ctx, "secretsmanager:UpdateSecret", in, nil); err != nil {
		return err
	}
	return c.Report(std, current, "%s now names its key %s, and keeps version %s.", current.Name, *c.Key, current.Version)
}

// write changes the value and the key in one call.
func (c *secretPut) write(ctx context.Context, client *kmsclient.Client, value []byte, seemsNew bool) (out secretResponse, created bool, err error) {
	update := "PutSecretValue"
	if c.Key != nil {
		update = "UpdateSecret"
	}
	call := func(operation, nameMember string) error {
		return client.Call(ctx, "secretsmanager:"+operation, c.request(nameMember, value), &out)
	}
	if isARN := strings.HasPrefix(c.Name, "arn:"); isARN || !seemsNew {
		if err = call(update, "SecretId"); isARN || kmsclient.Code(err) != secretNotFound {
			return out, false, err
		}
	}
	err = call("CreateSecret", "Name")
	created = err == nil
	if kmsclient.Code(err) == "ResourceExistsException" {
		err = call(update, "SecretId")
	}
	return out, created, err
}

// request returns the input of a call that stores a value. nameMember is the member that names the secret.
func (c *secretPut) request(nameMember string, value []byte) input {
	in := input{nameMember: c.Name, "ClientRequestToken": kmsclient.NewToken()}
	if utf8.Valid(value) && !c.binary {
		in["SecretString"] = string(value)
	} else {
		in["SecretBinary"] = value
	}
	if c.Key != nil {
		in["KmsKeyId"] = kmsclient.KeyID(*c.Key)
	}
	return in
}
