//go:build slow

package kmip_test

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"path/filepath"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

// maxResponse is the size of the largest response that Ceph and Percona's library accept.
const maxResponse = 8192

// A session sends a product's requests on one connection, with the role that the product gets.
type session struct {
	client
	t       *testing.T
	stream  *ttlv.Stream
	version kmip.ProtocolVersion
}

func (s *site) connect(t *testing.T, name, product string, version kmip.ProtocolVersion) session {
	c := s.newClient(t, name, product)
	file := func(name string) string { return filepath.Join(c.dir, name) }
	conn, err := tls.Dial("tcp", s.address, tlsConfig(t, file("ca.pem"), file("client-cert.pem"), file("client-key.pem")))
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	return session{c, t, new(ttlv.NewStream(conn, maxResponse)), version}
}

// in returns a session that sends another version on the same connection.
func (x session) in(version kmip.ProtocolVersion) session {
	x.version = version
	return x
}

// send sends a batch, whose items must all end with the reason. Success has the reason 0.
func (x session) send(reason kmip.ResultReason, items ...kmip.OperationPayload) []kmip.ResponseBatchItem {
	x.t.Helper()
	request := kmip.NewRequestMessage(x.version, items...)
	var response kmip.ResponseMessage
	check(x.t, x.stream.RoundTrip(&request, &response))
	if response.Header.ProtocolVersion != x.version || len(response.BatchItem) != len(items) {
		x.t.Fatalf("%d items in version %v got this response:\n%s", len(items), x.version, ttlv.MarshalText(&response))
	}
	for i, item := range response.BatchItem {
		if item.ResultReason != reason || !bytes.Equal(item.UniqueBatchItemID, request.BatchItem[i].UniqueBatchItemID) {
			x.t.Fatalf("item %d: want the reason %d and the request's ID, got\n%s", i, reason, ttlv.MarshalText(&response))
		}
	}
	return response.BatchItem
}

func (x session) call(request kmip.OperationPayload) kmip.OperationPayload {
	x.t.Helper()
	return x.send(0, request)[0].ResponsePayload
}

func (x session) createAES(more ...kmip.Attribute) string {
	x.t.Helper()
	request := &payloads.CreateRequestPayload{ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: aesTemplate(more...)}
	return x.call(request).(*payloads.CreateResponsePayload).UniqueIdentifier
}

func (x session) register(object kmip.Object, template kmip.TemplateAttribute) string {
	x.t.Helper()
	request := &payloads.RegisterRequestPayload{ObjectType: object.ObjectType(), TemplateAttribute: template, Object: object}
	return x.call(request).(*payloads.RegisterResponsePayload).UniqueIdentifier
}

func (x session) locate(criteria ...kmip.Attribute) []string {
	x.t.Helper()
	return x.call(&payloads.LocateRequestPayload{Attribute: criteria}).(*payloads.LocateResponsePayload).UniqueIdentifier
}

func (x session) activate(id string) {
	x.t.Helper()
	x.call(&payloads.ActivateRequestPayload{UniqueIdentifier: id})
}

func (x session) revokeAndDestroy(id string) {
	x.t.Helper()
	reason := kmip.RevocationReason{RevocationReasonCode: kmip.RevocationReasonCodeCessationOfOperation}
	x.call(&payloads.RevokeRequestPayload{UniqueIdentifier: id, RevocationReason: reason})
	x.call(&payloads.DestroyRequestPayload{UniqueIdentifier: id})
}

func (x session) get(id string, format kmip.KeyFormatType) *payloads.GetResponsePayload {
	x.t.Helper()
	return x.call(&payloads.GetRequestPayload{UniqueIdentifier: id, KeyFormatType: format}).(*payloads.GetResponsePayload)
}

// value gets a symmetric key or a secret without naming a format. Products expect plain bytes.
func (x session) value(id string) []byte {
	x.t.Helper()
	object := x.get(id, 0).Object
	if secret, ok := object.(*kmip.SecretData); ok {
		return *secret.KeyBlock.KeyValue.Plain.KeyMaterial.Bytes
	}
	block := object.(*kmip.SymmetricKey).KeyBlock
	equal(x.t, block.KeyFormatType, kmip.KeyFormatTypeRaw)
	return *block.KeyValue.Plain.KeyMaterial.Bytes
}

func (x session) attribute(id string, name kmip.AttributeName) kmip.Attribute {
	x.t.Helper()
	request := &payloads.GetAttributesRequestPayload{UniqueIdentifier: id, AttributeName: []kmip.AttributeName{name}}
	found := x.call(request).(*payloads.GetAttributesResponsePayload).Attribute
	equal(x.t, len(found), 1)
	return attribute(found[0].AttributeName, found[0].AttributeValue)
}

func attribute(name kmip.AttributeName, value any) kmip.Attribute {
	return kmip.Attribute{AttributeName: name, AttributeValue: value}
}

func named(name string) kmip.Attribute {
	return attribute(kmip.AttributeNameName, kmip.Name{NameValue: name, NameType: kmip.NameTypeUninterpretedTextString})
}

func ofType(objectType kmip.ObjectType) kmip.Attribute {
	return attribute(kmip.AttributeNameObjectType, objectType)
}

func usage(mask kmip.CryptographicUsageMask) kmip.Attribute {
	return attribute(kmip.AttributeNameCryptographicUsageMask, mask)
}

func template(attributes ...kmip.Attribute) kmip.TemplateAttribute {
	return kmip.TemplateAttribute{Attribute: attributes}
}

func aesTemplate(more ...kmip.Attribute) kmip.TemplateAttribute {
	return template(append(more,
		attribute(kmip.AttributeNameCryptographicAlgorithm, kmip.CryptographicAlgorithmAES),
		attribute(kmip.AttributeNameCryptographicLength, int32(256)),
		usage(kmip.CryptographicUsageEncrypt|kmip.CryptographicUsageDecrypt))...)
}

func keyValue(value []byte) *kmip.KeyValue {
	return &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: kmip.KeyMaterial{Bytes: &value}}}
}

func aesKey(value []byte) kmip.Object {
	return &kmip.SymmetricKey{KeyBlock: kmip.KeyBlock{
		KeyFormatType: kmip.KeyFormatTypeRaw, KeyValue: keyValue(value),
		CryptographicAlgorithm: kmip.CryptographicAlgorithmAES, CryptographicLength: 256,
	}}
}

func password(value []byte) kmip.Object {
	block := kmip.KeyBlock{KeyFormatType: kmip.KeyFormatTypeOpaque, KeyValue: keyValue(value)}
	return &kmip.SecretData{SecretDataType: kmip.SecretDataTypePassword, KeyBlock: block}
}

func random(size int) []byte {
	value := make([]byte, size)
	rand.Read(value)
	return value
}
