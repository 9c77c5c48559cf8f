package keyshare_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestCheckNamesWhatRemains(t *testing.T) {
	s := newSite(t)
	s.setTeams("user bob", "team pay")
	s.Change(t, s.identities["team pay"].ID, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "t", Value: "a"}} })
	bob := s.identities["user bob"].ARN()
	session := awstypes.SessionARN(testkit.Account, "team-pay", "node-1")
	zoe := s.identities[partner].ARN()
	allow := func(principal, action, rest string) func() {
		return func() { s.putPolicy(s.withStatement(statement("Allow", principal, action, `,"Sid":"Mine"`+rest))) }
	}
	when := func(key, value string) string {
		return fmt.Sprintf(`,"Condition":{"StringEquals":{%q:%q}}`, key, value)
	}
	for _, c := range []struct {
		prepare      func()
		holder, want string
	}{
		{func() { s.change("use", "team pay") }, "user bob", "the share of team pay: every use."},
		{func() { s.change("admin", "team pay") }, "user bob", "administration. With that, they can give a removed right back."},
		{func() { s.change("decrypt", "user bob") }, "team pay", "The member bob of team pay still has access through the share of user bob"},
		{allow(bob, "kms:Decrypt", inShop), "user bob", "(Mine) of the key policy, depending on kms:encryptioncontext:app: Decrypt."},
		{allow("*", "kms:ReEncrypt*", ""), "app job", "ReEncryptFrom, ReEncryptTo"},
		{allow(bob, "kms:CreateGrant", ""), "user bob", "administration: "},
		{allow(session, "kms:Decrypt", ""), "team pay", session},
		{allow("*", "kms:Decrypt", when("aws:userid", s.identities["team pay"].ID+":node-1")), "team pay", session},
		{allow("*", "kms:Decrypt", when("id.invalid:sub", "ada")), "team pay", "The single sign-on role"},
		{allow("*", "kms:Decrypt", `,"Condition":{"StringLike":{"aws:userid":"*:node-1"}}`), "team pay", session},
		{allow("*", "kms:Decrypt", when("aws:PrincipalTag/t", "b")), "team pay", "depending on aws:principaltag/t"},
		{allow(bob, "kms:ReplicateKey", ""), "user bob", "ReplicateKey. With that, they can give"},
		{allow(zoe, "kms:Decrypt", ""), partner, zoe},
		{allow("*", "kms:Decrypt", when("aws:PrincipalArn", zoe)), partner, "depending on aws:principalarn"},
		{allow(testkit.OtherAccount, "kms:Decrypt", when("kms:ViaService", "ssm.us-east-1.amazonaws.com")), partner, "kms:viaservice"},
		{func() { s.grant(zoe, "Decrypt") }, partner, "grant: The principal " + zoe},
		{func() { s.grant(session, "Decrypt") }, "team pay", "grant: The principal " + session},
	} {
		s.useNewKey(obj{"MultiRegion": true})
		wantSame(t, s.wantVerdict(testkit.Root, "remove", c.holder, true), "")
		c.prepare()
		s.change("remove", c.holder)
		s.wantVerdict(testkit.Root, "remove", c.holder, false, c.want)
	}
	s.wantVerdict(testkit.Root, "remove", "user bob", true, "stay in force: 1.", "kmsd audit search")
	s.wantVerdict(testkit.Root, "remove", "user bob", false, s.grant(bob, "Encrypt"))
}

func TestCheckReportsAnEditedShareThatStays(t *testing.T) {
	s := newSite(t)
	s.change("use", "user bob")
	s.putPolicy(strings.Replace(s.policy(), `"Resource":"*"`, `"Resource":"*","Condition":{"DateGreaterThan":{"aws:CurrentTime":"2999-01-01"}}`, 1))
	s.change("admin", "user bob")
	s.change("remove", "user bob")
	s.wantVerdict(testkit.Root, "remove", "user bob", false, "KmsdShareUse")
}

func TestDenyOnARolesTagDefeatsItsShare(t *testing.T) {
	s := newSite(t)
	s.Change(t, s.identities["team pay"].ID, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "env", Value: "dev"}} })
	s.putPolicy(s.withStatement(statement("Deny", "*", "kms:Decrypt", `,"Condition":{"StringEquals":{"aws:PrincipalTag/env":"dev"}}`)))
	s.change("use", "team pay")
	s.wantVerdict(testkit.Root, "use", "team pay", false, "is refused by statement 1")
}

