package deny_test

import (
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func kmipRequests(id string) []kmip.OperationPayload {
	template := func(algorithm kmip.CryptographicAlgorithm) *kmip.TemplateAttribute {
		return &kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: algorithm},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
		}}
	}
	block, ecb := make([]byte, 16), &kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeECB, PaddingMethod: kmip.PaddingMethodNone}
	name := kmip.Attribute{AttributeName: kmip.AttributeNameName, AttributeValue: kmip.Name{NameValue: "n", NameType: kmip.NameTypeUninterpretedTextString}}
	secret := &kmip.SecretData{SecretDataType: kmip.SecretDataTypeSeed, KeyBlock: kmip.KeyBlock{
		KeyFormatType: kmip.KeyFormatTypeRaw, KeyValue: &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: kmip.KeyMaterial{Bytes: &block}}},
	}}
	return []kmip.OperationPayload{
		&payloads.CreateRequestPayload{ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: *template(kmip.CryptographicAlgorithmAES)},
		&payloads.CreateKeyPairRequestPayload{CommonTemplateAttribute: template(kmip.CryptographicAlgorithmEC)},
		&payloads.RegisterRequestPayload{ObjectType: secret.ObjectType(), Object: secret},
		&payloads.LocateRequestPayload{},
		&payloads.ActivateRequestPayload{UniqueIdentifier: id},
		&payloads.GetRequestPayload{UniqueIdentifier: id},
		&payloads.GetAttributesRequestPayload{UniqueIdentifier: id},
		&payloads.GetAttributeListRequestPayload{UniqueIdentifier: id},
		&payloads.AddAttributeRequestPayload{UniqueIdentifier: id, Attribute: name},
		&payloads.ModifyAttributeRequestPayload{UniqueIdentifier: id, Attribute: name},
		&payloads.DeleteAttributeRequestPayload{UniqueIdentifier: id, AttributeName: name.AttributeName},
		&payloads.EncryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: ecb, Data: block},
		&payloads.DecryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: ecb, Data: block},
		&payloads.RevokeRequestPayload{UniqueIdentifier: id, RevocationReason: kmip.RevocationReason{RevocationReasonCode: kmip.RevocationReasonCodeSuperseded}},
		&payloads.DestroyRequestPayload{UniqueIdentifier: id},
	}
}

func (w *world) callKMIP(op string) (out string, ok bool) {
	requests := kmipRequests(w.vars["id"])
	i := slices.IndexFunc(requests, func(p kmip.OperationPayload) bool { return ttlv.EnumStr(p.Operation()) == op })
	if i < 0 {
		w.t.Fatalf("kmipRequests lacks %s", op)
	}
	return w.sendKMIP(ttlv.MarshalTTLV(new(kmip.NewRequestMessage(kmip.V1_4, requests[i]))))
}

func (w *world) sendKMIP(request []byte) (out string, ok bool) {
	raw, _ := kmipapi.NewHandler(w.Service, w.Now).Handle(w.t.Context(), kmipapi.Peer{Fingerprint: w.fingerprint, Source: testkit.Source}, request)
	var response kmip.ResponseMessage
	if err := ttlv.UnmarshalTTLV(raw, &response); err != nil {
		w.t.Fatal(err)
	}
	item := response.BatchItem[0]
	if item.ResultStatus != kmip.ResultStatusSuccess {
		return ttlv.EnumStr(item.ResultReason) + ": " + item.ResultMessage, false
	}
	return encode(item.ResponsePayload), true
}
