package kmipapi

import (
	"context"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// A job is the input of one encryption or decryption.
type job struct {
	params             kmip.CryptographicParameters
	data, iv, aad, tag []byte
	decrypts           bool
	// appendsTag is set before KMIP 1.4, which has no field for GCM's tag. It then follows the ciphertext.
	appendsTag bool
}

// A result is the output of a job. iv is set only if the server chose it.
type result struct{ data, iv, tag []byte }

func encrypt(ctx context.Context, r *service.Request, in *request[payloads.EncryptRequestPayload]) (*response, error) {
	p := &in.payload
	o, err := objectToUse(r, kmip.CryptographicUsageEncrypt, isStreamed(p.CorrelationValue, p.InitIndicator, p.FinalIndicator))
	if err != nil {
		return nil, err
	}
	if err := r.CheckCommitted(o.ModIndex); err != nil {
		return nil, err
	}
	consumption, err := o.consumption(len(p.Data))
	if err != nil {
		return nil, err
	}
	res, err := o.run(ctx, r, p.CryptographicParameters, job{
		data: p.Data, iv: p.IVCounterNonce, aad: p.AuthenticatedEncryptionAdditionalData, appendsTag: in.version < 4,
	})
	if err != nil {
		return nil, err
	}
	out := respond(in.version, &payloads.EncryptResponsePayload{
		UniqueIdentifier: o.ID, Data: res.data, IVCounterNonce: res.iv, AuthenticatedEncryptionTag: res.tag,
	})
	out.followUp = consumption
	return out, nil
}

func decrypt(ctx context.Context, r *service.Request, in *request[payloads.DecryptRequestPayload]) (*response, error) {
	p := &in.payload
	o, err := objectToUse(r, kmip.CryptographicUsageDecrypt, isStreamed(p.CorrelationValue, p.InitIndicator, p.FinalIndicator))
	if err != nil {
		return nil, err
	}
	res, err := o.run(ctx, r, p.CryptographicParameters, job{
		data: p.Data, iv: p.IVCounterNonce, aad: p.AuthenticatedEncryptionAdditionalData, tag: p.AuthenticatedEncryptionTag,
		decrypts: true, appendsTag: in.version < 4 && p.AuthenticatedEncryptionTag == nil,
	})
	if err != nil {
		return nil, err
	}
	defer clear(res.data)
	return &response{payload: structure(kmip.TagResponsePayload, textItem(kmip.TagUniqueIdentifier, o.ID), encode(kmip.TagData, res.data))}, nil
}

// isStreamed reports whether a request is one part of several.
func isStreamed(correlation []byte, first, last *bool) bool {
	return len(correlation) > 0 || (first != nil && *first) != (last != nil && *last)
}

// objectToUse returns the call's object if its mask, state and dates allow a use. A key that is no longer
// active still decrypts (§3.22).
func objectToUse(r *service.Request, use kmip.CryptographicUsageMask, streamed bool) (*object, error) {
	o, err := liveObjectOf(r)
	if err != nil {
		return nil, err
	}
	mask, encrypts := o.stored(kmip.AttributeNameCryptographicUsageMask), use == kmip.CryptographicUsageEncrypt
	switch state := o.state(); {
	case streamed:
		return nil, unsupported("Streaming")
	case kmip.ObjectType(o.Type) != kmip.ObjectTypeSymmetricKey && !o.isAsymmetric():
		return nil, denied("The object is not a key.")
	case mask != nil && mask.number()&int64(use) == 0:
		return nil, denied("The key's Cryptographic Usage Mask does not allow this operation.")
	case state == kmip.StatePreActive || encrypts && state != kmip.StateActive:
		return nil, o.wrongState("It cannot be used for this operation.")
	case encrypts && o.reached(kmip.AttributeNameProtectStopDate):
		return nil, denied("The key's Protect Stop Date has passed.")
	case !encrypts && o.stored(kmip.AttributeNameProcessStartDate) != nil && !o.reached(kmip.AttributeNameProcessStartDate):
		return nil, denied("The key's Process Start Date has not been reached.")
	}
	return o, nil
}

// run does a job with the object's key. The parameters default to the key's own.
func (o *object) run(ctx context.Context, r *service.Request, params *kmip.CryptographicParameters, j job) (result, error) {
	if params != nil {
		j.params = *params
	} else if stored := o.stored(kmip.AttributeNameCryptographicParameters); stored != nil {
		decode(stored, &j.params)
	}
	algorithm := kmip.CryptographicAlgorithm(o.Algorithm)
	if j.params.CryptographicAlgorithm != 0 && j.params.CryptographicAlgorithm != algorithm {
		return result{}, invalidField("The Cryptographic Algorithm is not the key's.")
	}
	encoded, err := o.unseal(ctx, r)
	if err != nil {
		return result{}, err
	}
	defer clear(encoded)
	if o.isAsymmetric() {
		return service.Heavy(ctx, r, func() (result, error) { return j.runRSA(o, encoded) })
	}
	return j.runSymmetric(algorithm, symmetricKeyOf(encoded))
}

// usageLimits reports false if the object has none.
func (o *object) usageLimits() (limits kmip.UsageLimits, ok bool) {
	stored := o.stored(kmip.AttributeNameUsageLimits)
	ok = stored != nil && decode(stored, &limits)
	return limits, ok
}

var errUsedUp = denied("The operation would exceed the key's Usage Limits.")

// consumption returns the payload of ConsumeUsageLimit for encrypting some bytes, or nil if the object
// has no limits.
func (o *object) consumption(size int) (item, error) {
	limits, limited := o.usageLimits()
	if !limited {
		return nil, nil
	}
	units := int64(1)
	if limits.UsageLimitsUnit == kmip.UsageLimitsUnitByte {
		units = int64(size)
	}
	if units > *limits.UsageLimitsCount {
		return nil, errUsedUp
	}
	return encode(kmip.TagRequestPayload, &payloads.GetUsageAllocationRequestPayload{UniqueIdentifier: o.ID, UsageLimitsCount: units}), nil
}

// consumeUsageLimit follows an Encrypt with a key that has Usage Limits (§3.21). It is a write, so that
// the limit holds for all nodes together.
func consumeUsageLimit(_ context.Context, r *service.Request, in *request[payloads.GetUsageAllocationRequestPayload]) (fsm.Args, *response, error) {
	o := objectOf(r)
	if limits, limited := o.usageLimits(); limited {
		if *limits.UsageLimitsCount -= in.payload.UsageLimitsCount; *limits.UsageLimitsCount < 0 {
			return nil, nil, errUsedUp
		}
		o.put(kmip.AttributeNameUsageLimits, 0, limits)
	}
	return o.savedUnmetered(), respondWithID(o.ID), nil
}
