package trailapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func condition(operator, key, value string) string {
	return fmt.Sprintf(`,"Condition":{%q:{%q:%q}}`, operator, key, value)
}

func TestReportOnAnIdentityNamesItsDenies(t *testing.T) {
	t.Parallel()
	s, root := newReadSite(t), testkit.Root
	key := func(effect, principal, more string) string {
		return s.keyWith(root, statement("Allow", testkit.Account, "kms:*", ""), statement(effect, principal, "kms:Decrypt", more))
	}
	s.do(root, "CreateSecret", `"Name":"denied","SecretString":"a"`)
	s.do(root, "PutResourcePolicy", `"SecretId":"denied","ResourcePolicy":%q`, policyOf(statement("Deny", bobARN, "secretsmanager:GetSecretValue", "")))
	secret, _ := s.Machine.View().Secret(testkit.Account, testkit.Region, "denied")
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, awstypes.TeamPath+"team-a")
	group := s.NewIdentity(t, fsm.KindGroup, testkit.Account, awstypes.TeamPath+"team-a")
	s.SetTrust(t, role.ID, policyOf(`{"Effect":"Deny","Action":"sts:AssumeRole","Principal":{"AWS":"`+s.bobID()+`"}}`))
	key("Allow", bobARN, "")
	key("Allow", "*", condition("ForAnyValue:StringEquals", "kmsd:PrincipalGroupIds", group.ID))

	const deny, other = "A Deny", "A condition"
	want := map[string]string{secret.ARN(): deny, role.ARN(): deny}
	want[key("Deny", bobARN, "")] = deny
	want[key("Deny", "*", condition("StringEquals", "aws:userid", s.bobID()))] = deny
	want[key("Deny", "*", condition("StringLike", "aws:userid", s.bobID()+"*"))] = deny
	want[key("Deny", "*", condition("StringEquals", "aws:username", "bob"))] = other
	want[key("Deny", "*", condition("StringNotEquals", "aws:userid", s.bobID()))] = other
	want[key("Allow", testkit.Account, condition("StringNotEquals", "aws:userid", s.bobID()))] = other
	wantOfTeam := map[string]string{}
	wantOfTeam[key("Deny", role.ARN(), "")] = deny
	wantOfTeam[key("Deny", "arn:aws:sts::"+testkit.Account+":assumed-role/team-a/ada", "")] = deny
	wantOfTeam[key("Deny", "*", condition("StringLike", "aws:userid", role.ID+":*"))] = deny
	wantOfTeam[key("Deny", "*", condition("ArnEquals", "aws:PrincipalArn", role.ARN()))] = other

	onBob := admin.GetDepartureReportRequest{Identity: new(s.bobID())}
	wantDependents(t, s.reportOn(root, onBob), want)
	wantDependents(t, s.reportOn(root, admin.GetDepartureReportRequest{Identity: &role.ID}), wantOfTeam)
	limited, _ := s.NewUser(t, testkit.Account, "limited", allowing(`"cloudtrail:LookupEvents","iam:GetUser","kms:ListKeys","secretsmanager:ListSecrets"`))
	wantDependents(t, s.reportOn(limited, onBob), nil)
}

func TestLockoutDoesNotHideADeny(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	s.keyWith(s.bob, statement("Allow", bobARN, "kms:*", ""), statement("Deny", bobARN, "kms:Decrypt", ""))
	got := s.report(testkit.Root).Dependents
	if len(got) != 2 || !strings.Contains(got[0].Effect, "reset-policy") || !strings.Contains(got[1].Effect, "A Deny") {
		t.Errorf("got %+v", got)
	}
}
