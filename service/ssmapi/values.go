package ssmapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"strings"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/service"
	base "github.com/kmsd/kmsd/wire"
)

const defaultKey = "alias/aws/ssm"

func encryptionContext(arn string) map[string]string { return map[string]string{"PARAMETER_ARN": arn} }

// storeValue sets the value of a new version. It encrypts a SecureString with the caller's rights.
func storeValue(ctx context.Context, r *service.Request, v *fsm.ParameterVersion, value string) error {
	plaintext := []byte(value)
	if v.Type != typeSecure {
		v.Value = plaintext
		return nil
	}
	return encryptValue(ctx, r, v, plaintext)
}

// encryptValue sets the value of a SecureString, and wipes the plaintext.
func encryptValue(ctx context.Context, r *service.Request, v *fsm.ParameterVersion, plaintext []byte) error {
	defer crypto.Wipe(plaintext)
	v.KeyID = cmp.Or(v.KeyID, defaultKey)
	encrypt := encryptStandard
	if v.Advanced {
		encrypt = encryptAdvanced
	}
	encrypted, err := encrypt(ctx, r, v, plaintext)
	v.Value, v.KeyARN = encrypted.Blob, encrypted.KeyARN
	return keyError(err)
}

func encryptStandard(ctx context.Context, r *service.Request, v *fsm.ParameterVersion, plaintext []byte) (service.Ciphertext, error) {
	return r.KMS(v.Account, v.Region).Encrypt(ctx, v.KeyID, encryptionContext(v.ARN()), plaintext)
}

// encryptAdvanced returns an Encryption SDK message as the Blob.
func encryptAdvanced(ctx context.Context, r *service.Request, v *fsm.ParameterVersion, plaintext []byte) (service.Ciphertext, error) {
	bound := encryptionContext(v.ARN())
	dataKey, out, err := r.KMS(v.Account, v.Region).GenerateDataKey(ctx, v.KeyID, bound)
	if err != nil {
		return out, err
	}
	defer crypto.Wipe(dataKey)
	header := esdk.NewHeader(bound, esdk.WrappedKey{Provider: esdk.ProviderKMS, Info: out.KeyARN, Ciphertext: out.Blob})
	out.Blob, err = esdk.SealShort(header, dataKey, plaintext)
	return out, err
}

// loadValue returns a version's value as a response shows it. arn is the parameter's ARN.
func loadValue(ctx context.Context, r *service.Request, v *fsm.ParameterVersion, arn string, decrypt bool) (base.SensitiveString, error) {
	switch {
	case v.Type != typeSecure:
		return base.SensitiveString(v.Value), nil
	case !decrypt:
		return base.SensitiveString(base64.StdEncoding.EncodeToString(v.Value)), nil
	}
	plaintext, err := decryptValue(ctx, r, v, encryptionContext(arn))
	defer crypto.Wipe(plaintext)
	return base.SensitiveString(plaintext), keyError(err)
}

func decryptValue(ctx context.Context, r *service.Request, v *fsm.ParameterVersion, bound map[string]string) ([]byte, error) {
	keys := r.KMS(v.Account, v.Region)
	if !v.Advanced {
		return keys.Decrypt(ctx, bound, v.Value)
	}
	return esdk.OpenShort(v.Value, func(h *esdk.Header) ([]byte, error) {
		return keys.Decrypt(ctx, bound, h.Keys[0].Ciphertext)
	})
}

// keyUse tells explanations which KMS call decrypts the latest version of a SecureString.
func keyUse(r *service.Request, record any, action string) *service.KeyUse {
	p, ok := record.(*fsm.Parameter)
	if !ok || !strings.HasPrefix(action, actionPrefix+"GetParameter") {
		return nil
	}
	v, ok := r.View.ParameterVersion(p, p.Latest)
	if !ok || v.Type != typeSecure {
		return nil
	}
	return &service.KeyUse{Key: v.KeyARN, Action: "kms:Decrypt", Context: encryptionContext(p.ARN())}
}
