package inventory_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// startFour returns a cluster with the keys 1 to 4, and a key in another account and in another
// Region.
func startFour(t *testing.T) *testkit.Solo {
	s := testkit.Start(t)
	signing := newKey(keyID(3), "archive", "", fsm.Tag{Key: "env", Value: "a=b"})
	signing.Key.Spec, signing.Key.Usage, signing.Key.Created = "HMAC_256", "GENERATE_VERIFY_MAC", 1_600_000_000_000
	for _, command := range []fsm.Args{
		newKey(keyID(1), "Payments", "", fsm.Tag{Key: "team", Value: "payments"}, fsm.Tag{Key: "env", Value: "prod"}),
		newKey(keyID(2), "", "", fsm.Tag{Key: "team", Value: "web"}), signing, newKey(keyID(4), "Überweisung", ""),
		newAlias("orders", keyID(1)), newAlias("web-pay", keyID(2)), newAlias("Billing", keyID(2)),
		newUse(keyID(1), 2000), newUse(keyID(2), 1000),
	} {
		s.Apply(t, command)
	}
	s.Must(t, "EnableKeyRotation", obj{"KeyId": keyID(1), "RotationPeriodInDays": 100})
	s.Must(t, "EnableKeyRotation", obj{"KeyId": keyID(2), "RotationPeriodInDays": 90})
	s.Must(t, "EnableKeyRotation", obj{"KeyId": keyID(4)})
	s.Must(t, "DisableKey", obj{"KeyId": keyID(2)})
	s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": keyID(4)})
	s.NewKeyOf(t, testkit.Root.In("eu-west-1"))
	s.NewKeyOf(t, testkit.Other)
	return s
}

func numbered(numbers ...int) (ids []string) {
	for _, n := range numbers {
		ids = append(ids, keyID(n))
	}
	return ids
}

func TestColumns(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	wantSame(t, "page", list(t, s, testkit.Root, obj{"search": "orders"}), &page{
		Total: 1, KeyCount: 4, Examined: 4,
		Keys: []admin.InventoryKey{{
			KeyID: keyID(1), KeyARN: testkit.ARN(keyID(1)), Aliases: []string{"alias/orders"}, Description: "Payments",
			State: "Enabled", KeySpec: "SYMMETRIC_DEFAULT", KeyUsage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", KeyManager: "CUSTOMER",
			Created: time.Unix(1_700_000_000, 0), LastUsed: time.Unix(2000, 0), LastOperation: "Decrypt",
			RotationEnabled: true, RotationPeriod: 100, NextRotation: s.Now().AddDate(0, 0, 100),
			Tags: []admin.InventoryTag{{Key: "env", Value: "prod"}, {Key: "team", Value: "payments"}},
		}},
	})
	deleted := list(t, s, testkit.Root, obj{"search": keyID(4)}).Keys[0]
	if deleted.DeletionDate.Before(s.Now().AddDate(0, 0, 30)) || deleted.RotationEnabled {
		t.Errorf("the key that is pending deletion is %+v", deleted)
	}
}

