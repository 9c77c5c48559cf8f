package trailapi_test

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestReportListsTheCallsThatCanWidenAccess(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	ann, _ := s.NewUser(t, testkit.Account, "ann")
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "deploy")
	s.SetTrust(t, role.ID, policyOf(`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"`+s.bobID()+`"}}`))
	const lock = "kmsd:app-lock-ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	variables := strings.NewReplacer("$key", s.NewKey(t), "$accessKey", ann.AccessKey, "$lock", lock,
		"$document", url.QueryEscape(allowing(`"kms:ListKeys"`)), "$policy", s.NewManagedPolicy(t, testkit.Account, "limit", allowing(`"*"`)))
	// what is a pattern for the call's row. It is empty if the call must have none.
	for _, c := range []struct{ action, body, what string }{
		{"iam:PutUserPolicy", "UserName=ann&PolicyName=limit&PolicyDocument=$document", "^ann, limit$"},
		{"iam:DeleteUserPolicy", "UserName=ann&PolicyName=limit", "^ann, limit$"},
		{"iam:PutUserPermissionsBoundary", "UserName=ann&PermissionsBoundary=$policy", "^ann, $policy$"},
		{"iam:DeleteUserPermissionsBoundary", "UserName=ann", "^ann$"},
		{"iam:UpdateAccessKey", "UserName=ann&AccessKeyId=$accessKey&Status=Inactive", ""},
		{"iam:UpdateAccessKey", "UserName=ann&AccessKeyId=$accessKey&Status=Active", "^ann, $accessKey$"},
		{"iam:TagUser", "UserName=ann&Tags.member.1.Key=$lock&Tags.member.1.Value=", `^ann, tags kmsd:app-\*$`},
		{"iam:TagUser", "UserName=ann&Tags.member.1.Key=$lock&Tags.member.1.Value=&Tags.member.2.Key=level&Tags.member.2.Value=9", "^ann, tags .* level$"},
		{"iam:UntagUser", "UserName=ann&TagKeys.member.1=kmsd:app-lock-0f8fad5b-d9cb-469f-a165-70867728950e", `^ann, tags kmsd:app-\*$`},
		{"iam:UntagUser", "UserName=ann&TagKeys.member.1=level", "^ann, tags level$"},
		{"iam:UntagUser", "UserName=bob&TagKeys.member.1=level", "^bob, tags level$"},
		{"iam:UpdateUser", "UserName=ann&NewUserName=eve&NewPath=/admins/", "^ann, eve, /admins/$"},
		{"iam:UpdateRole", "RoleName=deploy&MaxSessionDuration=43200", "^deploy$"},
		{"iam:UpdateRoleDescription", "RoleName=deploy&Description=a", ""},
		{"iam:DeleteRole", "RoleName=deploy", "^deploy$"},
		{"kms:CreateKey", `{}`, ""},
		{"kms:CreateKey", `{"Tags":[{"TagKey":"level","TagValue":"1"}]}`, ", tags level$"},
		{"kms:CreateAlias", `{"AliasName":"alias/shop","TargetKeyId":"$key"}`, "^alias/shop, .*$key$"},
		{"kms:UpdateAlias", `{"AliasName":"alias/shop","TargetKeyId":"$key"}`, "^alias/shop, .*$key$"},
		{"kms:TagResource", `{"KeyId":"$key","Tags":[{"TagKey":"level","TagValue":"1"}]}`, "$key, tags level$"},
		{"kms:DisableKeyRotation", `{"KeyId":"$key"}`, "$key$"},
		{"kms:DisableKey", `{"KeyId":"$key"}`, "$key$"},
		{"kms:EnableKey", `{"KeyId":"$key"}`, "$key$"},
		{"secretsmanager:CreateSecret", `{"Name":"db","SecretString":"a"}`, ""},
		{"secretsmanager:CreateSecret", `{"Name":"copied","SecretString":"a","AddReplicaRegions":[{"Region":"eu-west-1"}]}`, "^copied$"},
		{"secretsmanager:CreateSecret", `{"Name":"future","KmsKeyId":"$key"}`, "^future, $key$"},
		{"secretsmanager:UpdateSecret", `{"SecretId":"db","SecretString":"b"}`, ""},
		{"secretsmanager:UpdateSecret", `{"SecretId":"db","KmsKeyId":"$key"}`, "^db, $key$"},
		{"secretsmanager:DeleteResourcePolicy", `{"SecretId":"db"}`, "^db"},
		{"secretsmanager:DeleteSecret", `{"SecretId":"db","ForceDeleteWithoutRecovery":true}`, "db"},
		{"ssm:PutParameter", `{"Name":"/a","Type":"SecureString","Value":"a"}`, ""},
		{"ssm:PutParameter", `{"Name":"/a","Type":"String","Value":"b","Overwrite":true}`, "^/a$"},
		{"ssm:PutParameter", `{"Name":"/b","Type":"SecureString","Value":"a","KeyId":"$key"}`, "^/b, $key$"},
		{"ssm:RemoveTagsFromResource", `{"ResourceType":"Parameter","ResourceId":"/a","TagKeys":["level"]}`, "^/a, tags level$"},
		{"ssm:DeleteParameters", `{"Names":["/a"]}`, "^/a$"},
		{"kmsd:MoveSecrets", `{"from":"$key"}`, "$key"},
	} {
		s.Advance(time.Second)
		began := s.Now().Truncate(time.Second)
		service, operation, _ := strings.Cut(c.action, ":")
		if a := s.Raw(t, s.bob, service, operation, variables.Replace(c.body)); a.Err != nil || a.Refusal != nil {
			t.Fatal(c.action, a.Err, a.Refusal)
		}
		got := slices.DeleteFunc(s.report(testkit.Root).NotEnded, func(l admin.Leftover) bool { return l.Time.Before(began) })
		isListed := len(got) == 1 && got[0].Operation == operation && regexp.MustCompile(variables.Replace(c.what)).MatchString(got[0].What)
		if (c.what == "" && len(got) > 0) || (c.what != "" && !isListed) {
			t.Errorf("%s %s: got %+v, want %q", c.action, c.body, got, c.what)
		}
	}
}

