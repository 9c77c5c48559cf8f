package keycmd

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/text/textfile"
	"github.com/kmsd/kmsd/kms"
)

// maxKeyFile limits the files with a key or a signature.
const maxKeyFile = 64 << 10

var asciiText = regexp.MustCompile(`^[[:print:]\s]*$`)

type importCmd struct {
	newKey
	File string `arg:"" help:"A private key as PEM or DER; an AES key as 32 bytes, hex or base64; or the bytes of an HMAC key. - is standard input."`
	cli.Confirmation
}

// Run imports into an existing key only if that has had no other material, which the cluster checks.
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
	k, isNew, err := c.ensure(ctx, client, "EXTERNAL")
	if err != nil {
		return err
	}
	if !isNew {
		plain, err := k.hasDefaultAccess(ctx)
		if err == nil && !plain {
			err = c.Ask(std, c.alias()+" exists, and may have a policy, grants or tags that let others use your material.")
		}
		if err != nil {
			return err
		}
	}
	if err := k.importMaterial(ctx, material); err != nil {
		return err
	}
	k.State = "Enabled"
	return c.Report(std, k.metadata, "Imported %s: %s", c.alias(), k.ARN)
}

// material returns the file's key as KMS takes it, and sets the type.
func (c *importCmd) material(data []byte) ([]byte, error) {
	specs := []kms.KeySpec{c.spec()}
	if c.Type == "" || c.Type == "signing" {
		specs = append(specs, signingSpecs...)
	}
	text := strings.Join(strings.Fields(textfile.Decode(data)), "")
	if len(data) == kmscrypto.MaterialSize && c.spec() == kms.SymmetricDefault && asciiText.Match(data) {
		return nil, errors.New("these 32 bytes are text: an AES-256 key has 64 hexadecimal digits, or 44 characters in base64")
	}
	candidates := [][]byte{data, pkcs8Of(data)}
	for _, decode := range []func(string) ([]byte, error){hex.DecodeString, base64.StdEncoding.DecodeString} {
		if decoded, err := decode(text); err == nil && c.spec().MacAlgorithms() == nil { // HMAC keys are often text
			candidates = append(candidates, decoded)
		}
	}
	for _, spec := range specs {
		for _, material := range candidates {
			if isMaterial(spec, material) {
				c.Type = string(spec)
				return material, nil
			}
		}
	}
	if strings.Contains(text, "-----BEGIN") {
		return nil, errors.New("this is no unencrypted RSA or ECC private key of a supported size or of that --type; openssl pkcs8 -topk8 -nocrypt converts keys")
	}
	return nil, fmt.Errorf("its %d bytes are no key of type %s: see kmsd key import --help", len(data), c.spec())
}

func isMaterial(spec kms.KeySpec, material []byte) bool {
	secret, _, err := kmscrypto.ImportKey(spec, bytes.Clone(material))
	clear(secret)
	return err == nil && spec.Imports()
}

// pkcs8Of converts PEM, PKCS #1 and SEC 1.
func pkcs8Of(data []byte) []byte {
	der := derOf(data, "PRIVATE KEY")
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		der, _ = x509.MarshalPKCS8PrivateKey(key) // the caller checks the result
	} else if key, err := x509.ParseECPrivateKey(der); err == nil {
		der, _ = x509.MarshalPKCS8PrivateKey(key)
	}
	return der
}

// derOf returns the first PEM block whose type ends in kind, or else the data.
func derOf(data []byte, kind string) []byte {
	for block, rest := pem.Decode(textfile.PEM(data)); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, kind) {
			return block.Bytes
		}
	}
	return data
}

// importMaterial keeps the expiration of material that the key still has.
func (k *key) importMaterial(ctx context.Context, material []byte) error {
	algorithm, wrap := "RSAES_OAEP_SHA_256", wrapWithRSA
	if k.Spec.Asymmetric() {
		algorithm, wrap = "RSA_AES_KEY_WRAP_SHA_256", wrapWithAES
	}
	var out struct{ PublicKey, ImportToken []byte }
	if err := k.call(ctx, "GetParametersForImport", input{"WrappingAlgorithm": algorithm, "WrappingKeySpec": kms.RSA3072}, &out); err != nil {
		return err
	}
	wrapped, err := wrap(out.PublicKey, material)
	if err != nil {
		return fmt.Errorf("wrapping the material: %w", err)
	}
	in := input{"ImportToken": out.ImportToken, "EncryptedKeyMaterial": wrapped, "ExpirationModel": "KEY_MATERIAL_DOES_NOT_EXPIRE"}
	if k.State == "Enabled" && !k.ValidTo.IsZero() {
		in["ExpirationModel"], in["ValidTo"] = "KEY_MATERIAL_EXPIRES", k.ValidTo.Unix()
	}
	return k.call(ctx, "ImportKeyMaterial", in, nil)
}
