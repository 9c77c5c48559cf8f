package kmipapi

import (
	"context"
	"errors"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// keyContext returns the encryption context of an object's data key.
func keyContext(arn string) map[string]string { return map[string]string{"kmip:object": arn} }

// seal encrypts the object's value, which is the TTLV of its managed object, under a KMS key.
func (o *object) seal(ctx context.Context, r *service.Request, keyARN string, value item) error {
	arn := o.ARN()
	dataKey, encrypted, err := r.KMS(o.Group.Account, o.Group.Region).GenerateDataKey(ctx, keyARN, keyContext(arn))
	if err != nil {
		return err
	}
	defer crypto.Wipe(dataKey)
	o.Key = fsm.WrappedKey{KeyARN: encrypted.KeyARN, Blob: encrypted.Blob}
	o.Ciphertext = crypto.SealValue(dataKey, value, arn)
	return nil
}

// unseal returns the value of the object that the call names. The caller must wipe it.
func (o *object) unseal(ctx context.Context, r *service.Request) (item, error) {
	dataKey, err := r.KMS(o.Group.Account, o.Group.Region).Decrypt(ctx, keyContext(r.Resource.ARN), o.Key.Blob)
	if err != nil {
		return nil, err
	}
	return openValue(dataKey, o.Ciphertext, r.Resource.ARN)
}

var errCorrupt = errors.New("kmsd: the value of a KMIP object does not match its data key")

// openValue wipes the data key.
func openValue(dataKey, ciphertext []byte, arn string) (item, error) {
	defer crypto.Wipe(dataKey)
	value, err := crypto.OpenValue(dataKey, ciphertext, arn)
	if err != nil {
		return nil, errCorrupt
	}
	return value, nil
}

// CheckObject verifies that a stored object can be decrypted. decrypt stands in for KMS, and its error
// is returned unchanged.
func CheckObject(o *fsm.KMIPObject, decrypt func(keyARN string, context map[string]string, blob []byte) ([]byte, error)) error {
	dataKey, err := decrypt(o.Key.KeyARN, keyContext(o.ARN()), o.Key.Blob)
	if err != nil {
		return err
	}
	value, err := openValue(dataKey, o.Ciphertext, o.ARN())
	crypto.Wipe(value)
	return err
}

// keyUse tells explanations which KMS call reads an object's value.
func keyUse(_ *service.Request, record any, action string) *service.KeyUse {
	o, _ := record.(*fsm.KMIPObject)
	if o == nil || o.Destroyed() || action != "kmip:Get" && action != "kmip:Encrypt" && action != "kmip:Decrypt" {
		return nil
	}
	return &service.KeyUse{Key: o.Key.KeyARN, Action: "kms:Decrypt", Context: keyContext(o.ARN())}
}
