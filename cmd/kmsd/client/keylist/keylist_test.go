package keylist_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

type (
	request  = admin.ListKeyInventoryRequest
	response = admin.ListKeyInventoryResponse
)

// A node answers the inventory's calls, and counts them.
type node struct {
	*testkit.Solo
	t     *testing.T
	who   testkit.Caller
	calls int
	// olderFrom is the call from which it answers as f8cddcc2 does, or 0.
	olderFrom int
}

func (n *node) do(_ context.Context, _ admin.Op[request, response], in *request) (*response, error) {
	n.calls++
	isOlder := n.olderFrom > 0 && n.calls >= n.olderFrom
	if isOlder && (in.OwnedBy != nil || in.NotOwnedBy != nil || in.AliasPrefix != nil || in.Keys != nil) {
		return nil, &adminclient.Error{Code: "SerializationException"}
	}
	sent := *in
	if isOlder {
		sent.UnusedSince = nil // it matches every key that was never used
	}
	body, _ := json.Marshal(sent)
	out, a := new(response), n.Raw(n.t, n.who, "kmsd", "ListKeyInventory", string(body))
	if err := json.Unmarshal(a.Raw, out); err != nil || a.Refusal != nil {
		n.t.Fatalf("%s: %v, %v", body, a.Refusal, err)
	}
	if isOlder {
		out.NextBatch = ""
	}
	return out, nil
}

func (n *node) list(in request, limit int) (numbers []int, all *response) {
	n.t.Helper()
	n.calls = 0
	all, err := keylist.List(n.t.Context(), n.do, in, limit)
	if err != nil {
		n.t.Fatal(err)
	}
	for _, k := range all.Keys {
		numbers = append(numbers, 0)
		fmt.Sscanf(k.KeyID, "%08d", &numbers[len(numbers)-1])
	}
	return numbers, all
}

func keyID(n int) string { return fmt.Sprintf("%08d-0000-4000-8000-000000000000", n) }

// start creates keys. Key n was created in second 1000+n, and their aliases have the opposite order. Padding makes
// each policy count as much work, so that few keys fill a batch.
func start(t *testing.T, keys, padding int, tags func(n int) []fsm.Tag) *node {
	s := testkit.Start(t)
	s.ApplyAll(t, keys, func(n int) fsm.Args {
		policy, material := iam.DefaultKeyPolicy(testkit.Account)+strings.Repeat(" ", padding+n), fmt.Sprintf("%064d", n)
		return fsm.CreateKey{
			Key: fsm.Key{
				Account: testkit.Account, Region: testkit.Region, ID: keyID(n), Created: int64(1000+n) * 1000,
				Description: []string{"", "b", "A"}[n%3], Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginKMS,
				Manager: awstypes.ManagerCustomer, State: awstypes.Enabled, PolicyHash: sha256.Sum256([]byte(policy)), CurrentMaterial: material,
			},
			Material: &fsm.Material{KeyID: keyID(n), ID: material, Sealed: []byte("sealed")}, Policy: policy, Tags: tags(n),
		}
	})
	s.ApplyAll(t, keys, func(n int) fsm.Args {
		return fsm.CreateAlias{Account: testkit.Account, Region: testkit.Region, Name: fmt.Sprintf("alias/pay/%04d", keys-n), KeyID: keyID(n)}
	})
	return &node{Solo: s, t: t, who: testkit.Root}
}

func owner(value string) []fsm.Tag { return []fsm.Tag{{Key: "kmsd:prefix", Value: value}} }

