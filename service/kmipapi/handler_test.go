package kmipapi_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func reasons(items []kmip.ResponseBatchItem) (out []kmip.ResultReason) {
	for _, item := range items {
		out = append(out, item.ResultReason)
	}
	return out
}

func TestBatches(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	const missing = kmip.ResultReasonItemNotFound
	byName := &payloads.LocateRequestPayload{Attribute: []kmip.Attribute{name("key")}}
	for _, test := range []struct {
		name   string
		option kmip.BatchErrorContinuationOption
		items  []kmip.OperationPayload
		want   []kmip.ResultReason
	}{
		{"the placeholder", 0, []kmip.OperationPayload{createAES(name("key")), activate(""), encryptBlock("")}, []kmip.ResultReason{0, 0, 0}},
		{"it ends with its batch", 0, []kmip.OperationPayload{get("")}, []kmip.ResultReason{missing}},
		{"one located object", 0, []kmip.OperationPayload{byName, get("")}, []kmip.ResultReason{0, 0}},
		{"several", 0, []kmip.OperationPayload{createAES(), new(payloads.LocateRequestPayload), get("")}, []kmip.ResultReason{0, 0, missing}},
		{"stop by default", 0, []kmip.OperationPayload{get("none"), byName}, []kmip.ResultReason{missing}},
		{"continue", kmip.BatchErrorContinuationOptionContinue, []kmip.OperationPayload{get("none"), byName}, []kmip.ResultReason{missing, 0}},
		{"a failed creation empties the placeholder", kmip.BatchErrorContinuationOptionContinue,
			[]kmip.OperationPayload{createAES(), createAES(name("key")), destroy("")}, []kmip.ResultReason{0, kmip.ResultReasonInvalidField, missing}},
		{"undo", kmip.BatchErrorContinuationOptionUndo, []kmip.OperationPayload{createAES(), get("")}, []kmip.ResultReason{kmip.ResultReasonFeatureNotSupported}},
		{"the limit", 0, slices.Repeat([]kmip.OperationPayload{byName}, 32), make([]kmip.ResultReason, 32)},
		{"above it", 0, slices.Repeat([]kmip.OperationPayload{createAES()}, 33), []kmip.ResultReason{kmip.ResultReasonInvalidMessage}},
		{"unknown", 0, []kmip.OperationPayload{new(payloads.RekeyRequestPayload)}, []kmip.ResultReason{kmip.ResultReasonOperationNotSupported}},
	} {
		request := c.message(test.items...)
		request.Header.BatchErrorContinuationOption = test.option
		c.same(test.name, reasons(c.send(request)), test.want)
	}
	c.same("objects", len(c.locate()), 3)
}

func TestResponsesHaveTheVersionOfTheirRequest(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	id := c.create()
	for _, version := range []kmip.ProtocolVersion{kmip.V1_0, kmip.V1_4, kmip.V1_1} {
		response, _ := c.exchange(ttlv.MarshalTTLV(c.in(version).message(get(id))))
		c.same("the version", response.Header.ProtocolVersion, version)
		c.same("Digest has a format", c.in(version).value(id, kmip.AttributeNameDigest).(kmip.Digest).KeyFormatType != 0, version != kmip.V1_0)
		c.same("Sensitive exists", c.in(version).value(id, kmip.AttributeNameSensitive) != nil, version == kmip.V1_4)
	}
	c.in(kmip.ProtocolVersion{ProtocolVersionMajor: 2}).want(kmip.ResultReasonInvalidMessage, get(id))
}

func TestMaximumResponseSize(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	request := c.message(get(c.create()))
	full, _ := c.handler.Handle(t.Context(), c.peer, ttlv.MarshalTTLV(request))
	request.Header.MaximumResponseSize = int32(len(full))
	c.same("exactly enough", reasons(c.send(request)), []kmip.ResultReason{success})
	request.Header.MaximumResponseSize--
	c.same("one byte less", reasons(c.send(request)), []kmip.ResultReason{kmip.ResultReasonResponseTooLarge})
}

// handmade returns a payload with fields that the library would not encode.
func handmade(operation kmip.Operation, fields ...ttlv.Value) kmip.OperationPayload {
	return kmip.NewUnknownPayload(operation, fields...)
}

func TestMalformedMessages(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	valid := ttlv.MarshalTTLV(c.message(createAES()))
	var nested any = int32(1)
	for range 16 {
		nested = ttlv.Struct{{Tag: 0x540001, Value: nested}}
	}
	shortInteger := slices.Clone(valid)
	binary.BigEndian.PutUint32(shortInteger[bytes.LastIndex(valid, []byte{0x42, 0, 0x0b, 2})+4:], 1)
	for problem, message := range map[string][]byte{
		"empty": nil, "truncated": valid[:len(valid)-8], "trailing": slices.Concat(valid, valid), "a short integer": shortInteger,
		"a response": ttlv.MarshalTTLV(new(kmip.ResponseMessage)),
		"too deep":   ttlv.MarshalTTLV(c.message(createAES(attribute("x-deep", ttlv.Value{Value: nested})))),
	} {
		response, keep := c.exchange(message)
		c.same(problem, []any{reasons(response.BatchItem), keep}, []any{[]kmip.ResultReason{kmip.ResultReasonInvalidMessage}, false})
	}
	miscounted := c.message(createAES())
	miscounted.Header.BatchCount = 2
	c.same("a wrong count", reasons(c.send(miscounted)), []kmip.ResultReason{kmip.ResultReasonInvalidMessage})
	c.want(kmip.ResultReasonInvalidMessage, handmade(kmip.OperationCreate))
	c.want(kmip.ResultReasonInvalidMessage, handmade(kmip.OperationLocate,
		ttlv.Value{Tag: kmip.TagStorageStatusMask, Value: int32(1)}, ttlv.Value{Tag: kmip.TagMaximumItems, Value: int32(1)}))
	c.same("objects", c.locate(), []string(nil))
}

// A node resends a write whose outcome is unknown. It takes effect once, and the client gets its response.
func TestResentWrites(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	k.Lost = func(fsm.Command) error { return awstypes.ErrOutcomeUnknown }
	id, secret := c.create(name("first")), c.register(registerSecret([]byte("x")))
	pair := c.want(success, createPair(kmip.CryptographicAlgorithmEC, 256)).(*payloads.CreateKeyPairResponsePayload)
	added := c.want(success, add(id, name("second"))).(*payloads.AddAttributeResponsePayload)
	c.same("the index", *added.Attribute.AttributeIndex, int32(1))
	c.same("modified", c.want(success, modify(id, name("renamed"))).(*payloads.ModifyAttributeResponsePayload).Attribute, name("renamed"))
	c.want(success, activate(id))
	c.want(success, destroy(secret))
	c.same("names", len(c.attributes(id, kmip.AttributeNameName)), 2)
	c.same("objects", slices.Sorted(slices.Values(c.locate())),
		slices.Sorted(slices.Values([]string{id, pair.PrivateKeyUniqueIdentifier, pair.PublicKeyUniqueIdentifier})))
}

func TestNoMemory(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	for version, request := range map[kmip.ProtocolVersion][]byte{kmip.V1_0: nil, kmip.V1_4: ttlv.MarshalTTLV(c.message(get("")))} {
		var response kmip.ResponseMessage
		c.same("the error", ttlv.UnmarshalTTLV(c.handler.NoMemory(request), &response), nil)
		c.same("the response", []any{response.Header.ProtocolVersion, response.BatchItem[0].ResultReason}, []any{version, kmip.ResultReasonGeneralFailure})
	}
}
