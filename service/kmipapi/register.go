package kmipapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// objectTypes are the types that can be stored.
var objectTypes = []kmip.ObjectType{
	kmip.ObjectTypeSymmetricKey, kmip.ObjectTypePublicKey, kmip.ObjectTypePrivateKey, kmip.ObjectTypeSecretData, kmip.ObjectTypeOpaqueObject,
}

func register(ctx context.Context, r *service.Request, in *request[payloads.RegisterRequestPayload]) (fsm.Args, *response, error) {
	if !slices.Contains(objectTypes, in.payload.ObjectType) {
		return nil, nil, invalidField("Objects of the type " + ttlv.EnumStr(in.payload.ObjectType) + " are not supported.")
	}
	attributes, err := merge(nil, &in.payload.TemplateAttribute)
	if err != nil {
		return nil, nil, err
	}
	d := draft{value: in.payload.Object, attributes: attributes}
	if block := keyBlockOf(d.value); block != nil {
		if err := d.adopt(*block); err != nil {
			return nil, nil, err
		}
	}
	command, err := store(ctx, r, r.KMIPClient(), d)
	return command, respondWithID(newID(r, 0)), err
}

// adopt checks a client's key block, and replaces the value with a completed copy. Attributes inside
// the key value become the object's, because Veeam fails if Get returns any there.
func (d *draft) adopt(block kmip.KeyBlock) error {
	if block.KeyWrappingData != nil {
		return unsupported("Key wrapping")
	}
	material, err := block.GetMaterial()
	if err != nil || material == (kmip.KeyMaterial{}) {
		return invalidField("The object has no key material.")
	}
	inner, preferred := &kmip.TemplateAttribute{Attribute: block.GetAttributes()}, &kmip.TemplateAttribute{Attribute: d.attributes}
	if d.attributes, err = merge(inner, preferred); err != nil {
		return err
	}
	block.KeyValue = &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: material}}
	if secret, ok := d.value.(*kmip.SecretData); ok {
		d.value = &kmip.SecretData{SecretDataType: secret.SecretDataType, KeyBlock: block}
		return nil
	}
	block.CryptographicAlgorithm = cmp.Or(block.CryptographicAlgorithm,
		firstValue[kmip.CryptographicAlgorithm](d.attributes, kmip.AttributeNameCryptographicAlgorithm))
	block.CryptographicLength = cmp.Or(block.CryptographicLength, firstValue[int32](d.attributes, kmip.AttributeNameCryptographicLength))
	d.value = newKey(d.value.ObjectType(), block)
	return checkKey(d.value)
}

func checkKey(value kmip.Object) error {
	block := keyBlockOf(value)
	if block.CryptographicAlgorithm == 0 || block.CryptographicLength <= 0 {
		return invalidField("A key needs a Cryptographic Algorithm and a Cryptographic Length.")
	}
	symmetric, ok := value.(*kmip.SymmetricKey)
	if !ok {
		return nil
	}
	key, err := symmetric.KeyMaterial()
	if err != nil {
		return failure(kmip.ResultReasonKeyFormatTypeNotSupported, "A symmetric key must be Raw or a Transparent Symmetric Key.")
	}
	if len(key) == 0 || block.CryptographicAlgorithm == kmip.CryptographicAlgorithmAES && len(key)*8 != int(block.CryptographicLength) {
		return invalidField("The Cryptographic Length is not that of the key material.")
	}
	return nil
}
