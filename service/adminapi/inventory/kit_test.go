// All tests here are external. One test file in package inventory would make Go recompile every
// package between it and testkit.

package inventory_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

type obj = testkit.JSON

func encode(t testing.TB, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func call[Out any](t testing.TB, s *testkit.Solo, who testkit.Caller, op string, in obj) *Out {
	t.Helper()
	a, out := s.Raw(t, who, "kmsd", op, encode(t, in)), new(Out)
	if a.Refusal != nil || a.Err != nil {
		t.Fatalf("%s %v: %v, %v", op, in, a.Refusal, a.Err)
	}
	if err := json.Unmarshal(a.Raw, out); err != nil {
		t.Fatal(err)
	}
	return out
}

type page = admin.ListKeyInventoryResponse

func list(t testing.TB, s *testkit.Solo, who testkit.Caller, in obj) *page {
	t.Helper()
	return call[page](t, s, who, "ListKeyInventory", in)
}

// pages follows the markers to the end.
func pages(t testing.TB, s *testkit.Solo, who testkit.Caller, in obj) (all []*page) {
	t.Helper()
	defer delete(in, "marker")
	for {
		p := list(t, s, who, in)
		all = append(all, p)
		if p.NextMarker == "" {
			return all
		}
		in["marker"] = p.NextMarker
	}
}

func idsOf(all ...*page) (ids []string) {
	for _, p := range all {
		for _, k := range p.Keys {
			ids = append(ids, k.KeyID)
		}
	}
	return ids
}

func wantSame(t *testing.T, what, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%v: -want +got:\n%s", what, diff)
	}
}

func wantCode(t *testing.T, a testkit.Answer, code string) {
	t.Helper()
	if a.Refusal == nil || a.Refusal.Code != code {
		t.Errorf("got %s, %v, %v; want %s", a.Raw, a.Refusal, a.Err, code)
	}
}

// allow returns an identity policy. rest is the JSON of the statement's other members.
func allow(actions, rest string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":[` + actions + `],` + rest + `}]}`
}

const everywhere = `"Resource":"*"`

func newUser(t testing.TB, s *testkit.Solo, name string, policies ...string) testkit.Caller {
	t.Helper()
	user, _ := s.NewUser(t, testkit.Account, name, policies...)
	return user
}

// keyID returns IDs that sort like their numbers.
func keyID(n int) string { return fmt.Sprintf("%08x-0000-4000-8000-000000000000", n) }

// newKey returns a command that creates a key, whose material cannot be used.
func newKey(id, description, policy string, tags ...fsm.Tag) fsm.CreateKey {
	if policy == "" {
		policy = iam.DefaultKeyPolicy(testkit.Account)
	}
	material := fmt.Sprintf("%x", sha256.Sum256([]byte(id)))
	return fsm.CreateKey{
		Key: fsm.Key{
			Account: testkit.Account, Region: testkit.Region, ID: id, Created: 1_700_000_000_000, Description: description,
			Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginKMS, Manager: awstypes.ManagerCustomer,
			State: awstypes.Enabled, PolicyHash: sha256.Sum256([]byte(policy)), CurrentMaterial: material,
		},
		Material: &fsm.Material{KeyID: id, ID: material, Sealed: []byte("sealed")}, Policy: policy, Tags: tags,
	}
}

func newAlias(name, id string) fsm.CreateAlias {
	return fsm.CreateAlias{Account: testkit.Account, Region: testkit.Region, Name: "alias/" + name, KeyID: id}
}

func newUse(id string, seconds int64) fsm.RecordUsage {
	return fsm.RecordUsage{Entries: []fsm.Usage{{Region: testkit.Region, KeyID: id, Operation: "Decrypt", Time: seconds * 1000}}}
}

// ownPolicy returns a key policy that delegates to the account, and differs for each n.
func ownPolicy(n int) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[
		{"Sid":"Account","Effect":"Allow","Principal":{"AWS":"arn:aws:iam::%s:root"},"Action":"kms:*","Resource":"*"},
		{"Sid":"Service","Effect":"Allow","Principal":{"AWS":"*"},"Action":["kms:Decrypt","kms:GenerateDataKey*"],"Resource":"*",
		 "Condition":{"StringEquals":{"kms:EncryptionContext:service":"service-%d"}}}]}`, testkit.Account, n)
}
