package trailapi_test

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestReferencesAreAllButShares(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	account := statement("Allow", testkit.Account, "kms:*", "")
	keyWith := func(statements ...string) string { return s.keyWith(testkit.Root, append(statements, account)...) }
	granted := func(grantee, retiring string) string {
		key := keyWith()
		s.Must(t, "CreateGrant", testkit.JSON{"KeyId": key, "GranteePrincipal": grantee, "RetiringPrincipal": retiring, "Operations": []string{"Decrypt"}})
		return key
	}
	root := awstypes.RootARN(testkit.Account)
	byName := `,"Condition":{"ArnEquals":{"aws:PrincipalArn":"` + bobARN + `"}}`
	sharedAndNamed := keyWith(statement("Allow", bobARN, "kms:Decrypt", ""))
	s.shareWithBob(testkit.Root, sharedAndNamed, admin.LevelEncrypt)
	s.shareWithBob(testkit.Root, keyWith(), admin.LevelAdmin)
	granted(root, root)
	want := map[string]string{
		sharedAndNamed: admin.NamedInPolicy,
		keyWith(statement("Allow", bobARN, "kms:*", `,"Sid":"KmsdShareEncrypt"`)):                admin.NamedInPolicy,
		keyWith(statement("Allow", "*", "kms:Decrypt", byName)):                                  admin.NamedInPolicy,
		s.keyWith(testkit.Root.In("eu-west-1"), account, statement("Deny", bobARN, "kms:*", "")): admin.NamedInPolicy,
		granted(bobARN, root): admin.NamedInGrant,
		granted(root, bobARN): admin.NamedInGrant,
	}
	in := admin.GetDepartureReportRequest{Identity: new(s.bobID()), References: new(true)}
	wantDependents(t, s.reportOn(testkit.Root, in), want)

	blind, _ := s.NewUser(t, testkit.Account, "blind", allowing(`"cloudtrail:LookupEvents","iam:GetUser","kms:ListKeys"`))
	if got := s.reportOn(blind, in); len(got.Dependents) > 0 || len(got.NotChecked) == 0 {
		t.Errorf("without the right to read policies and grants, got %+v", got)
	}
}

func TestReferencesAreAReportOfTheirOwn(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	for _, format := range []string{`{"user":%q,"references":true}`, `{"identity":%q,"references":true,"shares":true}`} {
		got := s.Admin(t, testkit.Root, "GetDepartureReport", fmt.Sprintf(format, s.bobID())).Refusal
		if got == nil || got.Code != awstypes.CodeValidation {
			t.Errorf("%s: got %v", format, got)
		}
	}
}
