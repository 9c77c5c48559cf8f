package kmipapi

import (
	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/audit"
)

// maxRecorded limits a client's text in an audit record, in bytes.
const maxRecorded = 256

func shortened(text string) string { return text[:min(len(text), maxRecorded)] }

// recordParams adds a request's parameters to its audit record. Of attributes it records only the
// object's name, because clients may put anything into the others.
func recordParams[P any](in *request[P], p *audit.Params) {
	if in.id != "" {
		p.String("uniqueIdentifier", shortened(in.id))
	}
	switch payload := any(&in.payload).(type) {
	case *payloads.CreateRequestPayload:
		p.String("objectType", ttlv.EnumStr(payload.ObjectType))
		recordName(p, payload.TemplateAttribute.Attribute...)
	case *payloads.CreateKeyPairRequestPayload:
		if attributes, err := merge(payload.CommonTemplateAttribute, payload.PrivateKeyTemplateAttribute); err == nil {
			recordName(p, attributes...)
		}
	case *payloads.RegisterRequestPayload:
		p.String("objectType", ttlv.EnumStr(payload.ObjectType))
		recordName(p, payload.TemplateAttribute.Attribute...)
	case *payloads.LocateRequestPayload:
		recordName(p, payload.Attribute...)
	case *payloads.AddAttributeRequestPayload:
		recordAttribute(p, payload.Attribute)
	case *payloads.ModifyAttributeRequestPayload:
		recordAttribute(p, payload.Attribute)
	case *payloads.DeleteAttributeRequestPayload:
		recordAttribute(p, kmip.Attribute{AttributeName: payload.AttributeName})
	case *payloads.RevokeRequestPayload:
		p.String("revocationReasonCode", ttlv.EnumStr(payload.RevocationReason.RevocationReasonCode))
	}
}

func recordAttribute(p *audit.Params, a kmip.Attribute) {
	p.String("attributeName", shortened(string(a.AttributeName)))
	recordName(p, a)
}

func recordName(p *audit.Params, attributes ...kmip.Attribute) {
	if name := firstValue[kmip.Name](attributes, kmip.AttributeNameName); name.NameValue != "" {
		p.String("name", shortened(name.NameValue))
	}
}