func TestOnlyTheTagSelects(t *testing.T) {
	t.Parallel()
	tags := [][]fsm.Tag{
		owner("pay/"), owner("pay/tenants/"), {{Key: "KMSD:Prefix", Value: "pay/"}}, owner("payroll/"), nil,
		append(owner("pay/"), fsm.Tag{Key: "KMSD:PREFIX", Value: "web/"}), owner("pay/"),
	}
	n := start(t, len(tags), 0, func(n int) []fsm.Tag { return tags[n] })
	n.who, _ = n.NewUser(t, testkit.Account, "bob", `{"Statement":[{"Effect":"Allow","Action":"kms:*","Resource":"*"},
		{"Effect":"Deny","Action":"kms:ListResourceTags","Resource":"`+testkit.ARN(keyID(6))+`"}]}`)
	for _, n.olderFrom = range []int{0, 1} {
		for _, c := range []struct {
			in   request
			want []int
		}{
			{request{OwnedBy: new("pay/")}, []int{0, 1, 2}},
			{request{OwnedBy: new("pay/"), NotOwnedBy: []string{"web/", "pay/tenants/"}}, []int{0, 2}},
			{request{AliasPrefix: new("alias/pay/"), NotOwnedBy: []string{"pay/"}}, []int{3, 4, 5}},
			{request{OwnedBy: new("pay/"), UnusedSince: new(int64(1002))}, []int{0, 1}},
		} {
			got, all := n.list(c.in, 0)
			if !slices.Equal(got, c.want) || all.Total != len(c.want) || (c.in.UnusedSince == nil && all.Unreadable[keylist.ReadTags] != 1) {
				t.Errorf("older from call %d: got %v of %d, unreadable %v; want %v", n.olderFrom, got, all.Total, all.Unreadable, c.want)
			}
		}
	}
}

func TestOnlyTheWholeAliasFindsAKey(t *testing.T) {
	t.Parallel()
	n := start(t, 3, 0, func(int) []fsm.Tag { return nil })
	for _, n.olderFrom = range []int{0, 1} {
		for alias, want := range map[string]string{"alias/pay/0002": testkit.ARN(keyID(1)), "alias/pay/000": "", "alias/PAY/0002": ""} {
			if got, err := keylist.FindAlias(t.Context(), n.do, alias); got != want || err != nil {
				t.Errorf("older from call %d: %s is %q, %v; want %q", n.olderFrom, alias, got, err, want)
			}
		}
	}
}

func TestBatchesBecomeOneList(t *testing.T) {
	t.Parallel()
	const keys = 250
	n := start(t, keys, 30_000, func(int) []fsm.Tag { return owner("pay/") })
	in := request{OwnedBy: new("pay/"), Sort: new("alias")}
	for _, n.olderFrom = range []int{0, 1, 2} {
		got, all := n.list(in, 3)
		if !slices.Equal(got, []int{249, 248, 247}) || all.Total != keys || all.Examined != keys || all.Partial || all.NextMarker == "" {
			t.Errorf("older from call %d: got %v, and %d of %d keys match", n.olderFrom, got, all.Total, all.Examined)
		}
		if n.olderFrom == 0 && n.calls != 3 {
			t.Errorf("got %d calls, want one for each of two batches and one that finds no third", n.calls)
		}
		got, all = n.list(in, 0)
		slices.Reverse(got)
		if len(got) != keys || !slices.IsSorted(got) || all.Total != keys || all.NextMarker != "" {
			t.Errorf("older from call %d: got %v of %d", n.olderFrom, got, all.Total)
		}
		got, all = n.list(request{OwnedBy: in.OwnedBy}, 200)
		if len(got) != 200 || got[199] != 199 || all.NextMarker == "" {
			t.Errorf("older from call %d: got %v", n.olderFrom, got)
		}
	}
}

func TestClientSortsAsTheServerDoes(t *testing.T) {
	t.Parallel()
	n := start(t, 9, 0, func(n int) []fsm.Tag { return [][]fsm.Tag{nil, owner("b/"), owner("A/"), owner("c/")}[n%4] })
	for _, i := range []int{4, 2} {
		n.Must(t, "EnableKeyRotation", testkit.JSON{"KeyId": keyID(i), "RotationPeriodInDays": 500 - i})
		n.Apply(t, fsm.RecordUsage{Entries: []fsm.Usage{{Region: testkit.Region, KeyID: keyID(i), Operation: "Decrypt", Time: int64(9e6 - i)}}})
		n.Must(t, "ScheduleKeyDeletion", testkit.JSON{"KeyId": keyID(i + 3), "PendingWindowInDays": 20 - i})
	}
	for column := range strings.FieldsSeq(`keyId alias description state keySpec keyUsage origin created lastUsed nextRotation
		deletionDate tags validTo lastRotation`) {
		for _, descending := range []bool{false, true} {
			in := request{Sort: &column, Descending: &descending}
			_, got := n.list(in, 0)
			want, _ := n.do(t.Context(), admin.ListKeyInventory, &in)
			if !slices.EqualFunc(got.Keys, want.Keys, func(a, b admin.InventoryKey) bool { return a.KeyID == b.KeyID }) {
				t.Errorf("the order by %s differs, descending: %t", column, descending)
			}
		}
	}
}
