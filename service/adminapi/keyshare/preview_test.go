package keyshare_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func (s *site) preview(as testkit.Caller, policy string) admin.CheckKeyPolicyResponse {
	return read[admin.CheckKeyPolicyResponse](s, as, "CheckKeyPolicy", obj{"keyId": s.key, "policy": policy})
}

func TestPreviewListsGainsAndLosses(t *testing.T) {
	s := newSite(t)
	bob := s.identities["user bob"].ARN()
	decrypts := statement("Allow", bob, "kms:Decrypt", "")
	for _, c := range []struct{ before, after, want string }{
		{delegation, statement("Allow", testkit.OtherAccount, "kms:ReEncrypt*", ""), "+" + partner + ": ReEncryptFrom, ReEncryptTo"},
		{delegation, statement("Allow", "*", "*", inShop), "+anyone, in any account: everything?"},
		{decrypts, statement("Allow", bob, "kms:Encrypt", ""), "+user bob: Encrypt-user bob: Decrypt"},
		{decrypts, statement("Allow", bob, "kms:decry*", `,"Sid":"Same"`), ""},
		{decrypts, statement("Allow", bob, "kms:Decrypt", inShop), "-user bob: Decrypt?"},
		{decrypts, strings.Replace(decrypts, `"*"`, `"`+s.openKey+`"`, 1), "-user bob: Decrypt"},
		{statement("Deny", bob, "kms:Decrypt", ""), delegation, "+user bob: Decrypt (no longer denied, if otherwise allowed)"},
		{delegation, statement("Deny", s.identities["team pay"].ARN(), "kms:Decrypt", ""), "-team pay (single sign-on members): Decrypt (now denied)"},
	} {
		s.putPolicy(policyOf(delegation, c.before))
		access := s.preview(testkit.Root, policyOf(delegation, c.after)).Access
		wantSame(t, changesText("+", access.Gains)+changesText("-", access.Losses), c.want)
	}
	s.change("use", "team pay")
	losses := s.preview(testkit.Root, policyOf(delegation)).Access.Losses
	wantSame(t, changesText("-", losses), "-team pay (local members): every use-team pay (single sign-on members): every use")
	blind, _ := s.NewUser(t, testkit.Account, "blind", allowing("kms:PutKeyPolicy", ""))
	wantSame(t, s.preview(blind, policyOf(delegation)).Access, nil)
}

func TestPreviewNamesWhomTheAccountsStatementAffects(t *testing.T) {
	s := newSite(t)
	s.addUser("user eve", testkit.Account, "/kmsd-user/eve", allowing("kms:Decrypt", ""))
	editor := s.addUser("user ed", testkit.Account, "/kmsd-user/ed", allowing("kms:*KeyPolicy", ""))
	notDecrypt := strings.Replace(statement("Allow", iamARN+"root", "kms:Decrypt", ""), "Action", "NotAction", 1)
	const account = "this account, as its IAM policies allow: Decrypt"
	for _, c := range []struct {
		before, after []string
		want          string
	}{
		{[]string{delegation}, []string{notDecrypt}, "-" + account + "-user eve: Decrypt"},
		{[]string{notDecrypt}, []string{delegation}, "+" + account + "+user eve: Decrypt"},
		{[]string{delegation}, []string{notDecrypt, statement("Allow", iamARN+"root", "kms:Decrypt", inShop)}, "-" + account + "?-user eve: Decrypt?"},
		{[]string{delegation}, []string{notDecrypt, statement("Allow", s.identities["user eve"].ARN(), "kms:Decrypt", "")}, "+user eve: Decrypt-" + account},
	} {
		s.putPolicy(policyOf(c.before...))
		access := s.preview(testkit.Root, policyOf(c.after...)).Access
		wantSame(t, changesText("+", access.Gains)+changesText("-", access.Losses), c.want)
		wantSame(t, access.Notes, nil)
	}
	access := s.preview(editor, policyOf(notDecrypt)).Access
	wantSame(t, changesText("-", access.Losses), "-"+account)
	wantSame(t, access.Notes, []string{"You need kmsd:ExplainAccess to see which users and roles of this account are affected."})
}

func TestPreviewNamesWhomADenyByARNAffects(t *testing.T) {
	s := newSite(t)
	s.change("use", "app job", "user bob")
	byARN := fmt.Sprintf(`,"Condition":{"ArnEquals":{"aws:PrincipalArn":%q}}`, s.identities["app job"].ARN())
	var statements []string
	for _, stored := range policytext.Statements(s.policy()) {
		statements = append(statements, stored.Text)
	}
	access := s.preview(testkit.Root, policyOf(append(statements, statement("Deny", "*", "kms:Decrypt", byARN))...)).Access
	wantSame(t, changesText("-", access.Losses), "-anyone, in any account: Decrypt (now denied)?-app job: Decrypt")
}

