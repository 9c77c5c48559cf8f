package kmipapi_test

import (
	"context"
	"crypto/sha256"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	allowAll = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kmip:*","kms:GenerateDataKey","kms:Decrypt"],"Resource":"*"}}`
	// success stands for the absent result reason of an operation that succeeded.
	success kmip.ResultReason = 0
)

// A kit is a service with a KMS key and a role, of the account testkit.Account.
type kit struct {
	*testkit.Solo
	t       testing.TB
	handler *kmipapi.Handler
	key     string // its ARN
	role    *fsm.Identity
}

// start returns a kit whose RSA key pairs are all the same, because generating them is slow.
func start(t testing.TB) *kit {
	k := &kit{Solo: testkit.Start(t), t: t}
	k.Service = k.NewServiceWith(func(c *service.Config) {
		isPair := func(r *service.Operation) bool { return r.Name == "CreateKeyPair" }
		ops := kmipapi.Operations(testkit.CycleRSAKeys(1))
		c.Operations[slices.IndexFunc(c.Operations, isPair)] = ops[slices.IndexFunc(ops, isPair)]
	})
	k.handler = kmipapi.NewHandler(k.Service, k.Now)
	k.key = testkit.ARN(k.NewKey(t))
	k.role = k.NewIdentity(t, fsm.KindRole, testkit.Account, "databases", allowAll)
	return k
}

// A client sends requests in one version.
type client struct {
	*kit
	peer    kmipapi.Peer
	version kmip.ProtocolVersion
}

// client adds a client of the kit's role and key, in a group of its own name.
func (k *kit) client(name string, changes ...func(*fsm.KMIPClient)) *client {
	now := k.Now().UnixMilli()
	record := fsm.KMIPClient{
		Account: testkit.Account, Name: name, Region: testkit.Region, Group: name, Key: k.key, RoleID: k.role.ID, Created: now,
		Certificates: []fsm.KMIPCertificate{{PublicKey: []byte(name), Issued: now, Expires: now + (1000 * time.Hour).Milliseconds()}},
	}
	for _, change := range changes {
		change(&record)
	}
	k.Apply(k.t, fsm.CreateKMIPClient{Client: record})
	return &client{k, kmipapi.Peer{Fingerprint: sha256.Sum256([]byte(name)), Source: awstypes.Source{IP: "192.0.2.7"}}, kmip.V1_4}
}

func (c *client) in(version kmip.ProtocolVersion) *client { return &client{c.kit, c.peer, version} }

// exchange sends bytes, and returns the response and whether the connection stays open.
func (c *client) exchange(request []byte) (response *kmip.ResponseMessage, keep bool) {
	c.t.Helper()
	raw, keep := c.handler.Handle(context.Background(), c.peer, request)
	response = new(kmip.ResponseMessage)
	if err := ttlv.UnmarshalTTLV(raw, response); err != nil {
		c.t.Fatalf("decoding the response %x: %v", raw, err)
	}
	return response, keep
}

func (c *client) message(items ...kmip.OperationPayload) *kmip.RequestMessage {
	return new(kmip.NewRequestMessage(c.version, items...))
}

func (c *client) send(request *kmip.RequestMessage) []kmip.ResponseBatchItem {
	c.t.Helper()
	response, _ := c.exchange(ttlv.MarshalTTLV(request))
	return response.BatchItem
}

// want sends one operation, checks its result reason, and returns its response payload.
func (c *client) want(reason kmip.ResultReason, payload kmip.OperationPayload) kmip.OperationPayload {
	c.t.Helper()
	got := c.send(c.message(payload))[0]
	if got.ResultReason != reason {
		c.t.Fatalf("%s: got %s %q, want %s", ttlv.EnumStr(payload.Operation()), ttlv.EnumStr(got.ResultReason), got.ResultMessage, ttlv.EnumStr(reason))
	}
	return got.ResponsePayload
}

func attribute(name kmip.AttributeName, value any) kmip.Attribute {
	return kmip.Attribute{AttributeName: name, AttributeValue: value}
}

func name(text string) kmip.Attribute {
	return attribute(kmip.AttributeNameName, kmip.Name{NameValue: text, NameType: kmip.NameTypeUninterpretedTextString})
}

// active makes a new object active.
var active = attribute(kmip.AttributeNameActivationDate, testkit.Began.Add(-time.Hour))

func createAES(attributes ...kmip.Attribute) *payloads.CreateRequestPayload {
	return &payloads.CreateRequestPayload{ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: kmip.TemplateAttribute{
		Attribute: append([]kmip.Attribute{
			attribute(kmip.AttributeNameCryptographicAlgorithm, kmip.CryptographicAlgorithmAES),
			attribute(kmip.AttributeNameCryptographicLength, int32(256)),
		}, attributes...),
	}}
}