func TestReportOmitsWhatHasEnded(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	ann, id := s.NewUser(t, testkit.Account, "ann", allowing(`"*"`))
	s.do(testkit.Root, "CreateSecret", `"Name":"db","SecretString":"a"`)
	s.do(ann, "DeleteSecret", `"SecretId":"db"`)
	s.do(testkit.Root, "RestoreSecret", `"SecretId":"db"`)
	key := testkit.JSON{"KeyId": s.NewKey(t)}
	s.MustAs(t, ann, "DisableKeyRotation", key)
	s.MustAs(t, ann, "DisableKey", key)
	s.Must(t, "EnableKey", key)
	s.Must(t, "EnableKeyRotation", key)
	s.Raw(t, ann, "iam", "UntagUser", "UserName=ann&TagKeys.member.1=level")
	s.Raw(t, ann, "iam", "UntagUser", "UserName=bob&TagKeys.member.1=level")
	eve, _ := s.NewUser(t, testkit.Account, "eve")
	s.Raw(t, ann, "iam", "UpdateAccessKey", "UserName=eve&Status=Active&AccessKeyId="+eve.AccessKey)
	s.Raw(t, ann, "iam", "DeleteAccessKey", "UserName=eve&AccessKeyId="+eve.AccessKey)
	s.Change(t, id, func(u *fsm.Identity) { u.Inline, u.Attached = nil, nil })
	s.Raw(t, testkit.Root, "iam", "DeleteAccessKey", "UserName=ann&AccessKeyId="+ann.AccessKey)
	if a := s.Raw(t, testkit.Root, "iam", "DeleteUser", "UserName=ann"); a.Refusal != nil {
		t.Fatal(a.Refusal)
	}
	report := s.reportOn(testkit.Root, admin.GetDepartureReportRequest{User: &id})
	if got := report.NotEnded; len(got) != 1 || got[0].What != "bob, tags level" {
		t.Errorf("got %+v", got)
	}
	if got := strings.Join(report.NotChecked, " "); !strings.Contains(got, "report NAME for: eve.") {
		t.Errorf("got %q", got)
	}
}
