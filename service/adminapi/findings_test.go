package adminapi_test

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// listFindings reads all pages through the pipeline, and calls between after each but the last.
func listFindings(t *testing.T, s *testkit.Solo, in admin.ListAccessFindingsRequest, between func(*admin.ListAccessFindingsResponse)) (all []admin.AccessFinding) {
	t.Helper()
	for {
		body, _ := json.Marshal(in)
		a := s.Admin(t, testkit.Root, "ListAccessFindings", string(body))
		var page admin.ListAccessFindingsResponse
		if err := json.Unmarshal(a.Raw, &page); err != nil {
			t.Fatalf("got %v, %v", a.Refusal, a.Err)
		}
		if len(a.Raw) > 2<<20 || len(page.Findings) > 1000 {
			t.Errorf("a page has %d bytes and %d findings", len(a.Raw), len(page.Findings))
		}
		all = append(all, page.Findings...)
		if page.NextMarker == "" {
			return all
		}
		if between != nil {
			between(&page)
		}
		in.Marker = &page.NextMarker
	}
}

func findingLines(findings []admin.AccessFinding) (lines []string) {
	for _, f := range findings {
		lines = append(lines, fmt.Sprintf("%s %s %s %s %d %s", f.AccountID, f.Resource, f.Kind, f.Name, f.StatementIndex(), f.Code))
	}
	slices.Sort(lines)
	return lines
}

// affectedKey returns the command that creates the nth key whose policy has a finding.
func affectedKey(n int) fsm.CreateKey {
	return fsm.CreateKey{Policy: testkit.RotationKeyPolicy, Key: fsm.Key{
		Account: testkit.Account, Region: testkit.Region, ID: fmt.Sprintf("00000000-0000-4000-8000-%012d", n),
		Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginExternal, Manager: awstypes.ManagerCustomer,
		State: awstypes.PendingImport, PolicyHash: sha256.Sum256([]byte(testkit.RotationKeyPolicy)),
	}}
}

func TestFindings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testFindings) // in real time, a busy machine could end a page early
}

func testFindings(t *testing.T) {
	s := start(t)
	s.NewKey(t)
	s.NewServiceRole(t, "s3")
	s.Must(t, "DescribeKey", `{"KeyId":"alias/aws/s3"}`) // creates an AWS managed key
	wantSame(t, string(s.Admin(t, testkit.Root, "ListAccessFindings", ``).Raw), `{"findings":[]}`)

	want := s.StoreOutdated(t)
	wantSame(t, findingLines(listFindings(t, s, admin.ListAccessFindingsRequest{}, nil)), want)
	own := slices.IndexFunc(want, func(line string) bool { return strings.HasPrefix(line, testkit.OtherAccount) })
	wantSame(t, findingLines(listFindings(t, s, admin.ListAccessFindingsRequest{Account: new(testkit.OtherAccount)}, nil)), want[own:])

	s.Apply(t, fsm.CloseAccount{ID: testkit.OtherAccount})
	for _, f := range listFindings(t, s, admin.ListAccessFindingsRequest{}, nil) {
		if f.AccountID != testkit.Account {
			t.Errorf("listed for a closed account: %+v", f)
		}
	}
}

func TestFindingsOfLookAlikeTags(t *testing.T) {
	t.Parallel()
	s := start(t)
	_, id := s.NewUser(t, testkit.Account, "alice")
	s.Change(t, id, func(i *fsm.Identity) {
		i.Tags = []fsm.Tag{{Key: "city", Value: "Köln"}, {Key: "team", Value: "ſales"}}
	})
	key := s.NewKey(t)
	s.Must(t, "TagResource", `{"KeyId":"`+key+`","Tags":[{"TagKey":"ſales","TagValue":""}]}`)
	var got []string
	for _, f := range listFindings(t, s, admin.ListAccessFindingsRequest{}, nil) {
		got = append(got, f.Code+" "+f.Resource)
	}
	wantSame(t, got, []string{"look-alike-tag " + testkit.ARN(key), "look-alike-tag arn:aws:iam::111122223333:user/alice"})
}