func rawBlock(value []byte) kmip.KeyBlock {
	return kmip.KeyBlock{
		KeyFormatType: kmip.KeyFormatTypeRaw, KeyValue: &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: kmip.KeyMaterial{Bytes: &value}}},
	}
}

func registerObject(value kmip.Object, attributes ...kmip.Attribute) *payloads.RegisterRequestPayload {
	return &payloads.RegisterRequestPayload{ObjectType: value.ObjectType(), TemplateAttribute: kmip.TemplateAttribute{Attribute: attributes}, Object: value}
}

func registerSecret(value []byte, attributes ...kmip.Attribute) *payloads.RegisterRequestPayload {
	return registerObject(&kmip.SecretData{SecretDataType: kmip.SecretDataTypeSeed, KeyBlock: rawBlock(value)}, attributes...)
}

func registerAES(key []byte, attributes ...kmip.Attribute) *payloads.RegisterRequestPayload {
	block := rawBlock(key)
	block.CryptographicAlgorithm, block.CryptographicLength = kmip.CryptographicAlgorithmAES, int32(8*len(key))
	return registerObject(&kmip.SymmetricKey{KeyBlock: block}, attributes...)
}

func get(id string) *payloads.GetRequestPayload {
	return &payloads.GetRequestPayload{UniqueIdentifier: id}
}

func activate(id string) kmip.OperationPayload {
	return &payloads.ActivateRequestPayload{UniqueIdentifier: id}
}

func destroy(id string) kmip.OperationPayload {
	return &payloads.DestroyRequestPayload{UniqueIdentifier: id}
}

func revoke(id string, code kmip.RevocationReasonCode) kmip.OperationPayload {
	return &payloads.RevokeRequestPayload{UniqueIdentifier: id, RevocationReason: kmip.RevocationReason{RevocationReasonCode: code}}
}

func add(id string, a kmip.Attribute) kmip.OperationPayload {
	return &payloads.AddAttributeRequestPayload{UniqueIdentifier: id, Attribute: a}
}

func modify(id string, a kmip.Attribute) kmip.OperationPayload {
	return &payloads.ModifyAttributeRequestPayload{UniqueIdentifier: id, Attribute: a}
}

func remove(id string, name kmip.AttributeName, index int32) kmip.OperationPayload {
	return &payloads.DeleteAttributeRequestPayload{UniqueIdentifier: id, AttributeName: name, AttributeIndex: &index}
}

var ecb = &kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeECB}

func encryptBlock(id string) *payloads.EncryptRequestPayload {
	return &payloads.EncryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: ecb, Data: make([]byte, 16)}
}

func decryptBlock(id string) *payloads.DecryptRequestPayload {
	return &payloads.DecryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: ecb, Data: make([]byte, 16)}
}

func (c *client) create(attributes ...kmip.Attribute) string {
	c.t.Helper()
	return c.want(success, createAES(attributes...)).(*payloads.CreateResponsePayload).UniqueIdentifier
}

func (c *client) register(request *payloads.RegisterRequestPayload) string {
	c.t.Helper()
	return c.want(success, request).(*payloads.RegisterResponsePayload).UniqueIdentifier
}

func (c *client) get(request *payloads.GetRequestPayload) *payloads.GetResponsePayload {
	c.t.Helper()
	return c.want(success, request).(*payloads.GetResponsePayload)
}

func (c *client) locate(attributes ...kmip.Attribute) []string {
	c.t.Helper()
	return c.want(success, &payloads.LocateRequestPayload{Attribute: attributes}).(*payloads.LocateResponsePayload).UniqueIdentifier
}

func (c *client) attributes(id string, names ...kmip.AttributeName) []kmip.Attribute {
	c.t.Helper()
	request := &payloads.GetAttributesRequestPayload{UniqueIdentifier: id, AttributeName: names}
	return c.want(success, request).(*payloads.GetAttributesResponsePayload).Attribute
}

// value returns the value of an attribute's first instance, or nil.
func (c *client) value(id string, name kmip.AttributeName) any {
	c.t.Helper()
	for _, a := range c.attributes(id, name) {
		return a.AttributeValue
	}
	return nil
}

func (k *kit) same(what string, got, want any) {
	k.t.Helper()
	if diff := cmp.Diff(got, want); diff != "" {
		k.t.Errorf("%s: -got+want:\n%s", what, diff)
	}
}
