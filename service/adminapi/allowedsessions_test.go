package adminapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// userIDCases are conditions on aws:userid, in which A# and B# stand for the IDs of the roles a and b.
var userIDCases = []struct{ effect, operator, values string }{
	{"Allow", "StringEquals", `"A#:ann"`},
	{"Allow", "StringEqualsIgnoreCase", `"a#:ANN"`},
	{"Allow", "StringEqualsIfExists", `"A#:ann"`},
	{"Allow", "ForAnyValue:StringLike", `"*:ann"`},
	{"Allow", "StringLike", `"A#:a*"`},
	{"Allow", "StringLike", `["*ann","AIDA*"]`},
	{"Allow", "StringLike", `["A#?ann","B#*"]`},
	{"Allow", "StringLike", `["A#:*","B#:ann"]`},
	{"Allow", "StringEquals", `"A#:${aws:PrincipalTag/lead}"`},
	{"Allow", "StringEquals", `["A#:*","A#:","A#"]`}, // no session has such an ID
	{"Allow", "StringEquals", `"${aws:userid}"`},
	{"Deny", "StringNotLike", `"A#:*"`},
	{"Deny", "StringNotLike", `["A#:*","B#:ann"]`},
	{"Deny", "StringNotEquals", `"A#:ann"`},
	{"Deny", "StringLike", `"*:bob"`},
	{"Deny", "StringEquals", `"A#:*"`},
}

// A sessionScene has the roles a, b and c, each with real sessions named ann and bob, and a key and a secret of the tenant.
type sessionScene struct {
	*testkit.Solo
	roles       []*fsm.Identity
	sessions    map[string][]testkit.Caller // by the role's ID
	key, secret string
	policies    int // counts the calls of setPolicies
}

func newSessionScene(t *testing.T, account string) *sessionScene {
	s := &sessionScene{Solo: start(t), sessions: map[string][]testkit.Caller{}}
	starter, _ := s.NewUser(t, account, "/starter", allow("sts:AssumeRole", "*", ""))
	for _, name := range []string{"a", "b", "c"} {
		role := s.NewIdentity(t, fsm.KindRole, account, name)
		s.Change(t, role.ID, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "lead", Value: "ann"}} })
		s.SetTrust(t, role.ID, trustsAll)
		s.roles = append(s.roles, role)
		for _, session := range []string{"ann", "bob"} {
			assumed := s.Raw(t, starter, "sts", "AssumeRole", form("RoleArn", role.ARN(), "RoleSessionName", session))
			s.sessions[role.ID] = append(s.sessions[role.ID], sessionOf(t, assumed))
		}
	}
	s.key = tenantKey(t, s.Solo, delegation)
	created := s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", jsonText(obj{"Name": "db", "SecretString": "x", "KmsKeyId": s.key}))
	s.secret = parse(t, string(created.Raw)).(obj)["ARN"].(string)
	return s
}

// setPolicies lets all roles read the secret, except that the policy in one place has a condition.
func (s *sessionScene) setPolicies(t *testing.T, place, effect, condition string) {
	policyAt := func(here, principal string) string {
		statement := func(effect, condition string) string {
			return `{"Effect":"` + effect + `",` + principal + `"Action":["kms:Decrypt","secretsmanager:GetSecretValue"],"Resource":"*"` + when(condition) + `}`
		}
		switch {
		case here != place:
			return statement("Allow", "")
		case effect == "Deny":
			return statement("Allow", "") + "," + statement(effect, condition)
		}
		return statement(effect, condition)
	}
	account := `"Principal":{"AWS":"` + s.roles[0].Account + `"},`
	manage := keyStatement("Allow", tenant, "kms:PutKeyPolicy", "")
	s.MustAs(t, testkit.Other, "PutKeyPolicy", obj{"KeyId": s.key, "Policy": policyOf(manage, policyAt("key", account))})
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "PutResourcePolicy", jsonText(obj{"SecretId": "db", "ResourcePolicy": policyOf(policyAt("secret", account))})))
	s.policies++
	own := s.NewManagedPolicy(t, s.roles[0].Account, fmt.Sprint("own", s.policies), policyOf(policyAt("role", "")))
	boundary := s.NewManagedPolicy(t, s.roles[0].Account, fmt.Sprint("boundary", s.policies), policyOf(policyAt("boundary", "")))
	for _, role := range s.roles {
		s.Change(t, role.ID, func(i *fsm.Identity) { i.Attached, i.Boundary = []string{own}, boundary })
	}
}

// readers returns the entries that the real calls demand: a role if all its sessions read the secret, and a conditional
// one if only some do.
func (s *sessionScene) readers(t *testing.T) (entries []string) {
	for _, role := range s.roles {
		reads := 0
		for _, session := range s.sessions[role.ID] {
			if s.Raw(t, session, "secretsmanager", "GetSecretValue", jsonText(obj{"SecretId": s.secret})).Refusal == nil {
				reads++
			}
		}
		entry := "arn:aws:sts::" + role.Account + ":assumed-role/" + role.Name + "/*"
		switch reads {
		case 1:
			entries = append(entries, entry+" if aws:userid")
		case 2:
			entries = append(entries, entry)
		}
	}
	return entries
}

