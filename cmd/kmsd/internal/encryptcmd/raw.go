package encryptcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/keyfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

const (
	// The limits of the operations Encrypt and Decrypt, in bytes.
	maxRawPlaintext  = 4096
	maxRawCiphertext = 6144
	// minRawCiphertext is below the size of any ciphertext, and above what binary data decodes to by chance.
	minRawCiphertext = 32
	// maxRawInput leaves room for a ciphertext in any text encoding.
	maxRawInput = 64 << 10

	symmetricAlgorithm  = "SYMMETRIC_DEFAULT"
	defaultRSAAlgorithm = "RSAES_OAEP_SHA_256"
)

// RawFormat is embedded by the commands that can use the API's own ciphertexts instead of envelopes.
type RawFormat struct {
	Raw       bool    `help:"Use a ciphertext of the KMS API or of an RSA key, for up to 4,096 bytes. The server sees the plaintext, so an endpoint must be set. Decrypting needs the whole --context."`
	Algorithm *string `enum:"SYMMETRIC_DEFAULT,RSAES_OAEP_SHA_256,RSAES_OAEP_SHA_1" placeholder:"NAME" help:"With --raw: SYMMETRIC_DEFAULT, RSAES_OAEP_SHA_256 (the default for RSA keys) or RSAES_OAEP_SHA_1."`
}

func (f *RawFormat) check(keys []string) error {
	switch {
	case !f.Raw && f.Algorithm != nil:
		return errors.New("--algorithm needs --raw")
	case f.Raw && len(keys) > 1:
		return errors.New("--raw takes only one --key")
	}
	return nil
}

// A rawConversion turns a command's whole input into its output.
type rawConversion func(context.Context, *kmsclient.Client, []byte) ([]byte, error)

// convertRaw runs a command with --raw. The server sees the plaintext, so the endpoint never defaults to AWS.
func convertRaw(ctx context.Context, std *cli.Streams, c *target.KmsdOrAWS, in *fileInput, out fileOutput, convert rawConversion) error {
	remote := target.KmsdOnly{ClientServer: c.ClientServer, Region: c.Region}
	client, err := remote.Connect(ctx, std)
	if err != nil {
		return err
	}
	in.promptOnTerminal(std)
	data, err := cli.Interruptible(ctx, func() ([]byte, error) { return io.ReadAll(io.LimitReader(in, maxRawInput+1)) })
	defer clear(data)
	if err != nil {
		return err
	}
	if len(data) == 0 {
		return cli.Usagef("%s is empty", in.name)
	}
	result, err := convert(ctx, client, data)
	defer clear(result)
	if kmsclient.OutcomeOf(err) != kmsclient.Failed {
		err = &cli.ExitError{Code: cli.ExitFailed, Err: err} // a failed call exits as it does without --raw
	}
	if err != nil {
		return in.blame(err)
	}
	if _, err := out.Write(result); err != nil {
		return err
	}
	return out.commit(ctx)
}

// request returns the members that Encrypt and Decrypt share. key may be empty.
func (f *RawFormat) request(ctx context.Context, client *kmsclient.Client, key string, entries ContextEntries) (kmsclient.Input, error) {
	algorithm, err := f.algorithmFor(ctx, client, key)
	if err != nil {
		return nil, err
	}
	if algorithm != symmetricAlgorithm && (key == "" || len(entries) > 0) {
		return nil, cli.Usagef("RSA needs --key, and takes no --context")
	}
	in := kmsclient.Input{"EncryptionAlgorithm": algorithm}
	if key != "" {
		in["KeyId"] = kmsclient.KeyID(key)
	}
	if len(entries) > 0 {
		in["EncryptionContext"] = entries
	}
	return in, nil
}

// algorithmFor returns --algorithm, or the key's default. A key that the caller may not describe counts as symmetric.
func (f *RawFormat) algorithmFor(ctx context.Context, client *kmsclient.Client, key string) (string, error) {
	if f.Algorithm != nil {
		return *f.Algorithm, nil
	}
	if key == "" {
		return symmetricAlgorithm, nil
	}
	var out struct {
		KeyMetadata struct{ EncryptionAlgorithms []string }
	}
	err := client.Call(ctx, "kms:DescribeKey", kmsclient.Input{"KeyId": kmsclient.KeyID(key)}, &out)
	switch {
	case err != nil && kmsclient.CauseOf(err) != kmsclient.AccessDenied:
		return "", err
	case slices.Contains(out.KeyMetadata.EncryptionAlgorithms, defaultRSAAlgorithm):
		return defaultRSAAlgorithm, nil
	}
	return symmetricAlgorithm, nil
}

