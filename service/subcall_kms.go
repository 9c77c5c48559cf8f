package service

import (
	"context"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	wire "github.com/kmsd/kmsd/wire/kms"
)

// KMS makes a handler's subcalls to KMS: with the caller's permissions and kms:ViaService. Its errors
// are those of Invoke. The key ID "" means the AWS managed key of the handler's service, which the first
// write to use it creates. The handler then runs again.
type KMS struct {
	r               *Request
	account, region string
}

// A Ciphertext is what KMS encrypted for a built-in service.
type Ciphertext struct {
	Blob    []byte
	KeyARN  string
	Managed bool // the key is an AWS managed key
}

// KMS returns KMS in a Region. Bare key IDs and alias names refer to the account.
func (r *Request) KMS(account, region string) KMS { return KMS{r, account, region} }

// Encrypt encrypts up to 4,096 bytes with a symmetric key.
func (k KMS) Encrypt(ctx context.Context, keyID string, context map[string]string, plaintext []byte) (Ciphertext, error) {
	in := &wire.EncryptRequest{KeyId: k.qualify(keyID), EncryptionContext: context, Plaintext: plaintext}
	out, sub, err := k.invoke(ctx, "Encrypt", in)
	if err != nil {
		return Ciphertext{}, err
	}
	return sub.ciphertext(out.(*wire.EncryptResponse).CiphertextBlob), nil
}

// GenerateDataKey returns a new AES-256 key, which the caller must wipe, and its ciphertext.
func (k KMS) GenerateDataKey(ctx context.Context, keyID string, context map[string]string) ([]byte, Ciphertext, error) {
	in := &wire.GenerateDataKeyRequest{KeyId: k.qualify(keyID), EncryptionContext: context, KeySpec: "AES_256"}
	out, sub, err := k.invoke(ctx, "GenerateDataKey", in)
	if err != nil {
		return nil, Ciphertext{}, err
	}
	key := out.(*wire.GenerateDataKeyResponse)
	return key.Plaintext, sub.ciphertext(key.CiphertextBlob), nil
}

// Decrypt decrypts the blob of a Ciphertext, and no other.
func (k KMS) Decrypt(ctx context.Context, context map[string]string, blob []byte) ([]byte, error) {
	out, _, err := k.invoke(ctx, "Decrypt", &wire.DecryptRequest{CiphertextBlob: blob, EncryptionContext: context})
	if err != nil {
		return nil, err
	}
	return out.(*wire.DecryptResponse).Plaintext, nil
}

// CheckDecrypt returns the error that Decrypt would return for a valid ciphertext of the key.
func (k KMS) CheckDecrypt(ctx context.Context, keyID string, context map[string]string) error {
	_, _, err := k.invoke(ctx, "Decrypt", &wire.DecryptRequest{
		KeyId: new(k.qualify(keyID)), EncryptionContext: context, DryRun: new(true), DryRunModifiers: []string{"IGNORE_CIPHERTEXT"},
	})
	if errors.Is(err, errDryRun) {
		return nil
	}
	return err
}

// CheckKeyChange refuses to let a resource leave a key that denies the caller, who could otherwise read
// its later values. Anyone may leave a key that is gone, and the root user one that locks the account out.
func (k KMS) CheckKeyChange(ctx context.Context, current string, context map[string]string) error {
	if k.r.Principal.ARN == awstypes.RootARN(k.account) {
		return nil
	}
	err := k.CheckDecrypt(ctx, current, context)
	refused, ok := errors.AsType[*awstypes.Error](err)
	if !ok {
		return err
	}
	switch refused.Code {
	case awstypes.CodeAccessDenied, awstypes.CodeThrottling, awstypes.CodeInternal, awstypes.CodeServiceUnavailable: // denied, or not decided
		return err
	}
	return nil
}

// KeyARN returns the ARN of the key that keyID names, or "" if there is none. It needs no permission,
// so it reveals nothing about other accounts: their key ARNs are returned unchecked, and their aliases
// are not resolved.
func (k KMS) KeyARN(keyID string) string {
	lookup := Request{Call: &Call{Region: k.region, Principal: awstypes.Principal{Account: k.account}}, View: k.r.View}
	id := k.orDefault(keyID)
	key, err := lookup.resolveKey(&keyRule{Aliases: true, id: func(any) string { return id }}, nil)
	if err != nil || key.aliasARN != "" {
		return ""
	}
	return key.ARN
}

func (k KMS) invoke(ctx context.Context, operation string, in any) (any, *Request, error) {
	return k.r.invoke(ctx, Subcall{Service: kmsService, Operation: operation, Region: k.region}, in)
}

func (k KMS) orDefault(keyID string) string {
	if keyID == "" {
		return awstypes.ManagedAliasPrefix + k.r.Service
	}
	return keyID
}

// qualify returns an identifier by which the caller, who may belong to another account, names the key.
func (k KMS) qualify(keyID string) string {
	keyID = k.orDefault(keyID)
	switch {
	case k.account == k.r.Principal.Account || strings.HasPrefix(keyID, "arn:"):
		return keyID
	case strings.HasPrefix(keyID, awstypes.AliasPrefix):
		return awstypes.AliasARN(k.region, k.account, keyID)
	}
	return awstypes.KeyARN(k.region, k.account, keyID)
}

// ciphertext describes a blob that the call's key encrypted.
func (r *Request) ciphertext(blob []byte) Ciphertext {
	key := &r.Keys[0]
	return Ciphertext{Blob: blob, KeyARN: key.ARN, Managed: key.Manager == awstypes.ManagerAWS}
}
