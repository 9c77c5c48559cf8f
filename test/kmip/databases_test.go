//go:build slow

package kmip_test

import (
	"fmt"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

// testPgTDE mixes two versions on one connection, and gets a key that it never activates.
func testPgTDE(t *testing.T, s *site) {
	x := s.connect(t, "postgres", "pg_tde", kmip.V1_0)
	criteria := []kmip.Attribute{ofType(kmip.ObjectTypeSymmetricKey), named("principal")}
	equal(t, len(x.locate(criteria...)), 0)
	key := random(32)
	id := x.in(kmip.V1_4).register(aesKey(key), aesTemplate(named("principal")))
	equal(t, x.locate(criteria...), []string{id})
	equal(t, x.value(id), key)
}

// testPerconaMySQL fills a keyring, and loads it as the server does at startup.
func testPerconaMySQL(t *testing.T, s *site) {
	x := s.connect(t, "mysql", "percona-mysql", kmip.V1_0)
	group := attribute(kmip.AttributeNameObjectGroup, x.name)
	s.connect(t, "other-mysql", "percona-mysql", kmip.V1_4).createAES(group) // Locate must not show this one
	var ids []string
	keys := map[string][]byte{}
	for i := range 35 {
		key := random(32)
		id := x.in(kmip.V1_4).register(aesKey(key), aesTemplate(group, named(fmt.Sprint("INNODBKey-", i))))
		x.activate(id)
		ids, keys[id] = append(ids, id), key
	}
	secret := x.in(kmip.V1_4).register(password([]byte(line)), template(group, named("audit-log")))
	x.activate(secret)

	equal(t, x.locateInPages(ofType(kmip.ObjectTypeSymmetricKey), group), ids)
	for i, id := range ids {
		equal(t, len(id) < 128, true)
		equal(t, x.value(id), keys[id])
		equal(t, x.attribute(id, kmip.AttributeNameName), named(fmt.Sprint("INNODBKey-", i)))
	}
	equal(t, x.locateInPages(ofType(kmip.ObjectTypeSecretData), group), []string{secret})
	equal(t, x.value(secret), []byte(line))
	x.revokeAndDestroy(ids[0])
	equal(t, x.locateInPages(ofType(kmip.ObjectTypeSymmetricKey), group), ids[1:])
}

// locateInPages sends Offset Items also in version 1.0, which lacks the field, as Percona's library does.
func (x session) locateInPages(criteria ...kmip.Attribute) (ids []string) {
	const pageSize, maxPages = 16, 5
	for range maxPages {
		fields := []ttlv.Value{{Tag: kmip.TagMaximumItems, Value: int32(pageSize)}, {Tag: kmip.TagOffsetItems, Value: int32(len(ids))}}
		for _, criterion := range criteria {
			var field ttlv.Value
			check(x.t, ttlv.UnmarshalTTLV(ttlv.MarshalTTLV(&criterion), &field))
			fields = append(fields, field)
		}
		page := x.call(kmip.NewUnknownPayload(kmip.OperationLocate, fields...)).(*payloads.LocateResponsePayload).UniqueIdentifier
		equal(x.t, len(page) <= pageSize, true)
		if ids = append(ids, page...); len(page) < pageSize {
			return ids
		}
	}
	x.t.Fatal("the pages of Locate do not end")
	return nil
}

// testPerconaMongoDB must tell a missing key from one that it cannot get now.
func testPerconaMongoDB(t *testing.T, s *site) {
	x := s.connect(t, "mongod", "percona-mongodb", kmip.V1_0)
	key := random(32)
	id := x.register(aesKey(key), aesTemplate())
	x.activate(id)
	got, err := x.get(id, kmip.KeyFormatTypeRaw).SymmetricKey()
	check(t, err)
	equal(t, got, key)
	equal(t, x.attribute(id, kmip.AttributeNameState).AttributeValue, any(kmip.StateActive))
	x.send(kmip.ResultReasonItemNotFound, &payloads.GetRequestPayload{UniqueIdentifier: "1"})
	s.SetEnabled(x.key, false)
	x.send(kmip.ResultReasonPermissionDenied, &payloads.GetRequestPayload{UniqueIdentifier: id})
}

// testDelegatedMongocrypt has the server encrypt a data key, as versions of libmongocrypt after Debian's can.
func testDelegatedMongocrypt(t *testing.T, s *site) {
	x := s.connect(t, "delegating-app", "mongodb-driver", kmip.V1_2)
	id := x.createAES()
	x.activate(id)
	parameters := cbc
	parameters.RandomIV = new(true)
	dataKey := random(96)
	request := &payloads.EncryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: &parameters, Data: dataKey}
	encrypted := x.call(request).(*payloads.EncryptResponsePayload)
	equal(t, len(encrypted.IVCounterNonce), 16)
	equal(t, x.decrypt(id, encrypted.Data, encrypted.IVCounterNonce), dataKey)
}