func TestFindingsRefusals(t *testing.T) {
	t.Parallel()
	s := start(t)
	wantRefusal(t, s.Admin(t, testkit.Root, "ListAccessFindings", `{"account":"000000000042"}`),
		"NotFoundException", "The account 000000000042 does not exist.")
	for _, marker := range []string{"x", "0.0.0.", "99.0.0.eA", "-1.0.0.eA", "0.-1.0.eA", "0.0.-1.eA", "0.0.0.!", "0.0.0.eA x"} {
		wantRefusal(t, s.Admin(t, testkit.Root, "ListAccessFindings", `{"marker":"`+marker+`"}`),
			"ValidationException", "The marker is not from a page of this list.")
	}
	s.Down = awstypes.ErrUnavailable
	if a := s.Local(t, uid, "ListAccessFindings", ``); a.Raw != nil || a.Refusal == nil && !errors.Is(a.Err, awstypes.ErrUnavailable) {
		t.Errorf("a node without current state answered %s, %v", a.Raw, a.Err)
	}
}

// An answer must not show a state that another node may not serve yet.
func TestFindingsWaitForTheirState(t *testing.T) {
	t.Parallel()
	s := start(t)
	changed := s.Apply(t, affectedKey(0))
	var awaited uint64
	s.ReadBarrier = func(index uint64) error {
		awaited = index
		return nil
	}
	wantOK(t, s.Local(t, uid, "ListAccessFindings", ``))
	wantSame(t, awaited, changed)
}

// Each key is listed exactly once, also when keys are created and policies fixed between pages.
func TestFindingsPages(t *testing.T) {
	t.Parallel()
	const keys = 2100
	s := start(t)
	s.ApplyAll(t, keys, func(n int) fsm.Args { return affectedKey(n) })
	added, listed := keys, map[string]int{}
	for _, f := range listFindings(t, s, admin.ListAccessFindingsRequest{}, func(page *admin.ListAccessFindingsResponse) {
		s.Apply(t, affectedKey(added))
		added++
		for _, f := range page.Findings[:min(3, len(page.Findings))] {
			_, id, _ := strings.Cut(f.Resource, "/")
			s.Apply(t, fsm.PutKeyPolicy{Account: testkit.Account, Region: testkit.Region, KeyID: id, Policy: iam.DefaultKeyPolicy(testkit.Account)})
		}
	}) {
		listed[f.Resource]++
	}
	for n := range keys {
		if k := affectedKey(n).Key; listed[k.ARN()] != 1 {
			t.Fatalf("%s is listed %d times", k.ARN(), listed[k.ARN()])
		}
	}
}

// A page ends after 10,000 items even if none has a finding. Virtual time keeps it from ending earlier.
func TestFindingsPageEndsByWork(t *testing.T) {
	t.Parallel()
	s := start(t)
	const users, policies = 101, 100
	fine := slices.Repeat([]string{everything}, policies)
	for n := range users {
		s.NewIdentity(t, fsm.KindUser, testkit.Account, fmt.Sprint("user", n), fine...)
	}
	synctest.Test(t, func(t *testing.T) {
		reviewer, in := new(adminapi.Reviewer), new(admin.ListAccessFindingsRequest)
		for _, last := range []bool{false, true} {
			page, err := reviewer.Page(s.Machine.View(), in)
			if err != nil || len(page.Findings) > 0 || last != (page.NextMarker == "") {
				t.Fatalf("got %+v, %v; want the last page: %v", page, err, last)
			}
			in.Marker = &page.NextMarker
		}
	})
}

// One policy can have more findings than fit into a page, and each repeats the statement's Sid.
func TestFindingsOfOneLargePolicy(t *testing.T) {
	t.Parallel()
	const statements = 1200
	s := start(t)
	var list []string
	for n := range statements {
		sid := strings.Repeat("<", 20)
		if n == 0 {
			sid = strings.Repeat("€", 2000)
		}
		list = append(list, `{"Sid":"`+sid+`","Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}`)
	}
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "large", testkit.MalformedARNPolicy)
	s.SetTrust(t, role.ID, `{"Version":"2012-10-17","Statement":[`+strings.Join(list, ",")+`]}`)
	found := listFindings(t, s, admin.ListAccessFindingsRequest{}, nil)
	if len(found) != statements+1 || found[statements].Kind != admin.FindingInlinePolicy {
		t.Fatalf("got %d findings, want %d and one of the inline policy", len(found), statements)
	}
	for n, f := range found[:statements] {
		if f.StatementIndex() != n {
			t.Fatalf("finding %d is of statement %d", n, f.StatementIndex())
		}
	}
	wantSame(t, found[0].Sid, strings.Repeat("€", 42)+"…")
}

