package kmipapi

import (
	"context"
	"slices"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// A batch runs the items of one request, in order.
type batch struct {
	service *service.Service
	peer    Peer
	version version
	// placeholder is the ID Placeholder (§4) as an item Unique Identifier, or nil.
	placeholder item
	// unknown is set if the peer is not a client, and unavailable if this node cannot serve it. Both end the batch.
	unknown, unavailable bool
	// authenticated is set once an item has found the peer's client.
	authenticated bool
	// paused is how long the items have waited after they were throttled.
	paused time.Duration
	sleep  func(context.Context, time.Duration)
}

var errTooLarge = failure(kmip.ResultReasonResponseTooLarge, "The response exceeds the maximum size.")

// run returns the result of a batch item, and reports whether it succeeded. A result of more than room
// bytes becomes a failure.
func (b *batch) run(ctx context.Context, request item, room int) (result item, ok bool) {
	code, id := request.field(kmip.TagOperation), request.field(kmip.TagUniqueBatchItemID)
	payload, err := b.perform(ctx, code, request)
	if err != nil {
		e, _ := awstypes.AsError(err)
		b.unknown, b.unavailable = e.Code == awstypes.CodeUnrecognizedClient, e.Code == awstypes.CodeServiceUnavailable
		return failedItem(code, id, e), false
	}
	defer clear(payload)
	if result = structure(kmip.TagBatchItem, code, id, statusSuccess, payload); len(result) > room {
		clear(result)
		return failedItem(code, id, errTooLarge), false
	}
	return result, true
}

// perform returns the response payload of a batch item.
func (b *batch) perform(ctx context.Context, code, request item) (item, error) {
	op, payload, err := operationOf(code, request)
	if err != nil {
		return nil, err
	}
	if op.takesID() && payload.field(kmip.TagUniqueIdentifier) == nil {
		payload = structure(kmip.TagRequestPayload, b.placeholder, payload.value())
	}
	if op.yields != 0 {
		b.placeholder = nil // after a failure, later items must not act on an earlier object
	}
	body, err := b.callPatiently(ctx, op.name, payload)
	if err != nil {
		return nil, err
	}
	out, followUp := cut(body)
	if err := b.followUp(ctx, op, followUp); err != nil {
		clear(out)
		return nil, err
	}
	if op.yields != 0 {
		b.placeholder = onlyID(out, op.yields)
	}
	return out, nil
}

// followUp runs the write that a read has asked for, if any.
func (b *batch) followUp(ctx context.Context, op *operation, payload item) (err error) {
	switch {
	case len(payload) == 0:
	case op.followUpMayFail:
		_, _ = b.call(ctx, op.followUp, payload)
	default:
		_, err = b.callPatiently(ctx, op.followUp, payload)
	}
	return err
}

func operationOf(code, request item) (*operation, item, error) {
	payload := request.field(kmip.TagRequestPayload)
	if code == nil || code.kind() != ttlv.TypeEnumeration || payload == nil || payload.kind() != ttlv.TypeStructure {
		return nil, nil, invalidMessage("A batch item needs an Operation and a Request Payload.")
	}
	if hasCriticalExtension(request) {
		return nil, nil, unsupported("The critical Message Extension")
	}
	op := operations[kmip.Operation(code.number())]
	if op == nil {
		name := ttlv.EnumStr(kmip.Operation(code.number()))
		return nil, nil, failure(kmip.ResultReasonOperationNotSupported, "The operation "+name+" is not supported.")
	}
	return op, payload, nil
}

func hasCriticalExtension(request item) bool {
	for field := range request.fields() {
		critical := field.field(kmip.TagCriticalityIndicator)
		if field.tag() == kmip.TagMessageExtension && critical != nil && critical.number() != 0 {
			return true
		}
	}
	return false
}

// onlyID returns the payload's field with a tag as a Unique Identifier, or nil unless there is exactly one.
func onlyID(payload item, tag int) (id item) {
	for field := range payload.fields() {
		switch {
		case field.tag() != tag:
		case id != nil:
			return nil
		default:
			id = textItem(kmip.TagUniqueIdentifier, string(field.value()))
		}
	}
	return id
}

// call runs an operation of the pipeline. Each call authenticates the peer from a new View, so that a
// revocation takes effect within a batch, and an item sees what the previous one wrote.
func (b *batch) call(ctx context.Context, name string, payload item) ([]byte, error) {
	if ctx.Err() != nil { // the pipeline would still run a write
		return nil, awstypes.ErrUnavailable
	}
	session, err := b.service.Open(ctx)
	if err != nil {
		return nil, err
	}
	principal, client, ok := session.KMIPCaller(b.peer.Fingerprint)
	if !ok {
		if err := session.Settle(ctx); err != nil {
			return nil, err
		}
		return nil, errNoClient
	}
	b.authenticated = true
	body := slices.Concat([]byte{byte(b.version)}, payload)
	defer clear(body)
	return session.Do(ctx, &service.Call{
		Service: serviceName, Operation: name, Body: body, Region: client.Region,
		Principal: principal, Source: b.peer.Source, RequestID: service.NewUUID(), Client: b.peer.Client,
	})
}
