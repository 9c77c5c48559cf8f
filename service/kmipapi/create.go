package kmipapi

import (
	"context"
	"crypto/sha256"
	"math/bits"
	"slices"
	"strconv"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// maxValueSize limits an object's encoded value. It leaves room for 64 KiB of data, as in a secret.
const maxValueSize = 64<<10 + 256

// A draft is an object that a call is about to create.
type draft struct {
	value      kmip.Object
	attributes []kmip.Attribute
	generated  bool
}

// store returns the command that creates objects in a client's group, under its KMS key.
func store(ctx context.Context, r *service.Request, client *fsm.KMIPClient, drafts ...draft) (fsm.Args, error) {
	if client == nil {
		return nil, errNoClient
	}
	var command fsm.CreateKMIPObjects
	for i, d := range drafts {
		o := objectAt(r, &fsm.KMIPObject{Group: groupOf(client), ID: newID(r, i), Generated: d.generated})
		if err := o.fill(ctx, r, client.Key, d); err != nil {
			return nil, err
		}
		command.Objects = append(command.Objects, o.KMIPObject)
	}
	return command, nil
}

func (o *object) fill(ctx context.Context, r *service.Request, keyARN string, d draft) error {
	value := item(ttlv.MarshalTTLV(d.value))
	defer clear(value)
	if len(value) > maxValueSize {
		return invalidField("The object is larger than 64 KiB.")
	}
	o.describe(d.value, value)
	if err := o.setInitial(d.attributes); err != nil {
		return err
	}
	o.Metadata.State = uint32(kmip.StatePreActive)
	o.Metadata = o.saved().Metadata
	return o.seal(ctx, r, keyARN, value)
}

// describe sets the fields that follow from the value. Only keys get a digest, because that of a
// password would let anyone with access to attributes test guesses, also after the KMS key is disabled.
func (o *object) describe(value kmip.Object, encoded item) {
	o.Type = uint32(value.ObjectType())
	block := keyBlockOf(value)
	if block == nil {
		return
	}
	o.Format, o.Algorithm, o.Length = uint32(block.KeyFormatType), uint32(block.CryptographicAlgorithm), block.CryptographicLength
	if value.ObjectType() == kmip.ObjectTypeSecretData {
		return
	}
	if value.ObjectType() == kmip.ObjectTypeSymmetricKey && digestReveals(symmetricKeyOf(encoded)) {
		return
	}
	material := materialOf(encoded)
	if material.kind() == ttlv.TypeByteString { // otherwise the digest covers the whole structure (§3.17)
		material = material.value()
	}
	digest := sha256.Sum256(material)
	o.Digest = digest[:]
}

// digestReveals reports whether a symmetric key's hash gives away the key. A short key can be searched for,
// and HMAC replaces a key of more than one block with its hash (RFC 2104, section 2).
func digestReveals(key []byte) bool { return len(key) < 16 || len(key) > sha256.BlockSize }

// symmetricKeyOf returns the bytes of an encoded symmetric key.
func symmetricKeyOf(value item) []byte {
	material := materialOf(value)
	if transparent := material.field(kmip.TagKey); transparent != nil {
		return transparent.value()
	}
	return material.value()
}

// materialOf returns the item Key Material of an encoded value that has a key block.
func materialOf(value item) item {
	return value.field(kmip.TagKeyBlock).field(kmip.TagKeyValue).field(kmip.TagKeyMaterial)
}

// setInitial sets the attributes of a new object.
func (o *object) setInitial(attributes []kmip.Attribute) error {
	if len(attributes) > maxAttributes {
		return errTooManyAttributes
	}
	for _, a := range attributes {
		if err := o.addInitial(a.AttributeName, a.AttributeValue); err != nil {
			return err
		}
	}
	if o.flag(kmip.AttributeNameSensitive, false) {
		o.put(kmip.AttributeNameAlwaysSensitive, 0, true)
	}
	if !o.flag(kmip.AttributeNameExtractable, true) {
		o.put(kmip.AttributeNameNeverExtractable, 0, true)
	}
	return nil
}

func (o *object) addInitial(name kmip.AttributeName, value any) error {
	switch name {
	case kmip.AttributeNameObjectType:
		return agree(name, &o.Type, uint32(value.(kmip.ObjectType)))
	case kmip.AttributeNameCryptographicAlgorithm:
		return agree(name, &o.Algorithm, uint32(value.(kmip.CryptographicAlgorithm)))
	case kmip.AttributeNameCryptographicLength:
		return agree(name, &o.Length, value.(int32))
	case kmip.AttributeNameName:
		if value.(kmip.Name).NameValue == "" { // how some clients leave an object unnamed
			return nil
		}
	case kmip.AttributeNameFresh:
		o.Metadata.Served = !value.(bool)
		return nil
	}
	attribute, err := checkAccess(name, atCreation)
	if err != nil {
		return err
	}
	if !attribute.multiple && o.stored(name) != nil {
		return invalidField("The attribute " + quoted(name) + " can have only one value.")
	}
	_, err = o.set(name, o.nextIndex(name), value)
	return err
}

// agree sets a field that the value left open, and otherwise requires the attribute to match it.
func agree[T uint32 | int32](name kmip.AttributeName, field *T, value T) error {
	if *field != 0 && *field != value {
		return invalidField("The attribute " + quoted(name) + " contradicts the object.")
	}
	*field = value
	return nil
}

// merge returns the attributes of two lists, of which either may be nil. Those of specific take precedence,
// unless the attribute can have several values (§4.2).
func merge(common, specific *kmip.TemplateAttribute) (attributes []kmip.Attribute, err error) {
	for _, list := range []*kmip.TemplateAttribute{specific, common} {
		switch {
		case list == nil:
			continue
		//lint:ignore SA1019 Clients of KMIP 1.0 to 1.2 may name templates.
		case len(list.Name) > 0:
			return nil, failure(kmip.ResultReasonItemNotFound, "The template does not exist. Templates are not supported.")
		case len(list.Attribute) > maxAttributes:
			return nil, errTooManyAttributes
		}
		preferred := attributes
		for _, a := range list.Attribute {
			if r, _ := ruleFor(a.AttributeName); r.multiple || !slices.ContainsFunc(preferred, named(a.AttributeName)) {
				attributes = append(attributes, a)
			}
		}
	}
	return attributes, nil
}

func create(ctx context.Context, r *service.Request, in *request[payloads.CreateRequestPayload]) (fsm.Args, *response, error) {
	if in.payload.ObjectType != kmip.ObjectTypeSymmetricKey {
		return nil, nil, invalidField("Create makes only symmetric keys.")
	}
	attributes, err := merge(nil, &in.payload.TemplateAttribute)
	if err != nil {
		return nil, nil, err
	}
	command, err := createSymmetric(ctx, r, r.KMIPClient(), attributes)
	return command, respondCreated(newID(r, 0)), err
}

func respondCreated(id string) *response {
	return respond(newest, &payloads.CreateResponsePayload{ObjectType: kmip.ObjectTypeSymmetricKey, UniqueIdentifier: id})
}

func repeatCreate(_ *service.Request, once *fsm.IdempotencyRecord) (*response, error) {
	return respondCreated(once.IDs[0]), nil
}

// createSymmetric generates the key that the attributes describe.
func createSymmetric(ctx context.Context, r *service.Request, client *fsm.KMIPClient, attributes []kmip.Attribute) (fsm.Args, error) {
	algorithm := firstValue[kmip.CryptographicAlgorithm](attributes, kmip.AttributeNameCryptographicAlgorithm)
	length := firstValue[int32](attributes, kmip.AttributeNameCryptographicLength)
	key, err := generateSymmetric(algorithm, length)
	if err != nil {
		return nil, err
	}
	defer crypto.Wipe(key)
	value := &kmip.SymmetricKey{KeyBlock: newKeyBlock(kmip.KeyFormatTypeRaw, kmip.KeyMaterial{Bytes: &key}, algorithm, length)}
	return store(ctx, r, client, draft{value: value, attributes: attributes, generated: true})
}

var hmacAlgorithms = []kmip.CryptographicAlgorithm{
	kmip.CryptographicAlgorithmHMACSHA1, kmip.CryptographicAlgorithmHMACSHA224, kmip.CryptographicAlgorithmHMACSHA256,
	kmip.CryptographicAlgorithmHMACSHA384, kmip.CryptographicAlgorithmHMACSHA512,
}

func generateSymmetric(algorithm kmip.CryptographicAlgorithm, length int32) ([]byte, error) {
	switch {
	case algorithm == kmip.CryptographicAlgorithmAES && (length == 128 || length == 192 || length == 256),
		slices.Contains(hmacAlgorithms, algorithm) && length >= 128 && length <= 1024 && length%8 == 0:
		return crypto.Random(int(length / 8)), nil
	case algorithm == kmip.CryptographicAlgorithm3DES && (length == 168 || length == 192):
		return withOddParity(crypto.Random(24)), nil
	}
	return nil, invalidField("A symmetric key of the algorithm " + ttlv.EnumStr(algorithm) + " and the length " +
		strconv.Itoa(int(length)) + " cannot be created. Use AES with 128, 192 or 256 bits.")
}

// withOddParity sets the parity bits of a DES key (FIPS 46-3).
func withOddParity(key []byte) []byte {
	for i, b := range key {
		key[i] = b ^ byte(1-bits.OnesCount8(b)%2)
	}
	return key
}