func TestReadingSettingsIsNotAccess(t *testing.T) {
	s := newSite(t)
	s.addUser("user auditor", testkit.Account, "auditor", allowing("kms:Get*", ""), allowing("kms:List*", ""))
	s.wantVerdict(testkit.Root, "remove", "user auditor", true)
	s.wantVerdict(testkit.Root, "remove admin", "user auditor", true)
}

func TestCheckWithoutExplainAccessWithholdsNames(t *testing.T) {
	s := newSite(t)
	ann := s.callers["user ann"]
	s.change("admin", "user ann")
	s.addUser("user mallory", testkit.Account, "mallory", allowing("kms:Decrypt", inShop))
	s.setTeams("user mallory", "team pay", "team ops")
	s.change("encrypt", "team ops")
	s.wantVerdict(testkit.Root, "remove", "team pay", false, "mallory", "inline0", "team ops", "encryptioncontext")
	findings := s.wantVerdict(ann, "remove", "team pay", false, "A local member", "an IAM policy", "another share")
	wantSame(t, regexp.MustCompile("mallory|inline0|team ops|encryptioncontext").FindString(findings), "")

	s.putPolicy(s.withStatement(statement("Allow", "*", "kms:Decrypt", `,"Condition":{"StringEquals":{"aws:PrincipalTag/pay":"high"}}`)))
	s.wantVerdict(testkit.Root, "remove", "user bob", true)
	s.wantVerdict(ann, "remove", "user bob", false, "depending on aws:principaltag/pay")
}

func TestCheckNeedsOneOfTwoPermissions(t *testing.T) {
	s := newSite(t)
	s.change("use", "user bob", partner)
	for _, action := range []string{"kms:PutKeyPolicy", "kmsd:ExplainAccess"} {
		caller, _ := s.NewUser(t, testkit.Account, strings.ReplaceAll(action, ":", "-"), allowing(action, ""))
		s.wantVerdict(caller, "remove", "user bob", false, "the share of user bob")
	}
	for _, caller := range []testkit.Caller{s.callers["user bob"], s.callers[partner], testkit.Other} {
		s.wantCode(s.call(caller, "CheckKeyShares", request(s.key, "remove", "user bob")), awstypes.CodeAccessDenied)
		s.wantCode(s.call(caller, "ListKeyShares", obj{"keyId": s.key}), awstypes.CodeAccessDenied)
	}
}

func TestCheckIgnoresOtherAccountsPolicies(t *testing.T) {
	s := newSite(t)
	powerless := s.NewIdentity(t, fsm.KindUser, testkit.OtherAccount, "powerless", strings.Replace(allowing("*", ""), "Allow", "Deny", 1))
	s.grant(powerless.ARN(), "Decrypt")
	s.wantVerdict(testkit.Root, "remove", partner, false, "powerless")
}

func TestCheckCoversRelatedKeys(t *testing.T) {
	s := newSite(t)
	s.useNewKey(obj{"MultiRegion": true})
	s.change("use", "user bob")
	for _, region := range []string{"ap-south-1", "us-west-2"} {
		s.Must(t, "ReplicateKey", obj{"KeyId": s.key, "ReplicaRegion": region, "Policy": s.policy()})
	}
	s.change("admin", "user ann")
	s.change("remove", "user bob")
	s.wantVerdict(testkit.Root, "remove", "user bob", false, "unshare arn:aws:kms:ap-south-1:", "unshare arn:aws:kms:us-west-2:")
	s.wantVerdict(testkit.Root, "remove", "app job", true)
	s.wantVerdict(s.callers["user ann"], "remove", "app job", false, "unchecked: ")
}

func TestCheckPages(t *testing.T) {
	s := newSite(t)
	const members = 120
	for i := range members {
		name := fmt.Sprint("m", i)
		s.identities[name] = s.NewIdentity(t, fsm.KindUser, testkit.Account, name, allowing("kms:Decrypt", ""))
		s.setTeams(name, "team pay")
	}
	findings := s.wantVerdict(testkit.Root, "remove", "team pay", false)
	for i := range members {
		wantSame(t, strings.Count(findings, fmt.Sprintf("member m%d of", i)), 1)
	}
	in := request(s.key, "remove", "team ops")
	in["marker"] = s.call(testkit.Root, "CheckKeyShares", request(s.key, "remove", "team pay")).Body["nextMarker"]
	s.wantCode(s.call(testkit.Root, "CheckKeyShares", in), awstypes.CodeInvalidMarker)
}
