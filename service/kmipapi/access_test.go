package kmipapi_test

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const objectARNs = "arn:aws:kmip:us-east-1:111122223333:object/"

// onObject returns a request of each operation that names an object.
func onObject(id string) []kmip.OperationPayload {
	return []kmip.OperationPayload{
		get(id), &payloads.GetAttributesRequestPayload{UniqueIdentifier: id}, &payloads.GetAttributeListRequestPayload{UniqueIdentifier: id},
		add(id, name("added")), modify(id, name("modified")), remove(id, kmip.AttributeNameName, 0), activate(id),
		encryptBlock(id), decryptBlock(id), revoke(id, kmip.RevocationReasonCodeSuperseded), destroy(id),
	}
}

func createPair(algorithm kmip.CryptographicAlgorithm, length int32, attributes ...kmip.Attribute) kmip.OperationPayload {
	return &payloads.CreateKeyPairRequestPayload{CommonTemplateAttribute: &kmip.TemplateAttribute{Attribute: append(attributes,
		attribute(kmip.AttributeNameCryptographicAlgorithm, algorithm), attribute(kmip.AttributeNameCryptographicLength, length))}}
}

func deny(action, resource string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":%q,"Resource":%q}}`, action, resource)
}

// clientWith adds a client of a group that has a role of its own.
func (k *kit) clientWith(name, group string, policies ...string) *client {
	role := k.NewIdentity(k.t, fsm.KindRole, testkit.Account, name, policies...)
	return k.client(name, func(c *fsm.KMIPClient) { c.Group, c.RoleID = group, role.ID })
}

func TestClientsSeeOnlyTheirGroup(t *testing.T) {
	t.Parallel()
	k := start(t)
	owner := k.client("db")
	claim := attribute(kmip.AttributeNameObjectGroup, "db")
	id := owner.create(name("key"), claim, attribute(kmip.AttributeNameObjectGroup, "other"))
	foreignRole := k.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "databases", allowAll)
	for _, stranger := range []*client{
		k.client("other"),
		k.client("west", func(c *fsm.KMIPClient) { c.Group, c.Region = "db", "eu-west-1" }),
		k.client("foreign", func(c *fsm.KMIPClient) { c.Group, c.Account, c.RoleID = "db", testkit.OtherAccount, foreignRole.ID }),
	} {
		for _, identifier := range []string{id, objectARNs + "db/" + id, "../db/" + id, "db/" + id, "*"} {
			for _, request := range onObject(identifier) {
				stranger.want(kmip.ResultReasonItemNotFound, request)
			}
		}
		for _, filter := range []kmip.Attribute{name("key"), claim, attribute(kmip.AttributeNameUniqueIdentifier, id)} {
			k.same("located by "+string(filter.AttributeName), stranger.locate(filter), []string(nil))
		}
	}
	k.client("intruder").create(name("key"), claim)
	k.same("the group's objects", k.clientWith("replica", "db", allowAll).locate(claim), []string{id})
}

func TestEachOperationHasItsAction(t *testing.T) {
	t.Parallel()
	k := start(t)
	id := k.client("db").create()
	others := []kmip.OperationPayload{
		createAES(), registerSecret([]byte("x")), createPair(kmip.CryptographicAlgorithmEC, 256), new(payloads.LocateRequestPayload),
	}
	for _, request := range append(others, onObject(id)...) {
		action := ttlv.EnumStr(request.Operation())
		k.clientWith("no-"+action, "db", allowAll, deny("kmip:"+action, objectARNs+"db/*")).want(kmip.ResultReasonPermissionDenied, request)
		k.same("the error in the record of "+action, k.lastRecord(action)["errorCode"], "AccessDenied")
		only := strings.Replace(allowAll, "kmip:*", "kmip:"+action, 1)
		k.clientWith("only-"+action, "db", only).want(success, request)
	}
	nobody := k.clientWith("nobody", "db")
	nobody.want(success, new(payloads.DiscoverVersionsRequestPayload))
	nobody.want(success, new(payloads.QueryRequestPayload))
}

// records returns the audit records of a service's operation.
func (k *kit) records(service, operation string) []testkit.JSON {
	return slices.DeleteFunc(k.Records(k.t), func(r testkit.JSON) bool {
		return r["eventSource"] != service+".amazonaws.com" || r["eventName"] != operation
	})
}

func (k *kit) lastRecord(operation string) testkit.JSON {
	all := k.records("kmip", operation)
	return all[len(all)-1]
}