// However far the comparison gets in its time, nobody is left out silently.
func TestPreviewSaysIfItHasNotComparedEveryone(t *testing.T) {
	sweep.Long(t)
	s := newSite(t)
	const note = "Not all users and roles of this account were compared, so more of them may be affected."
	addUsers := func(from, to int) {
		for i := from; i < to; i++ {
			s.NewIdentity(t, fsm.KindUser, testkit.Account, fmt.Sprint("/user", i), allowing("kms:*", ""))
		}
	}
	narrowed := policyOf(statement("Allow", iamARN+"root", "kms:PutKeyPolicy", ""))
	addUsers(0, 990)
	access := s.preview(testkit.Root, narrowed).Access
	complete := len(access.Losses)+access.Omitted == 990+1 // the account has its own entry
	if !complete && !slices.Contains(access.Notes, note) {
		t.Errorf("got %d losses and %d omitted ones, without a note", len(access.Losses), access.Omitted)
	}
	addUsers(990, 1001)
	withoutGrants := strings.Replace(statement("Allow", iamARN+"root", "kms:CreateGrant", ""), "Action", "NotAction", 1)
	wantSame(t, s.preview(testkit.Root, policyOf(withoutGrants)).Access.Notes, []string{note})
}

func TestPreviewLimitsAChangeToItsRegion(t *testing.T) {
	s := newSite(t)
	s.useNewKey(obj{"MultiRegion": true})
	denied := policyOf(delegation, statement("Deny", s.identities["app job"].ARN(), "kms:Decrypt", ""))
	alone := s.preview(testkit.Root, denied).Access
	wantSame(t, changesText("-", alone.Losses), "-app job: Decrypt (now denied)")
	wantSame(t, alone.Notes, nil)
	s.Must(t, "ReplicateKey", obj{"KeyId": s.key, "ReplicaRegion": "us-west-2"})
	replicated := s.preview(testkit.Root, denied).Access
	wantSame(t, changesText("-", replicated.Losses), "-app job: Decrypt in "+testkit.Region+" (now denied)")
	wantSame(t, replicated.Notes, []string{"The same key in us-west-2 has its own policy. To end someone's access, change it there too."})
}

func changesText(sign string, changes []admin.AccessChange) (text string) {
	for _, c := range changes {
		text += sign + c.Who + ": " + c.What
		if c.Conditional {
			text += "?"
		}
	}
	return text
}

func TestPreviewOffersToDropDeletedHolders(t *testing.T) {
	s := newSite(t)
	old := s.NewIdentity(t, fsm.KindUser, testkit.Account, "/kmsd-app/old")
	s.change("use", "user bob")
	want := s.policy()
	s.change("use", "app old")
	s.change("admin", "app old")
	saved := s.policy()
	s.iam("DeleteUser", "UserName=old")
	for name, policy := range map[string]string{old.ID: s.policy(), old.ARN(): saved} {
		got := s.preview(testkit.Root, policy)
		wantSame(t, got.Deleted, []string{name})
		wantSame(t, got.WithoutDeleted, want)
	}
	mistyped := policyOf(delegation, statement("Deny", iamARN+"user/bbo", "kms:Decrypt", ""))
	wantSame(t, s.preview(testkit.Root, mistyped).Deleted, nil)
}

func TestStoredTagConditionBlocksNoChange(t *testing.T) {
	s := newSite(t)
	onTag := statement("Deny", "*", "kms:Decrypt", `,"Condition":{"StringEquals":{"aws:ResourceTag/stage":"live"}}`)
	policy := policyOf(delegation, onTag)
	s.useNewKey(obj{"MultiRegion": true, "Tags": []obj{{"TagKey": "stage", "TagValue": "live"}}})
	s.wantCode(s.Call(t, testkit.Root, "CreateKey", obj{"Policy": policy}), awstypes.CodeMalformedPolicy)
	s.wantCode(s.Call(t, testkit.Root, "PutKeyPolicy", obj{"KeyId": s.key, "Policy": policy, "BypassPolicyLockoutSafetyCheck": true}), awstypes.CodeMalformedPolicy)
	wantSame(t, s.preview(testkit.Root, policy).Problems[0].Element, "Statement[1]")

	s.Apply(t, fsm.PutKeyPolicy{Account: testkit.Account, Region: testkit.Region, KeyID: path.Base(s.key), Policy: policy})
	s.change("use", "user ann", "user bob")
	wantSame(t, s.can(s.callers["user bob"], "Decrypt"), true)
	s.change("remove", "user bob")
	s.putPolicy(policy)
	wantSame(t, s.can(s.callers["user ann"], "Decrypt"), false)
	wantSame(t, s.preview(testkit.Root, policy).Problems[0].Code, "NoEffect")
	wantSame(t, slices.Contains(s.FindingCodes(t), "iam-only-condition"), true)
	s.wantCode(s.Call(t, testkit.Root, "ReplicateKey", obj{"KeyId": s.key, "ReplicaRegion": "us-west-2", "Policy": policy}), awstypes.CodeMalformedPolicy)
}
