package keycmd

import (
	"context"
	"encoding/pem"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/kms"
)

var signingSpecs = []kms.KeySpec{
	kms.ECCNistP256, kms.ECCNistP384, kms.ECCNistP521, kms.ECCSecgP256K1, kms.ECCNistEdwards25519,
	kms.RSA2048, kms.RSA3072, kms.RSA4096, kms.MLDSA44, kms.MLDSA65, kms.MLDSA87,
}

// publicKey is the response to GetPublicKey.
type publicKey struct {
	KeyId     string
	KeySpec   kms.KeySpec
	KeyUsage  kms.KeyUsage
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
	der := derOf(data, "PUBLIC KEY")
	for _, spec := range signingSpecs {
		if _, err := kmscrypto.ParsePublicKey(spec, der); err == nil {
			return publicKey{path, spec, kms.SignVerify, der}, nil
		}
	}
	return publicKey{}, cli.Usagef("%s has no public key for signatures, as PEM or DER: kmsd key public prints one", path)
}

type publicCmd struct{ oneKey }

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
	if c.JSON {
		return std.JSON(input{"arn": key.KeyId, "keySpec": key.KeySpec, "keyUsage": key.KeyUsage, "publicKey": string(text)})
	}
	_, err = std.Out.Write(text)
	return err
}