func TestTheKMSKeyGuardsEveryValue(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	id := c.create(active, name("key"))
	byName := &payloads.LocateRequestPayload{Attribute: []kmip.Attribute{name("key")}}
	uses := []kmip.OperationPayload{byName, get(id), encryptBlock(id), decryptBlock(id), createAES(), registerSecret([]byte("x"))}
	all := func(c *client, reason kmip.ResultReason) {
		t.Helper()
		for _, request := range uses {
			c.want(reason, request)
		}
	}
	all(c, success)
	all(k.clientWith("no-kms", "db", allowAll, deny("kms:*", "*")), kmip.ResultReasonPermissionDenied)
	k.Must(t, "DisableKey", testkit.JSON{"KeyId": k.key})
	all(c, kmip.ResultReasonPermissionDenied)
	k.same("the state", c.value(id, kmip.AttributeNameState), kmip.StateActive)
	k.same("the first listed object", c.locate()[0], id)
	k.same("a missing name", c.locate(name("none")), []string(nil))
	k.Must(t, "EnableKey", testkit.JSON{"KeyId": k.key})
	all(c, success)
	k.Must(t, "ScheduleKeyDeletion", testkit.JSON{"KeyId": k.key})
	all(c, kmip.ResultReasonPermissionDenied)
}

