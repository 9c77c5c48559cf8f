//go:build slow

package kmip_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
)

var cbc = kmip.CryptographicParameters{
	CryptographicAlgorithm: kmip.CryptographicAlgorithmAES, BlockCipherMode: kmip.BlockCipherModeCBC, PaddingMethod: kmip.PaddingMethodPKCS5,
}

// testCephCSI uses a key that was created beforehand, with its own IV.
func testCephCSI(t *testing.T, s *site) {
	x := s.connect(t, "volumes", "ceph-csi", kmip.V1_4)
	var key struct{ ID string }
	check(t, json.Unmarshal([]byte(output(t, s.Command("kmsd", "kmip", "object", "create", x.name, "--client", x.name, "--json"))), &key))
	equal(t, x.discover(kmip.V1_4), []kmip.ProtocolVersion{kmip.V1_4})
	passphrase, iv := random(27), random(16)
	request := &payloads.EncryptRequestPayload{UniqueIdentifier: key.ID, CryptographicParameters: &cbc, Data: passphrase, IVCounterNonce: iv}
	encrypted := x.call(request).(*payloads.EncryptResponsePayload)
	equal(t, x.decrypt(key.ID, encrypted.Data, iv), passphrase)
	equal(t, len(x.value(key.ID)), 32)
}

func testVSphere(t *testing.T, s *site) {
	x := s.connect(t, "vcenter", "vsphere", kmip.V1_1)
	equal(t, slices.Contains(x.discover(), kmip.V1_1), true)
	x.query(kmip.OperationCreate, kmip.ObjectTypeSymmetricKey)
	id := x.createAES()
	x.activate(id)
	x.call(&payloads.GetAttributesRequestPayload{UniqueIdentifier: id})
	equal(t, x.attribute(id, kmip.AttributeNameState).AttributeValue, any(kmip.StateActive))
	add := func(name kmip.AttributeName, value string) kmip.OperationPayload {
		return &payloads.AddAttributeRequestPayload{UniqueIdentifier: id, Attribute: attribute(name, value)}
	}
	x.send(0, add("x-Product_Version", "8.0.3"), add("x-Vendor", "VMware, Inc."), add("x-Product", "VMware vSphere"))
	equal(t, x.locate(attribute("x-Product", "VMware vSphere"), attribute("x-Product_Version", "8.0.3")), []string{id})
	equal(t, len(x.value(id)), 32)
}

// testSynology renames its secret, and needs the new name in the response.
func testSynology(t *testing.T, s *site) {
	x := s.connect(t, "nas", "synology", kmip.V1_2)
	x.query(kmip.OperationRegister, kmip.ObjectTypeSecretData)
	volume, secret := named("volume-1"), random(64)
	equal(t, len(x.locate(volume)), 0)
	policy := attribute("Operation Policy Name", "default")
	id := x.register(password(secret), template(usage(kmip.CryptographicUsageVerify), policy, named("temporary")))
	modified := x.call(&payloads.ModifyAttributeRequestPayload{UniqueIdentifier: id, Attribute: volume}).(*payloads.ModifyAttributeResponsePayload)
	equal(t, modified.Attribute.AttributeValue, volume.AttributeValue)
	x.activate(id)
	equal(t, x.locate(volume), []string{id})
	equal(t, x.value(id), secret)
}

// testVeeam needs Key Values without attributes.
func testVeeam(t *testing.T, s *site) {
	x := s.connect(t, "backups", "veeam", kmip.V1_4)
	equal(t, len(x.locate()), 0)
	pair := x.call(&payloads.CreateKeyPairRequestPayload{
		CommonTemplateAttribute: new(template(
			attribute(kmip.AttributeNameCryptographicAlgorithm, kmip.CryptographicAlgorithmRSA),
			attribute(kmip.AttributeNameCryptographicLength, int32(2048)))),
		PrivateKeyTemplateAttribute: new(template(usage(kmip.CryptographicUsageDecrypt))),
		PublicKeyTemplateAttribute:  new(template(usage(kmip.CryptographicUsageEncrypt))),
	}).(*payloads.CreateKeyPairResponsePayload)
	x.activate(pair.PrivateKeyUniqueIdentifier)
	x.activate(pair.PublicKeyUniqueIdentifier)
	private, public := x.get(pair.PrivateKeyUniqueIdentifier, 0), x.get(pair.PublicKeyUniqueIdentifier, 0)
	equal(t, len(private.Object.(*kmip.PrivateKey).KeyBlock.KeyValue.Plain.Attribute), 0)
	equal(t, len(public.Object.(*kmip.PublicKey).KeyBlock.KeyValue.Plain.Attribute), 0)
	privateKey, err := private.RsaPrivateKey()
	check(t, err)
	publicKey, err := public.RsaPublicKey()
	check(t, err)
	equal(t, privateKey.PublicKey.Equal(publicKey), true)
	x.revokeAndDestroy(pair.PrivateKeyUniqueIdentifier)
	x.revokeAndDestroy(pair.PublicKeyUniqueIdentifier)
	equal(t, len(x.locate()), 0)
}

func (x session) discover(versions ...kmip.ProtocolVersion) []kmip.ProtocolVersion {
	x.t.Helper()
	return x.call(&payloads.DiscoverVersionsRequestPayload{ProtocolVersion: versions}).(*payloads.DiscoverVersionsResponsePayload).ProtocolVersion
}

// query checks that the server names its vendor, an operation and an object type.
func (x session) query(operation kmip.Operation, objectType kmip.ObjectType) {
	x.t.Helper()
	functions := []kmip.QueryFunction{kmip.QueryFunctionOperations, kmip.QueryFunctionObjects, kmip.QueryFunctionServerInformation}
	got := x.call(&payloads.QueryRequestPayload{QueryFunction: functions}).(*payloads.QueryResponsePayload)
	if !slices.Contains(got.Operations, operation) || !slices.Contains(got.ObjectType, objectType) || got.VendorIdentification == "" {
		x.t.Fatalf("Query returned %+v", got)
	}
}

func (x session) decrypt(id string, ciphertext, iv []byte) []byte {
	x.t.Helper()
	request := &payloads.DecryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: &cbc, Data: ciphertext, IVCounterNonce: iv}
	return x.call(request).(*payloads.DecryptResponsePayload).Data
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("(-want +got):\n%s", diff)
	}
}
