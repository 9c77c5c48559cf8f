package keycmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Sign is "kmsd sign".
type Sign struct {
	Key string `required:"" placeholder:"KEY" help:"The signing key's name, alias, ID or ARN."`
	encryptcmd.FileStreams
	target.KmsdOnly
}

// Run writes the signature.
func (c *Sign) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	return c.Derive(ctx, std, func(file io.Reader) ([]byte, error) {
		key, err := fetchPublicKey(ctx, client, c.Key)
		if err != nil {
			return nil, err
		}
		m, err := key.messageOf(file)
		if err != nil {
			return nil, err
		}
		return m.sign(ctx, client, key.KeyId)
	})
}

// Verify is "kmsd verify".
type Verify struct {
	File      string `arg:"" optional:"" default:"-" help:"The signed file. Default: standard input."`
	Key       string `xor:"key" required:"" placeholder:"KEY" help:"The signing key's name, alias, ID or ARN. It must be enabled."`
	PublicKey string `xor:"key" required:"" placeholder:"FILE" help:"Instead of --key, verify offline with this public key or certificate. The certificate itself is not checked."`
	Signature string `required:"" placeholder:"FILE" help:"The signature from kmsd sign, OpenSSL, WebCrypto, Vault or the AWS CLI: binary, hex or base64."`
	cli.Format
	target.KmsdOnly
}

// Run verifies the signature, and fails if it is invalid.
func (c *Verify) Run(ctx context.Context, std *cli.Streams) error {
	if c.File == "-" && (c.Signature == "-" || c.PublicKey == "-" || std.Interactive()) {
		return cli.Usagef("name the signed file")
	}
	std.ReserveInputFor(c.File, c.Signature)
	key, err := c.key(ctx, std)
	if err != nil {
		return err
	}
	signature, err := std.ReadFile(ctx, c.Signature, maxKeyFile)
	if err != nil {
		return err
	}
	if err := key.checkUsage(); err != nil {
		return err
	}
	v, err := newVerifier(key, signature)
	if err != nil {
		return encryptcmd.SuggestMovedAlias(fmt.Errorf("%s: %w", c.Signature, err), c.Key)
	}
	algorithm, err := cli.Interruptible(ctx, func() (awstypes.SigningAlgorithm, error) {
		file, err := std.Open(c.File)
		if err != nil {
			return "", err
		}
		defer file.Close()
		return v.verify(file)
	})
	if errors.Is(err, errInvalidSignature) {
		return encryptcmd.SuggestMovedAlias(err, c.Key)
	}
	if err != nil {
		return err
	}
	return c.Report(std, input{"valid": true, "key": key.KeyId, "algorithm": algorithm}, "The signature is valid.")
}

func (c *Verify) key(ctx context.Context, std *cli.Streams) (publicKey, error) {
	if c.PublicKey != "" {
		return readPublicKey(ctx, std, c.PublicKey)
	}
	client, err := c.Connect(ctx, std)
	if err != nil {
		return publicKey{}, err
	}
	key, err := fetchPublicKey(ctx, client, c.Key)
	if err != nil {
		return publicKey{}, err
	}
	return key, c.checkState(ctx, client, key.KeyId)
}

// checkState refuses a key with which the API's Verify would not work, although GetPublicKey does. It passes a caller
// who may not describe the key. Policies can test the alias of a request, so it names the key as the user did.
func (c *Verify) checkState(ctx context.Context, client *kmsclient.Client, arn string) error {
	k, err := describe(ctx, client, c.Key)
	switch {
	case kmsclient.CauseOf(err) == kmsclient.AccessDenied:
		return nil
	case err != nil:
		return err
	case k.ARN != arn:
		return fmt.Errorf("%q has just moved to another key: run the command again", c.Key)
	case k.State == "Enabled", k.State == "Updating":
		return nil
	}
	return fmt.Errorf("%q is in the state %s, so its signatures are not accepted\n"+
		"If you trust this signature anyway, use --public-key with the output of: kmsd key public %s", c.Key, k.State, k.ARN)
}
