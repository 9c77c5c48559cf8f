package deny_test

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// fullerKMIPRequests have the optional fields that kmipRequests omits.
func fullerKMIPRequests(id string, now time.Time) []kmip.OperationPayload {
	attributes := []kmip.Attribute{
		{AttributeName: "x-note", AttributeValue: "a"},
		{AttributeName: kmip.AttributeNameName, AttributeValue: kmip.Name{NameValue: "m", NameType: kmip.NameTypeUninterpretedTextString}},
		{AttributeName: kmip.AttributeNameObjectGroup, AttributeValue: "a"},
		{AttributeName: kmip.AttributeNameActivationDate, AttributeValue: now},
	}
	requests := kmipRequests(id)
	for _, request := range requests {
		switch r := request.(type) {
		case *payloads.CreateRequestPayload:
			r.TemplateAttribute.Attribute = append(r.TemplateAttribute.Attribute, attributes...)
		case *payloads.CreateKeyPairRequestPayload:
			r.PrivateKeyTemplateAttribute = &kmip.TemplateAttribute{Attribute: attributes}
		case *payloads.RegisterRequestPayload:
			r.TemplateAttribute.Attribute = attributes
		case *payloads.LocateRequestPayload:
			r.MaximumItems, r.OffsetItems, r.Attribute = 1, 1, attributes
		case *payloads.GetAttributesRequestPayload:
			r.AttributeName = []kmip.AttributeName{"x-note"}
		case *payloads.AddAttributeRequestPayload:
			r.Attribute = attributes[0]
		case *payloads.RevokeRequestPayload:
			r.RevocationReason.RevocationMessage = "a"
		}
	}
	gcm := &kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeGCM}
	return append(requests,
		&payloads.EncryptRequestPayload{
			UniqueIdentifier: id, CryptographicParameters: gcm, Data: []byte{1}, IVCounterNonce: make([]byte, 12),
			AuthenticatedEncryptionAdditionalData: []byte{1},
		},
		&payloads.QueryRequestPayload{QueryFunction: []kmip.QueryFunction{kmip.QueryFunctionOperations}},
		&payloads.DiscoverVersionsRequestPayload{ProtocolVersion: []kmip.ProtocolVersion{kmip.V1_4}},
	)
}

// probeKMIP counts General Failure as a server error.
func (p *prober) probeKMIP() {
	for _, request := range fullerKMIPRequests(p.vars["id"], p.Now()) {
		if ttlv.EnumStr(request.Operation()) != p.row.op {
			continue
		}
		var message ttlv.Value
		if err := ttlv.UnmarshalTTLV(ttlv.MarshalTTLV(new(kmip.NewRequestMessage(kmip.V1_4, request))), &message); err != nil {
			p.t.Fatal(err)
		}
		send := func() string {
			defer p.undo()
			if out, ok := p.sendKMIP(ttlv.MarshalTTLV(message)); !ok {
				return out
			}
			return ""
		}
		if got := send(); got != "" {
			p.t.Errorf("%s: %s", p.row.op, got)
		}
		item := message.Value.(ttlv.Struct)[1].Value.(ttlv.Struct)
		p.probeField(&item[len(item)-1], send)
	}
}

// probeField varies a field in place, and restores it.
func (p *prober) probeField(field *ttlv.Value, send func() string) {
	vary := func(sizes []int, value func(int) any) {
		original := field.Value
		search(sizes, 0, func(n int) string {
			field.Value = value(n)
			got := send()
			if strings.HasPrefix(got, "GeneralFailure") {
				p.t.Errorf("%s, %s with %d: %s", p.row.op, ttlv.TagString(field.Tag), n, got)
			}
			return got
		})
		field.Value = original
	}
	switch v := field.Value.(type) {
	case string:
		for _, character := range characters[sweep.Size(1, 0):sweep.Size(2, len(characters))] {
			vary(lengths, func(n int) any { return v + strings.Repeat(character, n) })
		}
	case []byte:
		vary(lengths, func(n int) any { return make([]byte, n) })
	case int32:
		vary([]int{math.MinInt32, -1, 0, 1, math.MaxInt32}, func(n int) any { return int32(n) })
	case time.Time:
		vary(numbers, func(n int) any { return time.Unix(int64(n), 0) })
	case ttlv.Struct:
		for i := range v {
			p.probeField(&v[i], send)
			vary(counts, func(n int) any { return slices.Concat(v[:i], slices.Repeat(v[i:i+1], n), v[i+1:]) })
		}
	}
}