func TestKeyPoliciesSeeTheServiceAndTheObject(t *testing.T) {
	t.Parallel()
	k := start(t)
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kmip:*","Resource":"*"},{"Effect":"Allow","Action":"kms:*","Resource":"*",
		"Condition":{"StringLike":{"kms:ViaService":"kmip.us-east-1.amazonaws.com","kms:EncryptionContext:kmip:object":"` + objectARNs + `db/*"}}}]}`
	c := k.clientWith("db", "db", policy)
	c.get(get(c.create()))
	k.clientWith("other", "other", policy).want(kmip.ResultReasonPermissionDenied, createAES())
	admin, _ := k.NewUser(t, testkit.Account, "storage-admin", policy)
	k.same("the admin API", k.Admin(t, admin, "CreateKMIPObject", `{"client":"db","name":"bucket"}`).Refusal, (*awstypes.Error)(nil))
}

func TestLocateShowsOnlyWhatTheCallerMayGet(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	first, hidden, last := c.create(), c.create(name("hidden")), c.create()
	limited := k.clientWith("limited", "db", allowAll, deny("kmip:Get", objectARNs+"db/"+hidden))
	k.same("all", limited.locate(), []string{first, last})
	k.same("by name", limited.locate(name("hidden")), []string(nil))
	page := limited.want(success, &payloads.LocateRequestPayload{OffsetItems: 1, MaximumItems: 1})
	k.same("the second page", page.(*payloads.LocateResponsePayload).UniqueIdentifier, []string{last})
}

func TestEndedClientsAreRefusedAndDisconnected(t *testing.T) {
	t.Parallel()
	for reason, end := range map[string]func(*kit){
		"revoked":        func(k *kit) { k.Apply(k.t, fsm.DeleteKMIPClient{Account: testkit.OtherAccount, Name: "db"}) },
		"expired":        func(k *kit) { k.Advance(1000 * time.Hour) },
		"account closed": func(k *kit) { k.Apply(k.t, fsm.CloseAccount{ID: testkit.OtherAccount}) },
	} {
		k := start(t)
		role, key := k.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "databases", allowAll), k.NewKeyOf(t, testkit.Other)
		c := k.client("db", func(c *fsm.KMIPClient) {
			c.Account, c.RoleID, c.Key = testkit.OtherAccount, role.ID, testkit.OtherARN(key)
		})
		id := c.create()
		end(k)
		response, keep := c.exchange(ttlv.MarshalTTLV(c.message(get(id))))
		k.same(reason, []any{response.BatchItem[0].ResultReason, keep}, []any{kmip.ResultReasonAuthenticationNotSuccessful, false})
	}
}

func TestAuditRecords(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	secret := []byte("0123456789ABCDEFGHIJKLMNOPQRSTUV")
	id := c.register(registerAES(secret, name("orders"), active, attribute("x-note", string(secret))))
	c.send(c.message(get(id), add(id, attribute("x-note", secret)),
		&payloads.EncryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: ecb, Data: secret}))

	resources := []any{map[string]any{"accountId": testkit.Account, "type": "Kmsd::KMIP::Object", "ARN": objectARNs + "db/" + id}}
	for operation, params := range map[string]map[string]any{
		"Register":     {"objectType": "SymmetricKey", "name": "orders"},
		"Get":          {"uniqueIdentifier": id},
		"AddAttribute": {"uniqueIdentifier": id, "attributeName": "x-note"},
		"Encrypt":      {"uniqueIdentifier": id},
	} {
		record := k.lastRecord(operation)
		k.same(operation, []any{record["requestParameters"], record["resources"], record["sourceIPAddress"]}, []any{params, resources, "192.0.2.7"})
		k.same("the caller", record["userIdentity"].(map[string]any)["arn"], "arn:aws:sts::111122223333:assumed-role/databases/db")
	}
	k.same("KMS calls", []int{len(k.records("kms", "GenerateDataKey")), len(k.records("kms", "Decrypt"))}, []int{1, 2})
	for _, form := range []string{string(secret), hex.EncodeToString(secret), base64.StdEncoding.EncodeToString(secret)} {
		k.same("occurrences of the key in the audit log", k.CountInAuditLog(t, form[:16]), 0)
	}
	stored, _ := k.Machine.View().KMIPObject(fsm.KMIPGroup{Account: testkit.Account, Region: testkit.Region, Name: "db"}, id)
	k.same("the stored value is plaintext", strings.Contains(string(stored.Ciphertext), string(secret)), false)
}

func TestNoKeyWithoutARecordOrAStableState(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	id := c.create()
	k.AuditLog.Fault = func(*audit.Record) error { return awstypes.ErrUnavailable }
	c.want(kmip.ResultReasonGeneralFailure, get(id))
	k.AuditLog.Fault, k.ReadBarrier = nil, func(uint64) error { return awstypes.ErrUnavailable }
	c.want(kmip.ResultReasonGeneralFailure, get(id))
	k.ReadBarrier, k.Down = nil, awstypes.ErrUnavailable
	c.want(kmip.ResultReasonGeneralFailure, get(id))
}

func TestOnlyALastingOutageEndsConnections(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	id := c.create()
	for _, request := range []kmip.OperationPayload{get(id), createAES(), handmade(kmip.OperationPoll)} {
		c.Down = awstypes.ErrUnavailable
		for _, want := range []bool{true, true, false} {
			_, keep := c.exchange(ttlv.MarshalTTLV(c.message(request)))
			c.same("the connection stays open", keep, want)
			c.Advance(30 * time.Second)
		}
		c.Down = nil
		c.get(get(id))
	}
}

func TestQuotas(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	id := c.create(active)
	k.Apply(t, fsm.SetConfig{BytesPerAccount: new(uint64(k.Machine.View().StoredBytes()))})
	c.want(kmip.ResultReasonGeneralFailure, createAES())
	c.want(kmip.ResultReasonGeneralFailure, add(id, name("more")))
	c.get(get(id))
	c.want(success, revoke(id, kmip.RevocationReasonCodeKeyCompromise))
	c.want(success, destroy(id))
	c.create()
}

func TestExplain(t *testing.T) {
	t.Parallel()
	k := start(t)
	id := k.client("db").create()
	explain := func(role *fsm.Identity) string {
		body, _ := json.Marshal(testkit.JSON{"principal": role.ARN(), "action": "kmip:Get", "resource": objectARNs + "db/" + id})
		a := k.Admin(t, testkit.Root, "Explain", string(body))
		return fmt.Sprint(a.Body["allowed"], a.Body["key"].(map[string]any)["allowed"])
	}
	k.same("with both permissions", explain(k.role), "true true")
	k.same("without kms:Decrypt", explain(k.NewIdentity(t, fsm.KindRole, testkit.Account, "no-kms", allowAll, deny("kms:*", "*"))), "true false")
}

func TestDenialsAreFoundAndExplained(t *testing.T) {
	t.Parallel()
	k := start(t)
	id := k.client("db").create()
	k.clientWith("limited", "db", allowAll, deny("kmip:Get", "*")).want(refused, get(id))
	found := k.Raw(t, testkit.Root, "cloudtrail", "LookupEvents",
		`{"LookupAttributes":[{"AttributeKey":"ResourceName","AttributeValue":"`+objectARNs+"db/"+id+`"}]}`)
	k.same("records of the object", strings.Count(string(found.Raw), `"EventId"`), 2)
	a := k.Admin(t, testkit.Root, "ExplainDenial", fmt.Sprintf(`{"eventId":%q}`, k.lastRecord("Get")["eventID"]))
	if text := string(a.Raw); !strings.Contains(text, `"explicit":true`) || !strings.Contains(text, objectARNs+"db/"+id) {
		t.Errorf("got %s, %v", text, a.Refusal)
	}
}
