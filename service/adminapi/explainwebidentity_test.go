package adminapi_test

import (
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Explanations for users of an identity provider match the results of their requests for a session.
func TestExplainWebIdentities(t *testing.T) {
	t.Parallel()
	s, issuer := start(t), fakeissuer.New(t)
	provider := "arn:aws:iam::111122223333:oidc-provider/" + issuer.Name
	for _, url := range []string{issuer.Name, "idp.example.com"} {
		s.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.Account, URL: url, ClientIDs: []string{"sts"}, Thumbprints: []string{issuer.Thumbprint}}})
	}
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "Deploy")
	const action = "sts:AssumeRoleWithWebIdentity"
	trust := func(condition string) string {
		return policyTop + `{"Effect":"Allow","Principal":{"Federated":"` + provider + `"},"Action":"` + action + `","Condition":{"StringEquals":{` + condition + `}}}]}`
	}
	for _, tt := range []struct {
		name, trust, subject string
		want, open           bool
	}{
		{"the subject", trust(`"` + issuer.Name + `:sub":"main"`), "main", true, false},
		{"another subject", trust(`"` + issuer.Name + `:sub":"main"`), "fork", false, false},
		{"an audience", trust(`"` + issuer.Name + `:aud":"sts"`), "fork", true, true},
	} {
		s.SetTrust(t, role.ID, tt.trust)
		token := issuer.Sign(t, obj{"iss": issuer.URL, "aud": "sts", "sub": tt.subject, "iat": s.Now().Unix(), "exp": s.Now().Unix() + 60})
		call := s.CallUnsigned(t, "AssumeRoleWithWebIdentity", form("RoleArn", role.ARN(), "RoleSessionName", "ci", "WebIdentityToken", token))
		a := s.Admin(t, testkit.Root, "Explain", ask(provider, action, "role/Deploy", obj{issuer.Name + ":sub": []string{tt.subject}, issuer.Name + ":aud": []string{"sts"}}))
		if a.Refusal != nil {
			t.Fatalf("%s: %v", tt.name, a.Refusal)
		}
		if a.Body["allowed"] != tt.want || (call.Refusal == nil) != tt.want {
			t.Errorf("%s: the call got %v, the explanation is %v", tt.name, call.Refusal, a.Body)
		}
		if !tt.want && a.Body["message"] != call.Refusal.Message {
			t.Errorf("%s: the message is %q, the call got %q", tt.name, a.Body["message"], call.Refusal.Message)
		}
		var open any
		if tt.open {
			open = []any{provider}
		}
		if diff := cmp.Diff(open, a.Body["unboundedProviders"]); diff != "" {
			t.Errorf("%s: whom the policy allows: -want +got:\n%s", tt.name, diff)
		}
	}
	who := s.Admin(t, testkit.Root, "ExplainAllowed", `{"action":"`+action+`","resource":"role/Deploy"}`)
	if who.Refusal != nil {
		t.Fatal(who.Refusal)
	}
	list := who.Body["allowed"].([]any)
	if len(list) != 1 || list[0].(obj)["principal"].(obj)["arn"] != provider || !cmp.Equal(list[0].(obj)["if"], []any{issuer.Name + ":aud"}) {
		t.Errorf("who may: %v", list)
	}
	const refused = "Only OIDC and SAML identities can be allowed sts:AssumeRoleWithWebIdentity or sts:AssumeRoleWithSAML on a role: the principal must be the ARN of a provider of the matching type. To check what they can do after assuming the role, use the role as the principal."
	wantRefusal(t, s.Admin(t, testkit.Root, "Explain", ask(provider, "kms:ListKeys", "*", nil)), "ValidationException", refused)
	wantRefusal(t, s.Admin(t, testkit.Root, "Explain", ask(rootLets, action, "role/Deploy", nil)), "ValidationException", refused)
	wantRefusal(t, s.Admin(t, testkit.Root, "Explain", ask(provider+"x", action, "role/Deploy", nil)), "NotFoundException", "The principal "+provider+"x does not exist.")
}

func TestExplainSAML(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testExplainSAML) // in real time, a busy machine could end a page early
}

func testExplainSAML(t *testing.T) {
	s := start(t)
	const provider, action = "arn:aws:iam::111122223333:saml-provider/corp", "sts:AssumeRoleWithSAML"
	s.Apply(t, fsm.CreateSAMLProvider{Provider: fsm.SAMLProvider{Account: testkit.Account, Name: "corp"}})
	s.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.Account, URL: "idp.example/:saml-provider/corp"}})
	const other = "arn:aws:iam::111122223333:oidc-provider/idp.example/:saml-provider/corp"
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "Admin")
	s.SetTrust(t, role.ID, policyTop+`{"Effect":"Allow","Principal":{"Federated":["`+provider+`","`+other+`"]},"Action":"sts:*","Condition":{"StringEquals":{"saml:sub":"alice"}}}]}`)
	for subject, want := range map[string]bool{"alice": true, "bob": false} {
		if a := s.Admin(t, testkit.Root, "Explain", ask(provider, action, "role/Admin", obj{"saml:sub": []string{subject}})); a.Body["allowed"] != want {
			t.Errorf("%s: got %v %v", subject, a.Body, a.Refusal)
		}
	}
	list, _ := s.Admin(t, testkit.Root, "ExplainAllowed", `{"action":"`+action+`","resource":"role/Admin"}`).Body["allowed"].([]any)
	if len(list) != 1 || list[0].(obj)["principal"].(obj)["arn"] != provider || !cmp.Equal(list[0].(obj)["if"], []any{"saml:sub"}) {
		t.Errorf("who may: %v", list)
	}
	for principal, action := range map[string]string{provider: "sts:AssumeRoleWithWebIdentity", other: action, rootLets: action} {
		if a := s.Admin(t, testkit.Root, "Explain", ask(principal, action, "role/Admin", nil)); a.Refusal == nil {
			t.Errorf("%s can ask for %s", principal, action)
		}
	}
}

// A claim that the question gives fails closed, like the token's, if its key belongs to another provider.
func TestExplainClaimOfAnotherProvider(t *testing.T) {
	t.Parallel()
	s := start(t)
	const provider, action = "arn:aws:iam::111122223333:oidc-provider/idp.example", "sts:AssumeRoleWithWebIdentity"
	s.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.Account, URL: "idp.example"}})
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "Deploy")
	want := func(what, providers string, allowed bool) {
		t.Helper()
		s.SetTrust(t, role.ID, policyTop+`{"Effect":"Allow","Principal":{"Federated":["`+providers+`"]},"Action":"`+action+
			`","Condition":{"StringEquals":{"idp.example:8443:sub":"main"}}}]}`)
		a := s.Admin(t, testkit.Root, "Explain", ask(provider, action, "role/Deploy", obj{"idp.example:8443:sub": []string{"main"}}))
		if a.Body["allowed"] != allowed {
			t.Errorf("%s: got %v %v", what, a.Body, a.Refusal)
		}
	}
	want("no other provider", provider, true)
	want("the policy names the other provider", provider+`","`+provider+":8443", false)
	s.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.Account, URL: "idp.example:8443"}})
	want("the account has the other provider", provider, false)
}
