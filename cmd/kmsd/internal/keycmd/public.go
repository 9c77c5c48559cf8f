package keycmd

import (
	"context"
	"encoding/pem"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/keyfile"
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
	Output string `short:"o" placeholder:"FILE" help:"Write the PEM to this file. Default: standard output."`
	oneKey
}

// Run prints the public key.
func (c *publicCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	key, err := fetchPublicKey(ctx, client, c.Key)
	if err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: key.PublicKey})
	toFile := c.Output != "" && c.Output != "-"
	if toFile {
		if err := encryptcmd.WriteOutput(ctx, std, c.Output, text); err != nil {
			return err
		}
	}
	if c.JSON {
		return std.JSON(input{"arn": key.KeyId, "keySpec": key.KeySpec, "keyUsage": key.KeyUsage, "publicKey": string(text)})
	}
	if !toFile {
		_, err = std.Out.Write(text)
	}
	return err
}
