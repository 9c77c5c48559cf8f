package keycmd

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/keyfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// publicKey is the response to GetPublicKey.
type publicKey struct {
	KeyId     string
	KeySpec   awstypes.KeySpec
	KeyUsage  awstypes.KeyUsage
	PublicKey []byte
}

func fetchPublicKey(ctx context.Context, client *kmsclient.Client, name string) (key publicKey, err error) {
	err = client.Call(ctx, "kms:GetPublicKey", input{"KeyId": kmsclient.KeyID(name)}, &key)
	if kmsclient.Code(err) == "UnsupportedOperationException" {
		err = fmt.Errorf("%q is a symmetric key, so it neither signs nor has a public key (%w)\nCreate one that does: kmsd key create NAME --type signing", name, err)
	}
	return key, err
}

func readPublicKey(ctx context.Context, std *cli.Streams, path string) (publicKey, error) {
	data, err := std.ReadFile(ctx, path, maxKeyFile)
	if err != nil {
		return publicKey{}, err
	}
	spec, der, err := keyfile.Public(data)
	if err != nil {
		return publicKey{}, cli.Usagef("%s: %w", path, err)
	}
	return publicKey{path, spec, awstypes.SignVerify, der}, nil
}

type publicCmd struct {
	Keys   []string `arg:"" name:"key" help:"The key's name, alias, ID or ARN. --jwks takes several."`
	Output string   `short:"o" placeholder:"FILE" help:"Write to this file. Default: standard output."`
	JWKS   bool     `name:"jwks" help:"Print a JWK set of RSA, NIST or Ed25519 signing keys, for verifying JWTs. Disabled keys are left out. The exit code is 1 if the set is empty."`
	cli.Format
	target.KmsdOnly
}

// Validate checks the keys' names.
func (c *publicCmd) Validate() error {
	switch {
	case c.JWKS:
		return checkNoPrefix(c.Keys)
	case len(c.Keys) > 1:
		return errors.New("only --jwks takes several keys")
	}
	return nil
}

func (c *publicCmd) toFile() bool { return c.Output != "" && c.Output != "-" }

// Run prints the public key.
func (c *publicCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	if c.JWKS {
		return c.printKeySet(ctx, std, client)
	}
	key, err := fetchPublicKey(ctx, client, c.Keys[0])
	if err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: key.PublicKey})
	if c.toFile() {
		if err := encryptcmd.WritePublic(ctx, std, c.Output, text); err != nil {
			return err
		}
	}
	if c.JSON {
		return std.JSON(input{"arn": key.KeyId, "keySpec": key.KeySpec, "keyUsage": key.KeyUsage, "publicKey": string(text)})
	}
	if !c.toFile() {
		_, err = std.Out.Write(text)
	}
	return err
}
