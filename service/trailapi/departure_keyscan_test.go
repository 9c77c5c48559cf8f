package trailapi_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

func (s *readSite) addCustomerKeys(count int) {
	policy := iam.DefaultKeyPolicy(testkit.Account)
	s.ApplyAll(s.t, count, func(i int) fsm.Args {
		id, material := fmt.Sprintf("%08x-0000-4000-8000-000000000000", i), fmt.Sprintf("%064x", i)
		return fsm.CreateKey{
			Key: fsm.Key{
				Account: testkit.Account, Region: testkit.Region, ID: id, Created: 1, Spec: awstypes.SymmetricDefault,
				Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginKMS, Manager: awstypes.ManagerCustomer, State: awstypes.Enabled,
				PolicyHash: sha256.Sum256([]byte(policy)), CurrentMaterial: material,
			},
			Material: &fsm.Material{KeyID: id, ID: material, Sealed: []byte("sealed")}, Policy: policy,
			Tags: []fsm.Tag{{Key: ownership.Tag, Value: "pay/tenants/"}},
		}
	})
}

// It runs in virtual time, so that no page ends at its time limit.
func TestOtherKeysDoNotFillAPage(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newReadSite(t)
		s.addCustomerKeys(20_500)
		only := s.keyWith(s.bob, statement("Allow", bobARN, "kms:*", ""))
		s.shareWithBob(testkit.Root, s.keyWith(testkit.Root, statement("Allow", testkit.Account, "kms:*", "")), admin.LevelUse)
		firstPage := func(id, members string) (page admin.GetDepartureReportResponse) {
			a := s.Admin(t, testkit.Root, "GetDepartureReport", fmt.Sprintf(`{"identity":%q%s}`, id, members))
			if err := json.Unmarshal(a.Raw, &page); err != nil || a.Refusal != nil || page.NextMarker != "" {
				t.Fatalf("%s: got the marker %q, %v, %v", members, page.NextMarker, a.Refusal, err)
			}
			return page
		}
		wantDependents(t, firstPage(s.bobID(), ""), map[string]string{only: "reset-policy"})
		wantDependents(t, firstPage(s.bobID(), `,"references":true`), map[string]string{only: admin.NamedInPolicy})
		if shares := firstPage(s.bobID(), `,"shares":true`).Shares; len(shares) != 1 {
			t.Errorf("got the shares %v", shares)
		}

		team := s.NewIdentity(t, fsm.KindRole, testkit.Account, awstypes.TeamPath+"team-pay")
		prefix := ownership.Prefix{Name: "pay/", Region: testkit.Region}
		text := allowing(`"kms:*"`)
		owning := fsm.ManagedPolicy{
			ID: "ANPA00000000000000001", Account: testkit.Account, Name: prefix.PolicyName(), Path: ownership.PolicyPath, Created: 1, Updated: 1,
			Versions: []fsm.PolicyVersion{{ID: "v1", Hash: sha256.Sum256([]byte(text)), Created: 1}}, Default: "v1", Made: 1,
		}
		s.Apply(t, fsm.CreateManagedPolicy{Policy: owning, Texts: []string{text}})
		s.Change(t, team.ID, func(i *fsm.Identity) { i.Attached = []string{owning.ARN()} })
		page := firstPage(team.ID, "")
		if len(page.Dependents) != 1000 || !strings.Contains(fmt.Sprint(page.NotChecked), "owns more keys") {
			t.Errorf("got %d keys of the owner, and the notes %q", len(page.Dependents), page.NotChecked)
		}
	})
}

// kmsd:ExplainAccess on one key must not be reused for the next.
func TestExplainAccessIsDecidedForEachKey(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	var keys []string
	for range 3 {
		keys = append(keys, s.keyWith(s.bob, statement("Allow", bobARN, "kms:*", "")))
	}
	for i, key := range keys {
		s.MustAs(t, s.bob, "TagResource", testkit.JSON{"KeyId": key, "Tags": []testkit.JSON{{"TagKey": "n", "TagValue": fmt.Sprint(i)}}})
		for j, scope := range []string{`"Resource":"` + key + `"`, fmt.Sprintf(`"Resource":"*","Condition":{"StringEquals":{"aws:ResourceTag/n":"%d"}}`, i)} {
			caller, _ := s.NewUser(t, testkit.Account, fmt.Sprint("caller", i, "-", j), allowing(`"cloudtrail:LookupEvents","iam:GetUser","kms:ListKeys"`),
				`{"Statement":[{"Effect":"Allow","Action":"kmsd:ExplainAccess",`+scope+`}]}`)
			report := s.reportOn(caller, admin.GetDepartureReportRequest{Identity: new(s.bobID())})
			wantDependents(t, report, map[string]string{key: "reset-policy"})
		}
	}
}