// Fewer than 1,000 findings end a page if their text is long.
func TestFindingsPageEndsByBytes(t *testing.T) {
	t.Parallel()
	s := start(t)
	const statement = `{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}`
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "/"+strings.Repeat("<", 510)+"/long")
	s.SetTrust(t, role.ID, `{"Version":"2012-10-17","Statement":[`+strings.Repeat(statement+",", 899)+statement+`]}`)
	wantSame(t, len(listFindings(t, s, admin.ListAccessFindingsRequest{}, nil)), 900) // listFindings checks the size
}

func TestRoleCounter(t *testing.T) {
	t.Parallel()
	s := start(t)
	var counter adminapi.RoleCounter
	want := func(roles, examined int) {
		t.Helper()
		calls := 0
		got := counter.Count(s.Machine.Snapshot(), func(text string) bool {
			calls++
			return text == testkit.AnyPrincipalTrust
		})
		if got != roles || calls != examined {
			t.Errorf("got %d roles from %d policies, want %d from %d", got, calls, roles, examined)
		}
	}
	want(0, 0)
	var roles []*fsm.Identity
	for n, account := range []string{testkit.Account, testkit.Account, testkit.OtherAccount, testkit.Account} {
		roles = append(roles, s.NewIdentity(t, fsm.KindRole, account, fmt.Sprint("role", n)))
	}
	for _, role := range roles[:3] {
		s.SetTrust(t, role.ID, testkit.AnyPrincipalTrust)
	}
	want(3, 2)
	before := s.Machine.Snapshot()
	s.NewKey(t)
	s.NewUser(t, testkit.Account, "user")
	want(3, 0)
	s.SetTrust(t, roles[0].ID, `{"Version":"2012-10-17","Statement":[]}`)
	want(2, 1)
	s.Change(t, roles[1].ID, func(i *fsm.Identity) { i.Description = "changed" })
	want(2, 1)
	s.Apply(t, fsm.CloseAccount{ID: testkit.OtherAccount})
	want(1, 0)
	rollBack(t, s, before)
	want(3, 2)
}

// A policy is parsed once, however many identities have it and however many pages they take. Parsing
// allocates for each statement, so allocations show it.
func TestFindingsParseOnce(t *testing.T) {
	const statements = 1000
	s := start(t)
	const statement = `{"Effect":"Allow","Action":"kms:Decrypt","Resource":"*"}`
	policy := `{"Version":"2012-10-17","Statement":[` + strings.Repeat(statement+",", statements-1) + statement + `]}`
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "first", policy)
	s.NewIdentity(t, fsm.KindGroup, testkit.Account, "second", policy)
	reviewer := new(adminapi.Reviewer)
	allocations := testing.AllocsPerRun(1, func() { // runs it twice, and measures the second time
		if _, err := reviewer.Page(s.Machine.View(), new(admin.ListAccessFindingsRequest)); err != nil {
			t.Error(err)
		}
	})
	if allocations >= statements {
		t.Errorf("a page of known policies took %v allocations", allocations)
	}
}

// A permissions boundary is parsed once for a page, however many grants it limits.
func TestFindingsParseBoundariesOnce(t *testing.T) {
	const statements, grants = 100, 50
	s := start(t)
	const statement = `{"Effect":"Allow","Action":"kms:Encrypt","Resource":"*"}`
	policy := `{"Version":"2012-10-17","Statement":[` + strings.Repeat(statement+",", statements-1) + statement + `]}`
	boundary := s.NewManagedPolicy(t, testkit.Account, "boundary", policy)
	user := s.NewIdentity(t, fsm.KindUser, testkit.Account, "ann")
	s.Change(t, user.ID, func(i *fsm.Identity) { i.Boundary = boundary })
	key := s.NewKey(t)
	for range grants {
		s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": user.ARN(), "Operations": []string{"Decrypt"}})
	}
	parsing := testing.AllocsPerRun(1, func() { _, _ = iam.Parse(policy, iam.IdentityPolicy) })
	synctest.Test(t, func(t *testing.T) { // virtual time, so that one page has all
		reviewer := new(adminapi.Reviewer)
		allocations := testing.AllocsPerRun(1, func() {
			page, err := reviewer.Page(s.Machine.View(), new(admin.ListAccessFindingsRequest))
			if err != nil || len(page.Findings) != grants {
				t.Fatalf("got %+v, %v", page, err)
			}
		})
		if allocations > parsing*grants/2 {
			t.Errorf("the page took %v allocations, and parsing the boundary takes %v", allocations, parsing)
		}
	})
}
