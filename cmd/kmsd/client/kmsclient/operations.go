package kmsclient

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// DataKey is a secret and its ciphertext under a KMS key. The caller wipes Plaintext.
type DataKey struct {
	Plaintext, Ciphertext []byte
	// KeyARN is the ARN of the KMS key, also if the call named an alias.
	KeyARN string
	// MaterialID identifies the key material, which changes when the key is rotated. It is empty
	// after Encrypt, and for keys or services that do not report it.
	MaterialID string
}

// GenerateDataKey returns a random secret of size bytes, and its ciphertext. key is a key ID, an
// alias, the ARN of either, or a bare name.
func (c *Client) GenerateDataKey(ctx context.Context, key string, size int, encryptionContext map[string]string) (DataKey, error) {
	out, err := byName(key, func(key string) (*kms.GenerateDataKeyOutput, error) {
		r := request{action: "GenerateDataKey", key: key, context: encryptionContext}
		in := &kms.GenerateDataKeyInput{KeyId: &key, NumberOfBytes: aws.Int32(int32(size)), EncryptionContext: encryptionContext}
		return invoke(ctx, c, r, in, c.api.GenerateDataKey)
	})
	if err != nil {
		return DataKey{}, err
	}
	if len(out.Plaintext) != size {
		clear(out.Plaintext)
		return DataKey{}, &Error{message: fmt.Sprintf("KMS returned a data key of %d bytes instead of %d", len(out.Plaintext), size)}
	}
	return DataKey{out.Plaintext, out.CiphertextBlob, aws.ToString(out.KeyId), aws.ToString(out.KeyMaterialId)}, nil
}

// Encrypt encrypts a secret of up to 4,096 bytes. The result's Plaintext is the argument.
func (c *Client) Encrypt(ctx context.Context, key string, plaintext []byte, encryptionContext map[string]string) (DataKey, error) {
	out, err := byName(key, func(key string) (*kms.EncryptOutput, error) {
		r := request{action: "Encrypt", key: key, context: encryptionContext}
		in := &kms.EncryptInput{KeyId: &key, Plaintext: plaintext, EncryptionContext: encryptionContext}
		return invoke(ctx, c, r, in, c.api.Encrypt)
	})
	if err != nil {
		return DataKey{}, err
	}
	return DataKey{Plaintext: plaintext, Ciphertext: out.CiphertextBlob, KeyARN: aws.ToString(out.KeyId)}, nil
}

// Decrypt decrypts a ciphertext of the given key. If key is empty, the ciphertext selects the key,
// in the configured Region.
func (c *Client) Decrypt(ctx context.Context, key string, ciphertext []byte, encryptionContext map[string]string) (DataKey, error) {
	r := request{action: "Decrypt", key: key, context: encryptionContext}
	in := &kms.DecryptInput{CiphertextBlob: ciphertext, EncryptionContext: encryptionContext}
	if key != "" {
		in.KeyId = &key
	}
	out, err := invoke(ctx, c, r, in, c.api.Decrypt)
	if err != nil {
		return DataKey{}, err
	}
	return DataKey{out.Plaintext, ciphertext, aws.ToString(out.KeyId), aws.ToString(out.KeyMaterialId)}, nil
}

// KeyARN returns the ARN of the key that an alias or ID names. It needs kms:DescribeKey.
func (c *Client) KeyARN(ctx context.Context, key string) (string, error) {
	out, err := byName(key, func(key string) (*kms.DescribeKeyOutput, error) {
		return invoke(ctx, c, request{action: "DescribeKey", key: key}, &kms.DescribeKeyInput{KeyId: &key}, c.api.DescribeKey)
	})
	if err != nil {
		return "", err
	}
	if out.KeyMetadata == nil {
		return "", &Error{message: "KMS returned no description of the key"}
	}
	return aws.ToString(out.KeyMetadata.Arn), nil
}