func TestFiltersAndOrder(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	for _, c := range []struct {
		in   obj
		want []int
	}{
		{obj{}, []int{1, 2, 3, 4}},
		{obj{"search": "PAY"}, []int{1, 2}},
		{obj{"search": "überw"}, []int{4}},
		{obj{"search": "lias"}, nil},
		{obj{"search": "alias/b"}, []int{2}},
		{obj{"search": "arn:aws:kms:us-east-1:" + testkit.Account + ":alias/b"}, []int{2}},
		{obj{"search": "arn:aws:kms:eu-west-1:" + testkit.Account + ":alias/b"}, nil},
		{obj{"search": "00003-"}, []int{3}},
		{obj{"search": testkit.ARN(keyID(3))}, []int{3}},
		{obj{"search": keyID(3), "states": []string{"Disabled"}}, nil},
		{obj{"search": s.NewKeyOf(t, testkit.Other)}, nil},
		{obj{"keys": []string{keyID(4), "alias/web-pay", "alias/Billing", keyID(2), "alias/orders"}}, []int{1, 2, 4}},
		{obj{"keys": []string{keyID(1), keyID(2)}, "states": []string{"Disabled"}}, []int{2}},
		{obj{"keys": []string{"orders", "alias/order", keyID(5), s.NewKeyOf(t, testkit.Other)}}, nil},
		{obj{"states": []string{"Disabled", "PendingDeletion"}}, []int{2, 4}},
		{obj{"keySpecs": []string{"HMAC_256"}}, []int{3}},
		{obj{"keyUsages": []string{"ENCRYPT_DECRYPT"}, "states": []string{"Enabled"}}, []int{1}},
		{obj{"origins": []string{"EXTERNAL"}}, nil},
		{obj{"keyManager": "AWS"}, nil},
		{obj{"multiRegion": true}, nil},
		{obj{"rotationEnabled": false}, []int{3, 4}},
		{obj{"unusedSince": 2000}, []int{2}},
		{obj{"unusedSince": 1_700_000_000}, []int{1, 2, 3}},
		{obj{"unusedSince": 1_700_000_001}, []int{1, 2, 3, 4}},
		{obj{"aliasPrefix": "alias/B"}, []int{2}},
		{obj{"aliasPrefix": "alias/b"}, nil},
		{obj{"aliasPrefix": "orders"}, nil},
		{obj{"tags": []string{"team"}}, []int{1, 2}},
		{obj{"tags": []string{"team", "env=prod"}}, []int{1}},
		{obj{"tags": []string{"env=a=b"}}, []int{3}},
		{obj{"tags": []string{"team="}}, nil},
		{obj{"descending": true}, []int{4, 3, 2, 1}},
		{obj{"sort": "alias"}, []int{2, 1, 3, 4}},
		{obj{"sort": "alias", "descending": true}, []int{1, 2, 3, 4}},
		{obj{"sort": "description"}, []int{3, 1, 4, 2}},
		{obj{"sort": "state"}, []int{2, 1, 3, 4}},
		{obj{"sort": "keySpec"}, []int{3, 1, 2, 4}},
		{obj{"sort": "keyUsage"}, []int{1, 2, 4, 3}},
		{obj{"sort": "origin"}, []int{1, 2, 3, 4}},
		{obj{"sort": "created"}, []int{3, 1, 2, 4}},
		{obj{"sort": "lastUsed"}, []int{2, 1, 3, 4}},
		{obj{"sort": "nextRotation"}, []int{2, 1, 3, 4}},
		{obj{"sort": "deletionDate"}, []int{4, 1, 2, 3}},
		{obj{"sort": "tags"}, []int{3, 1, 2, 4}},
	} {
		for _, c.in["limit"] = range []any{1, 50} {
			all := pages(t, s, testkit.Root, c.in)
			wantSame(t, c.in, idsOf(all...), numbered(c.want...))
			wantSame(t, c.in, all[len(all)-1].Total, len(c.want))
		}
	}
}

func TestAnAliasFindsItsKeyOnlyForThoseWhoMayListAliases(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	user := newUser(t, s, "lister", allow(`"kms:ListKeys"`, everywhere))
	wantSame(t, "keys", idsOf(list(t, s, user, obj{"keys": []string{"alias/orders", keyID(2)}})), numbered(2))
}

func TestBadRequests(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	marker := list(t, s, testkit.Root, obj{"limit": 1}).NextMarker
	for body, code := range map[string]string{
		`{"limit":0}`: "ValidationException", `{"limit":1001}`: "ValidationException", `{"sort":"policy"}`: "ValidationException",
		`{"states":["enabled"]}`: "ValidationException", `{"search":""}`: "ValidationException", `{"tags":[""]}`: "ValidationException",
		`{"account":"444455556666"}`: "SerializationException", `{"marker":"x"}`: "InvalidMarkerException",
		`{"sort":"alias","marker":"` + marker + `"}`: "InvalidMarkerException",
	} {
		wantCode(t, s.Admin(t, testkit.Root, "ListKeyInventory", body), code)
	}
	wantCode(t, s.Admin(t, testkit.Other, "ListKeyInventory", `{"marker":"`+marker+`"}`), "InvalidMarkerException")
}

func TestOneRecordForACall(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	before := len(s.Records(t))
	record := s.Record(t, s.Admin(t, testkit.Other, "ListKeyInventory", `{"search":"pay"}`))
	wantSame(t, "records", len(s.Records(t)), before+1)
	wantSame(t, "account", record["recipientAccountId"], testkit.OtherAccount)
	wantSame(t, "parameters", record["requestParameters"], obj{"search": "pay"})
}

func TestPagesEndBySize(t *testing.T) {
	t.Parallel()
	const keys = 30
	s := testkit.Start(t)
	s.ApplyAll(t, keys, func(i int) fsm.Args { return newKey(keyID(i), strings.Repeat("\x01", 8192), "") })
	all := pages(t, s, testkit.Root, obj{"sort": "description"})
	if size := len(encode(t, all[0])); size > service.PageBytes || len(idsOf(all...)) != keys {
		t.Errorf("the first page has %d bytes, and all pages have %d keys", size, len(idsOf(all...)))
	}
}
