package inventory_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestDependentsFollowVersionsAndNotAliases(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key, next := s.NewKey(t), s.NewKey(t)
	alias := s.NewAlias(t, "alias/shop", key)
	store := func(name, operation, member string) {
		s.Advance(time.Second)
		s.Raw(t, testkit.Root, "secretsmanager", operation, encode(t, obj{member: name, "SecretString": "x", "KmsKeyId": alias}))
		s.Raw(t, testkit.Root, "ssm", "PutParameter", encode(t, obj{"Name": name, "Value": "x", "Type": "SecureString", "KeyId": alias, "Overwrite": true}))
	}
	for i := range 1002 {
		store(fmt.Sprintf("v%04d", i), "CreateSecret", "Name")
	}
	s.Must(t, "UpdateAlias", obj{"AliasName": alias, "TargetKeyId": next})
	store("v1001", "PutSecretValue", "SecretId")
	store("w", "CreateSecret", "Name")
	user := newUser(t, s, "user", allow(`"kms:*"`, everywhere))
	for _, kind := range []string{"secrets", "parameters"} {
		in := obj{"keyId": key, "kind": kind}
		list := func(who testkit.Caller) *admin.ListKeyDependentsResponse {
			return call[admin.ListKeyDependentsResponse](t, s, who, "ListKeyDependents", in)
		}
		wantCode(t, s.Admin(t, user, "ListKeyDependents", encode(t, in)), "AccessDeniedException")
		wantSame(t, "another account's "+kind, len(list(testkit.Other).Dependents), 0)
		elsewhere := obj{"keyId": awstypes.KeyARN("eu-north-1", testkit.Account, key), "kind": kind}
		wantCode(t, s.Admin(t, testkit.Root, "ListKeyDependents", encode(t, elsewhere)), "ValidationException")
		in["marker"] = list(testkit.Root).NextMarker
		got := map[string]bool{}
		for _, d := range list(testkit.Root).Dependents {
			got[d.Name] = d.Current
		}
		wantSame(t, "the second page of "+kind, got, map[string]bool{"v1000": true, "v1001": false})

		onlyNext := map[string]bool{}
		for in = (obj{"keyId": next, "kind": kind}); in["marker"] != ""; {
			page := list(testkit.Root)
			for _, d := range page.Dependents {
				onlyNext[d.Name] = d.OnlyNext
			}
			in["marker"] = page.NextMarker
		}
		wantSame(t, kind+" that follow the alias", []bool{onlyNext["v1000"], onlyNext["v1001"], onlyNext["w"]}, []bool{true, false, false})
	}
}

func TestActivityNamesWorkloads(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	encrypt := func(who testkit.Caller, name, value string) {
		s.Do(t, who, "Encrypt", obj{"KeyId": key, "Plaintext": "AA==", "EncryptionContext": obj{name: value}})
	}
	encrypt(testkit.Root, "kmsd:volume", "tank")
	encrypt(testkit.Root, "kmsd:purpose", "kubernetes")
	encrypt(testkit.Root, "kmsd:purpose", "age")
	encrypt(newUser(t, s, "denied"), "kmsd:volume", "invented")
	now := s.Now().Truncate(time.Second)
	wantSame(t, "workloads", activity(t, s, testkit.Root, obj{"keyId": key}).Workloads, []admin.KeyWorkload{
		{Kind: "kubernetes", Name: "arn:aws:iam::" + testkit.Account + ":root", LastCall: now}, {Kind: "volume", Name: "tank", LastCall: now},
	})
}
