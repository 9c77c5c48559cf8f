package keycmd

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// maxKeyFile limits the files with a key or a signature.
const maxKeyFile = 64 << 10

type importCmd struct {
	newKey
	File        string `arg:"" help:"A private key from OpenSSL or OpenSSH; an AES key as 32 bytes, hex or base64; or the bytes of an HMAC key. - is standard input."`
	TrimNewline bool   `xor:"text" help:"For an HMAC key that is text: leave out the file's final newline and its byte-order mark."`
	Exact       bool   `xor:"text" help:"For an HMAC key that is text: use all of the file's bytes, also a final newline or white space."`
	cli.Confirmation
}

// Run imports the file as a key. An existing key must have had no other material, which the cluster checks.
func (c *importCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	data, err := std.ReadFile(ctx, c.File, maxKeyFile)
	if err != nil {
		return err
	}
	defer clear(data)
	material, err := c.material(data)
	if err != nil {
		return cli.Usagef("%s: %w", c.File, err)
	}
	defer clear(material)
	if err := c.confirmOwner(ctx, std, client); err != nil {
		return err
	}
	k, isNew, err := c.ensure(ctx, client, "EXTERNAL")
	if err != nil {
		return err
	}
	if !isNew {
		plain, err := k.hasDefaultAccess(ctx, c.tags())
		if err == nil && !plain {
			err = c.Ask(std, c.alias()+" exists, and may have a policy, grants or tags that let others use your material.")
		}
		if err != nil {
			return err
		}
	}
	err = k.importMaterial(ctx, material, k.expiration())
	switch {
	case err != nil && isNew:
		return fmt.Errorf("%s exists, but its import is not finished; run the same command again: %w", c.alias(), err)
	case kmsclient.Code(err) == awstypes.CodeIncorrectKeyMaterial:
		return fmt.Errorf("%w\n%s", err, k.rotationAdvice(c.Name))
	case err != nil:
		return err
	case !isNew:
		return c.reportState(ctx, std, k)
	}
	k.State = "Enabled"
	return c.report(ctx, std, k, "Imported %s: %s")
}

// confirmOwner asks on a terminal before a team gets the material, which usually protects existing data.
func (c *importCmd) confirmOwner(ctx context.Context, std *cli.Streams, client *kmsclient.Client) error {
	o := (&key{client: client}).findOwner(ctx, c.tags(), nil)
	if o == nil || len(o.Owners) == 0 || !std.Attended() {
		return nil
	}
	return c.Ask(std, safetext.Line("The members of "+o.String()+" can use your material under this name."))
}

// reportState prints the result of an import into an existing key. It reads the state again, because a rotated key works
// only when it has all its materials.
func (c *importCmd) reportState(ctx context.Context, std *cli.Streams, k *key) error {
	k, err := describe(ctx, k.client, k.ARN)
	if err != nil {
		return partlyDone("imported the material", err)
	}
	if k.State == "PendingImport" {
		defer c.announceOwner(ctx, std, k)
		return c.Report(std, k.metadata, "Imported %s: %s\nIts state is still PendingImport. To use it, import its other materials too.", c.alias(), k.ARN)
	}
	return c.report(ctx, std, k, "Imported %s: %s")
}

// expiration returns the import options that keep the expiration of material that the key still has.
func (k *key) expiration() input {
	if k.State != "Enabled" || k.ValidTo.IsZero() {
		return nil
	}
	return input{"ExpirationModel": "KEY_MATERIAL_EXPIRES", "ValidTo": k.ValidTo.Unix()}
}

// importMaterial wraps and imports material. options has further members of the request.
func (k *key) importMaterial(ctx context.Context, material []byte, options input) error {
	algorithm, wrap := "RSAES_OAEP_SHA_256", wrapWithRSA
	if k.Spec.Asymmetric() {
		algorithm, wrap = "RSA_AES_KEY_WRAP_SHA_256", wrapWithAES
	}
	out, err := k.getImportParameters(ctx, algorithm)
	if err != nil {
		return err
	}
	wrapped, err := wrap(out.PublicKey, material)
	if err != nil {
		return fmt.Errorf("wrapping the material: %w", err)
	}
	in := input{"ImportToken": out.ImportToken, "EncryptedKeyMaterial": wrapped, "ExpirationModel": "KEY_MATERIAL_DOES_NOT_EXPIRE"}
	maps.Copy(in, options)
	return k.call(ctx, "ImportKeyMaterial", in, nil)
}

type importParameters struct{ PublicKey, ImportToken []byte }

// getImportParameters outlasts throttling. AWS's quota allows one call in four seconds, but the client
// repeats a throttled call for only three.
func (k *key) getImportParameters(ctx context.Context, algorithm string) (out importParameters, err error) {
	deadline := time.Now().Add(transport.CallTimeout)
	for {
		err = k.call(ctx, "GetParametersForImport", input{"WrappingAlgorithm": algorithm, "WrappingKeySpec": awstypes.RSA3072}, &out)
		if transport.Code(err) != awstypes.CodeThrottling || time.Now().After(deadline) {
			return out, err
		}
	}
}