func onlySessions(entries []string) []string {
	return slices.DeleteFunc(entries, func(entry string) bool { return !strings.Contains(entry, ":assumed-role/") })
}

// Each role follows a user or another role in the list, so the shortcut decides it first.
func TestWhoListsARoleWhoseSessionAPolicySinglesOut(t *testing.T) {
	t.Parallel()
	for _, account := range []string{tenant, testkit.Account} {
		s := newSessionScene(t, account)
		a, b := s.roles[0].ID, s.roles[1].ID
		ids := strings.NewReplacer("A#", a, "a#", strings.ToLower(a), "B#", b)
		conditional := 0
		for _, place := range []string{"key", "secret", "role", "boundary"} {
			for _, c := range userIDCases {
				s.setPolicies(t, place, c.effect, `{"`+c.operator+`":{"AWS:UserID":`+ids.Replace(c.values)+`}}`)
				got, want := onlySessions(allowed(t, s.Solo, "secretsmanager:GetSecretValue", s.secret, nil)), s.readers(t)
				if !slices.Equal(got, want) {
					t.Errorf("account %s, policy of the %s, %v: got %q, want %q", account, place, c, got, want)
				}
				conditional += strings.Count(strings.Join(want, ""), " if ")
			}
		}
		if conditional < 3*len(userIDCases) {
			t.Errorf("account %s: only %d roles had a session that was singled out", account, conditional)
		}
	}
}

// The Deny that spares a role must neither let in the session that an Allow names in other roles, nor add to the
// conditions of the role itself.
func TestWhoCombinesConditionsOnTheUserID(t *testing.T) {
	t.Parallel()
	s := newSessionScene(t, tenant)
	spare := keyStatement("Deny", "*", "kms:Decrypt", `{"StringNotLike":{"aws:userid":"`+s.roles[1].ID+`:*"}}`)
	for name, condition := range map[string]string{
		"aws:userid":   `{"StringLike":{"aws:userid":"*:ann"}}`,
		"aws:sourceip": `{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`,
	} {
		key := tenantKey(t, s.Solo, delegation, spare, keyStatement("Allow", "*", "kms:Decrypt", condition))
		wantSame(t, onlySessions(whoCan(t, s.Solo, "kms:Decrypt", key)), []string{"arn:aws:sts::" + tenant + ":assumed-role/b/* default 2 " + name})
	}
}

func TestWhoListsARoleWhoseSessionATagNames(t *testing.T) {
	t.Parallel()
	s := newSessionScene(t, tenant)
	tags := []obj{{"Key": "owner", "Value": s.roles[1].ID + ":ann"}}
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "TagResource", jsonText(obj{"SecretId": "db", "Tags": tags})))
	s.MustAs(t, testkit.Other, "TagResource", obj{"KeyId": s.key, "Tags": []obj{{"TagKey": "owner", "TagValue": tags[0]["Value"]}}})
	s.setPolicies(t, "role", "Allow", `{"StringEquals":{"aws:ResourceTag/owner":"${aws:userid}"}}`)
	want := []string{"arn:aws:sts::" + tenant + ":assumed-role/b/* if aws:userid"}
	wantSame(t, s.readers(t), want)
	wantSame(t, onlySessions(allowed(t, s.Solo, "secretsmanager:GetSecretValue", s.secret, nil)), want)
}

// Only a role that trusts an identity provider has sessions with claims.
func TestWhoListsARoleWhoseSessionAClaimSinglesOut(t *testing.T) {
	t.Parallel()
	s, issuer := newSessionScene(t, tenant), fakeissuer.New(t)
	provider := fsm.OpenIDProvider{Account: tenant, URL: issuer.Name, ClientIDs: []string{"sts"}, Thumbprints: []string{issuer.Thumbprint}}
	s.Apply(t, fsm.CreateOpenIDProvider{Provider: provider})
	role := s.roles[1]
	s.SetTrust(t, role.ID, policyOf(`{"Effect":"Allow","Principal":{"Federated":"`+provider.ARN()+`"},"Action":"sts:AssumeRoleWithWebIdentity"}`))
	s.setPolicies(t, "key", "Allow", `{"StringEquals":{"`+issuer.Name+`:sub":"ann"}}`)
	wantSame(t, len(s.readers(t)), 0)

	token := issuer.Sign(t, obj{"iss": issuer.URL, "aud": "sts", "sub": "ann", "iat": s.Now().Unix(), "exp": s.Now().Unix() + 60})
	ann := sessionOf(t, s.CallUnsigned(t, "AssumeRoleWithWebIdentity", form("RoleArn", role.ARN(), "RoleSessionName", "ci", "WebIdentityToken", token)))
	wantOK(t, s.Raw(t, ann, "secretsmanager", "GetSecretValue", `{"SecretId":"db"}`))
	want := []string{"arn:aws:sts::" + tenant + ":assumed-role/b/* if " + issuer.Name + ":sub"}
	wantSame(t, onlySessions(allowed(t, s.Solo, "secretsmanager:GetSecretValue", s.secret, nil)), want)
}