func (c *Encrypt) encryptRaw(ctx context.Context, client *kmsclient.Client, plaintext []byte) ([]byte, error) {
	if len(plaintext) > maxRawPlaintext {
		return nil, cli.Usagef("--raw encrypts at most 4,096 bytes: for more, leave it out and use a symmetric key")
	}
	in, err := c.request(ctx, client, c.Key[0], c.Context)
	if err != nil {
		return nil, err
	}
	in["Plaintext"] = plaintext
	var out struct{ CiphertextBlob []byte }
	err = client.Call(ctx, "kms:Encrypt", in, &out)
	return out.CiphertextBlob, explainRaw(err, in, c.Key)
}

func (c *Decrypt) decryptRaw(ctx context.Context, client *kmsclient.Client, data []byte) ([]byte, error) {
	if _, err := envelope.Open(bytes.NewReader(data)); err == nil {
		return nil, cli.Usagef("it is a file in the AWS Encryption SDK's format: leave out --raw")
	}
	ciphertext := decodeCiphertext(data)
	if err := whyNoCiphertext(ciphertext); err != nil {
		return nil, err
	}
	if len(data) > maxRawInput || len(ciphertext) > maxRawCiphertext {
		return nil, cli.Usagef("it is too long for a ciphertext of the KMS API")
	}
	plaintext, err := c.callDecrypt(ctx, client, ciphertext)
	if err != nil && isAWSCiphertext(ciphertext) && !client.Target().IsAWS() {
		return nil, adviseAWS(err, awsCiphertextAdvice)
	}
	return plaintext, err
}

func (c *Decrypt) callDecrypt(ctx context.Context, client *kmsclient.Client, ciphertext []byte) ([]byte, error) {
	in, err := c.request(ctx, client, cmp.Or(c.Key...), c.Context)
	if err != nil {
		return nil, err
	}
	in["CiphertextBlob"] = ciphertext
	var out struct{ Plaintext []byte }
	err = client.Call(ctx, "kms:Decrypt", in, &out)
	return out.Plaintext, explainRaw(err, in, c.Key)
}

// decodeCiphertext accepts binary data, base64, hex and the output of the AWS CLI.
func decodeCiphertext(data []byte) []byte {
	for _, decoded := range keyfile.Decodings(data, "CiphertextBlob")[1:] { // the first is data itself
		if len(decoded) >= minRawCiphertext {
			return decoded
		}
	}
	return data
}

var printable = lazyre.New(`^[[:print:]\s]+$`)

// whyNoCiphertext refuses text that was not decoded, because every ciphertext is binary.
func whyNoCiphertext(data []byte) error {
	if err := textfile.CheckEncoding(data); err != nil {
		return cli.Usagef("%v", err)
	}
	switch text := textfile.Decode(data); {
	case strings.HasPrefix(text, "vault:v"):
		return cli.Usagef("it is a ciphertext of Vault's transit engine, which only Vault can decrypt")
	case printable.MatchString(text):
		return cli.Usagef("it is text, but not one whole ciphertext in base64, in hex or in the AWS CLI's output\n" +
			"Pass only the ciphertext, or decode it first")
	}
	return nil
}

// explainRaw adds the likely causes to a refusal, since KMS does not say why a decryption has failed.
func explainRaw(err error, request kmsclient.Input, keys []string) error {
	algorithm := request["EncryptionAlgorithm"]
	switch kmsclient.Code(err) {
	case awstypes.CodeIncorrectKey:
		return SuggestMovedAlias(err, keys...)
	case awstypes.CodeInvalidKeyUsage:
		return fmt.Errorf("%w\nThe key must be for encryption. For an RSA key that you may not describe, pass --algorithm %s", err, defaultRSAAlgorithm)
	case awstypes.CodeInvalidCiphertext:
		advice := "Check that the data is complete, and was encrypted with this key and algorithm"
		switch algorithm {
		case symmetricAlgorithm:
			advice = "Pass the whole encryption context with --context, and check the Region. For RSA, pass --key and --algorithm"
		case defaultRSAAlgorithm:
			advice = "OpenSSL's OAEP padding defaults to SHA-1: try --algorithm RSAES_OAEP_SHA_1. PKCS #1 v1.5 padding is not supported\n" +
				"Neither is Java's default for OAEP with SHA-256, whose MGF1 uses SHA-1: the sender must set both in an OAEPParameterSpec"
		}
		return SuggestMovedAlias(fmt.Errorf("it cannot be decrypted: %w\n%s", err, advice), keys...)
	}
	return err
}
