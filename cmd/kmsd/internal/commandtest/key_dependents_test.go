package commandtest

import (
	"fmt"
	"maps"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// asUserWith runs f as a new user who is allowed the actions.
func (s *appSite) asUserWith(name string, actions []string, f func()) {
	var user struct {
		AccessKey struct{ AccessKeyId, SecretAccessKey string }
	}
	s.do("iam:CreateUser", appInput{"UserName": name}, nil)
	s.do("iam:CreateAccessKey", appInput{"UserName": name}, &user)
	for i, action := range actions {
		s.do("iam:PutUserPolicy", appInput{"UserName": name, "PolicyName": fmt.Sprint("p", i), "PolicyDocument": s.allowing(action)}, nil)
	}
	defer func(env map[string]string) { s.env = env }(maps.Clone(s.env))
	s.useKey(user.AccessKey.AccessKeyId, user.AccessKey.SecretAccessKey)
	f()
}

func TestKeyDependentsAfterItsAliasHasMoved(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for name, key := range map[string]string{"aliased": "alias/shop", "direct": s.key} {
			s.newSecret(name, key)
			s.putParameter("/"+name, key)
		}
		s.do("secretsmanager:DeleteSecret", appInput{"SecretId": "direct"}, nil)
		s.line(0, "one", "parameter put /unrelated")
		s.line(0, "two", "parameter put /unrelated")
		s.aliasNewKey("kms:UpdateAlias")

		const exact = `Secrets +aliased\n +direct\nParameters +/aliased\n +/direct\nKMIP objects +none\n`
		s.asUserWith("admin", []string{"*"}, func() {
			s.line(0, "", "key show "+s.key, exact)
			s.line(2, "no", "key disable "+s.key, exact)
			s.line(2, "no", "key delete "+s.key, exact)
		})
		partial := []string{`Secrets +direct\nParameters +/direct\n`, `Not checked .*the rest of secrets, the rest of parameters`}
		s.asUserWith("lister", []string{"kms:DescribeKey", "kms:DisableKey", "secretsmanager:*", "ssm:*"}, func() {
			s.line(0, "", "key show "+s.key, partial...)
			s.line(0, "", "key show --json "+s.key, "older versions .*kms:ListKeys")
			s.line(0, "", "key disable --yes "+s.key, partial...)
		})
		for _, user := range []string{"admin", "lister"} {
			s.wantEvents("--principal "+user, `((List|Describe|Disable|GetKey|GetCaller|ExplainAccess)\w+ )+`)
		}
		s.withoutRoute("/v1/key-dependents")
		s.line(0, "", "key show "+s.key, partial...)
	})
}

func TestDependentsOfAnotherAccountsKey(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		tenant := s.ask("account", "create", "--account=444455556666", "--json").out
		policy := fmt.Sprintf(`{"Statement":{"Effect":"Allow","Principal":{"AWS":[%q,%q]},"Action":"kms:*","Resource":"*"}}`,
			awstypes.RootARN(s.account), awstypes.RootARN("444455556666"))
		key := s.newKey("shared", appInput{"Policy": policy})
		s.newSecret("owners", key)
		s.useKey(firstValue(tenant, "accessKeyId"), firstValue(tenant, "secretAccessKey"))
		s.line(0, "x", "secret put tenants --key "+key)
		s.line(0, "", "key show "+key, `Secrets +tenants\nParameters +none`)
		s.wantEvents("--operation GenerateDataKey --key arn:aws:kms:"+testRegion+":"+s.account+":alias/shared", "(GenerateDataKey )+", "search by key ID")
	})
}
