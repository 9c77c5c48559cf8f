package kmipapi

import (
	"context"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// get returns an object in every state until it is destroyed. pg_tde never activates its keys.
func get(ctx context.Context, r *service.Request, in *request[payloads.GetRequestPayload]) (*response, error) {
	o, err := liveObjectOf(r)
	if err != nil {
		return nil, err
	}
	if err := o.checkExport(in); err != nil {
		return nil, err
	}
	value, err := o.unseal(ctx, r)
	if err != nil {
		return nil, err
	}
	defer clear(value)
	if format := in.payload.KeyFormatType; format != 0 && uint32(format) != o.Format && o.hasLifecycle() {
		if value, err = o.converted(ctx, r, value, format); err != nil {
			return nil, err
		}
		defer clear(value)
	}
	id := textItem(kmip.TagUniqueIdentifier, o.ID)
	out := &response{payload: structure(kmip.TagResponsePayload, encode(kmip.TagObjectType, kmip.ObjectType(o.Type)), id, value)}
	if !o.Metadata.Served {
		out.followUp = structure(kmip.TagRequestPayload, id)
	}
	return out, nil
}

func (o *object) checkExport(in *request[payloads.GetRequestPayload]) error {
	var reason kmip.ResultReason
	switch {
	case in.payload.KeyWrappingSpecification != nil:
		return unsupported("Key wrapping")
	case in.payload.KeyCompressionType != 0:
		return failure(kmip.ResultReasonKeyCompressionTypeNotSupported, "Keys are returned with the compression that they were stored with.")
	case !o.flag(kmip.AttributeNameExtractable, true):
		reason = kmip.ResultReasonNotExtractable
	case o.flag(kmip.AttributeNameSensitive, false):
		reason = kmip.ResultReasonSensitive
	default:
		return nil
	}
	if in.version < 4 { // which added both reasons
		reason = kmip.ResultReasonPermissionDenied
	}
	return failure(reason, "The object is sensitive or not extractable.")
}

// converted returns an encoded value in another format. Parsing an asymmetric key is heavy work.
func (o *object) converted(ctx context.Context, r *service.Request, encoded item, format kmip.KeyFormatType) (item, error) {
	work := func() (item, error) {
		value, err := o.decodeValue(encoded)
		if err != nil {
			return nil, err
		}
		if err := convert(value, format); err != nil {
			return nil, err
		}
		return ttlv.MarshalTTLV(value), nil
	}
	if o.isAsymmetric() {
		return service.Heavy(ctx, r, work)
	}
	return work()
}

// clearFresh follows the first Get of an object (§3.34).
func clearFresh(_ context.Context, r *service.Request, _ *request[payloads.GetRequestPayload]) (fsm.Args, *response, error) {
	o := objectOf(r)
	o.Metadata.Served = true
	return o.savedUnmetered(), respondWithID(o.ID), nil
}
