package kmipapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func (k *kit) list(who testkit.Caller, body string) (page admin.ListKMIPObjectsResponse) {
	k.t.Helper()
	a := k.Admin(k.t, who, "ListKMIPObjects", body)
	if err := json.Unmarshal(a.Raw, &page); err != nil {
		k.t.Fatalf("%s: %v", body, a.Refusal)
	}
	return page
}

func TestAdminCreatesKeysThatCephFinds(t *testing.T) {
	t.Parallel()
	k := start(t)
	ceph := k.client("ceph").in(kmip.V1_0)
	const request = `{"client":"ceph","name":"bucket"}`
	created := k.Admin(t, testkit.Root.As("call"), "CreateKMIPObject", request)
	k.same("an SDK's retry", k.Admin(t, testkit.Root.As("call"), "CreateKMIPObject", request).Body, created.Body)
	id := created.Body["id"].(string)
	k.same("located", ceph.locate(name("bucket")), []string{id})
	key, _ := ceph.get(get(id)).SymmetricKey()
	k.same("bytes", len(key), 32)
	k.same("listed", k.list(testkit.Root, `{"group":"ceph","name":"bucket"}`).Objects, []admin.KMIPObject{{
		ID: id, ARN: objectARNs + "ceph/" + id, Region: testkit.Region, Group: "ceph", Names: []string{"bucket"}, Type: "SymmetricKey",
		Algorithm: "AES", Bits: 256, State: "Active", Key: k.key, Created: k.Now(), Changed: k.Now(),
	}})
	k.same("another account's list", len(k.list(testkit.Other, `{"group":"ceph"}`).Objects), 0)
}

func TestAdminRefusals(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.client("ceph").create(name("taken"))
	nobody, _ := k.NewUser(t, testkit.Account, "nobody")
	noKey, _ := k.NewUser(t, testkit.Account, "no-key", allowAll, deny("kms:*", "*"))
	for _, test := range []struct {
		who            testkit.Caller
		op, body, code string
	}{
		{nobody, "CreateKMIPObject", `{"client":"ceph","name":"a"}`, awstypes.CodeAccessDenied},
		{nobody, "CreateKMIPObject", `{"client":"absent","name":"a"}`, awstypes.CodeAccessDenied},
		{noKey, "CreateKMIPObject", `{"client":"ceph","name":"a"}`, awstypes.CodeAccessDenied},
		{testkit.Other, "CreateKMIPObject", `{"client":"ceph","name":"a"}`, awstypes.CodeNotFound},
		{testkit.Root, "CreateKMIPObject", `{"client":"ceph","name":"taken"}`, awstypes.CodeAlreadyExists},
		{testkit.Root, "CreateKMIPObject", `{"client":"ceph","name":"a","bits":200}`, awstypes.CodeValidation},
		{testkit.Root, "CreateKMIPObject", `{"client":"ceph","name":""}`, awstypes.CodeValidation},
		{nobody, "ListKMIPObjects", `{}`, awstypes.CodeAccessDenied},
		{testkit.Root, "ListKMIPObjects", `{"name":"taken"}`, awstypes.CodeValidation},
		{testkit.Root, "ListKMIPObjects", `{"marker":"x"}`, awstypes.CodeInvalidMarker},
	} {
		if a := k.Admin(t, test.who, test.op, test.body); a.Refusal == nil || a.Refusal.Code != test.code {
			t.Errorf("%s %s: got %v, want %s", test.op, test.body, a.Refusal, test.code)
		}
	}
	k.same("objects", k.Machine.Snapshot().KMIPObjects(), 1)
	old := testkit.StartInVersion(t, fsm.VersionKMIP-1)
	k.same("during an upgrade", old.Admin(t, testkit.Root, "ListKMIPObjects", `{}`).Refusal.Code, awstypes.CodeServiceUnavailable)
}

func TestAdminListsPages(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.client("b").fill("b", 500)
	k.Advance(time.Second)
	first := k.client("a").create()
	page := k.list(testkit.Root, `{}`)
	rest := k.list(testkit.Root, `{"marker":"`+page.NextMarker+`"}`)
	k.same("the pages", []any{len(page.Objects), page.Objects[0].ID, len(rest.Objects), rest.Objects[1].ID, rest.NextMarker},
		[]any{500, first, 2, copyID(499), ""})
}

func TestAdminPagesEndBySize(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	for i := range 14 {
		var names []kmip.Attribute
		for j := range 15 {
			names = append(names, name(fmt.Sprint(i, " ", j, strings.Repeat("\x01", 1000)))) // the longest escape
		}
		c.create(names...)
	}
	if a := k.Admin(t, testkit.Root, "ListKMIPObjects", `{}`); len(a.Raw) > service.PageBytes || a.Body["nextMarker"] == nil {
		t.Errorf("got a page of %d bytes with the marker %v", len(a.Raw), a.Body["nextMarker"])
	}
}
