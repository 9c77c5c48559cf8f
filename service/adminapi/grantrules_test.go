package adminapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A grantHolder is a caller, with the ARN by which it is asked about and the ARNs by which grants can name it.
type grantHolder struct {
	who           testkit.Caller
	arn           string
	own, role     string // role is empty for those that have none
	sessionPolicy string
}

// holderPolicies are the policies of a grantHolder; empty where it has none.
type holderPolicies struct{ identity, boundary, session string }

func oneOrNone(text string) []string {
	if text == "" {
		return nil
	}
	return []string{text}
}

func sealSession(t *testing.T, s *testkit.Solo, token service.Token) testkit.Caller {
	t.Helper()
	token.AccessKeyID, token.Secret = service.NewAccessKey("ASIA")
	token.Issued = s.Now().UnixMilli()
	token.Expires = token.Issued + 3_600_000
	sealed, err := token.Seal(s.Keyring)
	if err != nil {
		t.Fatal(err)
	}
	return testkit.Caller{AccessKey: token.AccessKeyID, Region: testkit.Region, Token: sealed}
}

var accountRoots = map[string]testkit.Caller{testkit.Account: testkit.Root, testkit.OtherAccount: testkit.Other}

// newGrantHolder makes a caller of a kind: "user", "temporary user", "session", "oidc session",
// "saml session", or "federated", whose session is from the root user.
func newGrantHolder(t *testing.T, s *testkit.Solo, kind, account, name string, p holderPolicies) grantHolder {
	t.Helper()
	token := service.Token{Account: account, Name: "ci", Policies: oneOrNone(p.session)}
	if kind == "federated" {
		token.Type, token.Subject, token.Name, token.By = awstypes.PrincipalFederated, account, name, accountRoots[account].AccessKey
		arn := awstypes.FederatedARN(account, name)
		return grantHolder{who: sealSession(t, s, token), arn: arn, own: arn, sessionPolicy: p.session}
	}
	identityKind := fsm.KindRole
	if strings.HasSuffix(kind, "user") {
		identityKind = fsm.KindUser
	}
	i := s.NewIdentity(t, identityKind, account, name, oneOrNone(p.identity)...)
	if p.boundary != "" {
		boundary := s.NewManagedPolicy(t, account, name, p.boundary)
		s.Change(t, i.ID, func(i *fsm.Identity) { i.Boundary = boundary })
	}
	token.Type, token.Subject = awstypes.PrincipalAssumedRole, i.ID
	switch kind {
	case "user":
		return grantHolder{who: s.NewUserKey(t, i), arn: i.ARN(), own: i.ARN()}
	case "temporary user":
		token = service.Token{Type: awstypes.PrincipalUser, Account: account, Subject: i.ID, By: s.NewUserKey(t, i).AccessKey}
		return grantHolder{who: sealSession(t, s, token), arn: i.ARN(), own: i.ARN()}
	case "oidc session":
		token.Web = &awstypes.WebIdentity{Provider: "arn:aws:iam::" + account + ":oidc-provider/idp.example.com"}
	case "saml session":
		token.Web = &awstypes.WebIdentity{Provider: "arn:aws:iam::" + account + ":saml-provider/idp"}
	}
	arn := awstypes.SessionARN(account, name, "ci")
	return grantHolder{who: sealSession(t, s, token), arn: arn, own: arn, role: i.ARN(), sessionPolicy: p.session}
}

// keyOpenToGrants makes a key on which the root users of both accounts can create grants.
func keyOpenToGrants(t *testing.T, s *testkit.Solo, more ...string) string {
	t.Helper()
	other := keyStatement("Allow", otherLets, "kms:CreateGrant", `{"StringEquals":{"aws:PrincipalType":"Account"}}`)
	return testkit.ARN(newKey(t, s, append(more, keyStatement("Allow", rootLets, "kms:*", ""), other)...))
}

var grantedOperations = []string{"Encrypt", "Decrypt", "GenerateDataKey", "ReEncryptFrom", "ReEncryptTo", "DescribeKey", "CreateGrant", "RetireGrant"}

// The account that created a grant, and whom it names, decide which of the caller's own policies
// must allow a call. The cases and the texts are those observed at AWS, and their relatives.
func TestGrantsAndOwnPolicies(t *testing.T) {
	t.Parallel()
	const a, b = testkit.Account, testkit.OtherAccount
	const identity, session, boundary = "identity-based policy", "session policy", "permissions boundary"
	all, other := allow("kms:*", "*", ""), allow("s3:*", "*", "")
	s := start(t)
	for i, tt := range []struct {
		kind, account, issuer, to string
		policies                  holderPolicies
		missing                   string // the policy that the refusal names; empty if the calls succeed
	}{
		{"session", a, a, "role", holderPolicies{}, ""},
		{"session", a, a, "role", holderPolicies{session: all, boundary: all}, ""},
		{"session", a, a, "role", holderPolicies{session: other}, session},
		{"session", a, a, "role", holderPolicies{identity: all, session: other}, session},
		{"session", a, a, "role", holderPolicies{boundary: other}, boundary},
		{"oidc session", a, a, "role", holderPolicies{session: other}, session},
		{"saml session", a, a, "role", holderPolicies{session: other}, session},
		{"session", a, a, "itself", holderPolicies{session: other, boundary: other}, ""},
		{"oidc session", a, a, "itself", holderPolicies{session: other}, ""},
		{"federated", a, a, "itself", holderPolicies{session: other}, ""},
		{"federated", a, a, "itself", holderPolicies{}, ""},
		{"user", a, a, "itself", holderPolicies{}, ""},
		{"user", a, a, "itself", holderPolicies{boundary: other}, boundary},
		{"temporary user", a, a, "itself", holderPolicies{boundary: other}, boundary},

		{"session", b, a, "role", holderPolicies{}, identity},
		{"session", b, a, "itself", holderPolicies{}, identity},
		{"saml session", b, a, "role", holderPolicies{session: all}, identity},
		{"user", b, a, "itself", holderPolicies{}, identity},
		{"federated", b, a, "itself", holderPolicies{session: other}, session},
		{"federated", b, a, "itself", holderPolicies{session: all}, ""},
		{"session", b, a, "role", holderPolicies{identity: all}, ""},
		{"session", b, a, "role", holderPolicies{identity: all, session: other}, session},
		{"session", b, a, "itself", holderPolicies{identity: all, session: other}, session},
		{"session", b, a, "itself", holderPolicies{identity: all, boundary: other}, boundary},
		{"session", a, b, "role", holderPolicies{}, identity},

		{"session", b, b, "role", holderPolicies{}, ""},
		{"user", b, b, "itself", holderPolicies{}, ""},
		{"session", b, b, "role", holderPolicies{session: other}, session},
		{"session", b, b, "itself", holderPolicies{session: other}, ""},
	} {
		h := newGrantHolder(t, s, tt.kind, tt.account, fmt.Sprint("holder", i), tt.policies)
		key, to := keyOpenToGrants(t, s), map[string]string{"role": h.role, "itself": h.own}[tt.to]
		used := s.MustAs(t, accountRoots[tt.issuer], "CreateGrant", obj{"KeyId": key, "GranteePrincipal": to, "Operations": grantedOperations})
		retired := s.MustAs(t, accountRoots[tt.issuer], "CreateGrant", obj{"KeyId": key, "GranteePrincipal": a, "RetiringPrincipal": to, "Operations": []string{"Decrypt"}})
		for _, c := range grantCalls(key, s.NewBlob(t, key), used, retired) {
			got, want := s.Call(t, h.who, c.op, c.body), ""
			if tt.missing != "" {
				want = "AccessDeniedException User: " + h.arn + " is not authorized to perform: " + c.action + " on resource: " + key +
					" because no " + tt.missing + " allows the " + c.action + " action"
			}
			if text := refusalText(got); text != want {
				t.Errorf("%+v, %s:\ngot  %s\nwant %s", tt, c.op, text, want)
			}
		}
	}
}

func refusalText(a testkit.Answer) string {
	switch {
	case a.Err != nil:
		return a.Err.Error()
	case a.Refusal != nil:
		return a.Refusal.Code + " " + a.Refusal.Message
	}
	return ""
}

type grantCall struct {
	op, action string
	body       obj
}

// grantCalls are the calls of a grantee of one grant that is the retiring principal of another.
func grantCalls(key, blob string, used, retired obj) []grantCall {
	return []grantCall{
		{"Encrypt", "kms:Encrypt", obj{"KeyId": key, "Plaintext": "AA=="}},
		{"Encrypt", "kms:Encrypt", obj{"KeyId": key, "Plaintext": "AA==", "GrantTokens": []any{used["GrantToken"]}}},
		{"Decrypt", "kms:Decrypt", obj{"KeyId": key, "CiphertextBlob": blob}},
		{"GenerateDataKey", "kms:GenerateDataKey", obj{"KeyId": key, "NumberOfBytes": 16}},
		{"ReEncrypt", "kms:ReEncryptFrom", obj{"SourceKeyId": key, "DestinationKeyId": key, "CiphertextBlob": blob}},
		{"DescribeKey", "kms:DescribeKey", obj{"KeyId": key}},
		{"CreateGrant", "kms:CreateGrant", obj{"KeyId": key, "GranteePrincipal": "999999999999", "Operations": []string{"Decrypt"}}},
		{"RetireGrant", "kms:RetireGrant", obj{"GrantToken": retired["GrantToken"]}},
		{"RetireGrant", "kms:RetireGrant", obj{"KeyId": key, "GrantId": used["GrantId"]}},
	}
}

// A grant of the caller's own account is found among any number that another account created.
func TestOwnGrantAmongForeignOnes(t *testing.T) {
	t.Parallel()
	s := start(t)
	h, key := newGrantHolder(t, s, "session", testkit.OtherAccount, "App", holderPolicies{}), keyOpenToGrants(t, s)
	grant := obj{"KeyId": key, "GranteePrincipal": h.role, "Operations": []string{"DescribeKey"}}
	for range 40 {
		s.Must(t, "CreateGrant", grant)
	}
	if a := s.Call(t, h.who, "DescribeKey", obj{"KeyId": key}); a.Refusal == nil {
		t.Error("grants of the key's account were enough")
	}
	own := s.MustAs(t, testkit.Other, "CreateGrant", grant)
	wantOK(t, s.Call(t, h.who, "DescribeKey", obj{"KeyId": key}))
	a := s.Admin(t, testkit.Root, "Explain", ask(h.role, "kms:DescribeKey", key, nil))
	wantSame(t, a.Body["grant"].(obj)["id"], own["GrantId"])
}

// A grantee can pass on only the operations of its grant, and the list of who may says so.
func TestAllowedToCreateGrantByGrant(t *testing.T) {
	t.Parallel()
	s := start(t)
	h, key := newGrantHolder(t, s, "user", testkit.Account, "ann", holderPolicies{}), testkit.ARN(newKey(t, s))
	s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": h.own, "Operations": []string{"CreateGrant", "Encrypt"}})
	with := func(operation string) obj { return obj{"context": obj{"kms:GrantOperations": []string{operation}}} }
	wantSame(t, allowed(t, s, "kms:CreateGrant", key, nil), []string{rootARN, h.own + " if kms:grantoperations"})
	wantSame(t, allowed(t, s, "kms:CreateGrant", key, with("Encrypt")), []string{rootARN, h.own})
	wantSame(t, allowed(t, s, "kms:CreateGrant", key, with("Decrypt")), []string{rootARN})
}

// A grant can name a session by its unique id, which means the same as its ARN everywhere.
func TestGrantToSessionID(t *testing.T) {
	t.Parallel()
	s := start(t)
	role, foreign := s.NewIdentity(t, fsm.KindRole, testkit.Account, "App"), s.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "App")
	user := s.NewIdentity(t, fsm.KindUser, testkit.Account, "ann")
	id, arn := role.ID+":node-1", sessions+"App/node-1"
	key := testkit.ARN(newKey(t, s))
	s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": id, "RetiringPrincipal": id, "Operations": []string{"DescribeKey"}})
	wantOK(t, s.Call(t, s.Session(t, role), "DescribeKey", obj{"KeyId": key}))
	another := sealSession(t, s, service.Token{Type: awstypes.PrincipalAssumedRole, Account: role.Account, Subject: role.ID, Name: "node-2"})
	if a := s.Call(t, another, "DescribeKey", obj{"KeyId": key}); a.Refusal == nil {
		t.Error("another session could use the grant")
	}
	for op, body := range map[string]obj{"ListGrants": {"KeyId": key, "GranteePrincipal": id}, "ListRetirableGrants": {"RetiringPrincipal": id}} {
		if list := s.Must(t, op, body)["Grants"].([]any); len(list) != 1 || list[0].(obj)["GranteePrincipal"] != arn {
			t.Errorf("%s: %v", op, list)
		}
	}
	const invalid = "ARN does not refer to a valid principal: "
	for _, unknown := range []string{foreign.ID + ":s", "AROA99999999999999999:s"} {
		a := s.Call(t, testkit.Root, "ListRetirableGrants", obj{"RetiringPrincipal": unknown})
		wantRefusal(t, a, "NotFoundException", "The principal "+unknown+" does not exist.")
	}
	for _, bad := range []string{"AROA99999999999999999:s", user.ID + ":s", role.ID + ":", role.ID + ":a:b", role.ID + ":a/b"} {
		a := s.Call(t, testkit.Root, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": bad, "Operations": []string{"Decrypt"}})
		wantRefusal(t, a, "InvalidArnException", invalid+bad)
	}
	for _, field := range []string{"GranteePrincipal", "RetiringPrincipal"} {
		guarded := keyOpenToGrants(t, s, keyStatement("Deny", "*", "kms:CreateGrant", `{"StringLike":{"kms:`+field+`":"`+sessions+`App/*"}}`))
		body := obj{"KeyId": guarded, "GranteePrincipal": rootLets, "Operations": []string{"Decrypt"}}
		body[field] = id
		if text := refusalText(s.Call(t, testkit.Root, "CreateGrant", body)); !strings.Contains(text, "explicit deny") {
			t.Errorf("the unique id in %s evades a Deny of the ARN: %q", field, text)
		}
	}
}

// The stored grants that can lose access are found, and no others.
func TestGrantFindings(t *testing.T) {
	t.Parallel()
	const a, b = testkit.Account, testkit.OtherAccount
	s := start(t)
	holder := func(kind, account, name, boundary string) grantHolder {
		return newGrantHolder(t, s, kind, account, name, holderPolicies{boundary: boundary})
	}
	plain, foreign := holder("session", a, "plain", ""), holder("session", b, "foreign", "")
	narrow, wide := holder("session", a, "narrow", allow("kms:Encrypt", "*", "")), holder("session", a, "wide", allow("kms:*", "*", ""))
	conditional := holder("user", a, "conditional", allow("kms:*", "*", `{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`))
	key := newKey(t, s, keyStatement("Allow", rootLets, "kms:*", ""), keyStatement("Allow", otherLets, "kms:*", ""))
	all, local := allow("kms:*", "*", ""), `{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`
	outsider := func(name string, policies ...string) string {
		return s.NewIdentity(t, fsm.KindUser, b, name, policies...).ARN()
	}
	ready := newGrantHolder(t, s, "session", b, "ready", holderPolicies{identity: all})
	bounded := newGrantHolder(t, s, "user", b, "bounded", holderPolicies{identity: all, boundary: allow("kms:Encrypt", "*", "")})
	group, managed := s.NewIdentity(t, fsm.KindGroup, b, "team"), s.NewManagedPolicy(t, b, "all", all)
	s.Change(t, group.ID, func(i *fsm.Identity) { i.Attached = []string{managed} })
	member := s.NewIdentity(t, fsm.KindUser, b, "member")
	s.Change(t, member.ID, func(i *fsm.Identity) { i.Groups = []string{group.ID} })
	const both = "must now allow kms:Decrypt, kms:Encrypt on"
	for _, tt := range []struct{ issuer, grantee, retiring, code, says string }{
		{a, plain.role, plain.own, "", ""},
		{a, b, a, "", ""},
		{b, foreign.role, foreign.own, "", ""},
		{a, wide.role, wide.role, "", ""},
		{a, narrow.own, "", "", ""},
		{a, ready.role, ready.role, "", ""},
		{a, ready.own, member.ARN(), "", ""},
		{a, outsider("exact", allow("kms:*crypt", testkit.ARN(key), "")), "", "", ""},
		{a, ready.role, outsider("user", allow("kms:*crypt", "*", "")), "grant-cross-account", "must now allow kms:RetireGrant on"},
		{a, outsider("half", allow("kms:Encrypt", "*", "")), "", "grant-cross-account", "must now allow kms:Decrypt on"},
		{a, bounded.own, "", "grant-cross-account", "must now allow kms:Decrypt on"},
		{a, outsider("elsewhere", allow("kms:*", testkit.ARN("other"), "")), "", "grant-cross-account", both},
		{a, outsider("local", allow("kms:*", "*", local)), "", "grant-cross-account", both},
		{a, outsider("absent", allow("kms:*", "*", `{"Null":{"kms:ViaService":"true"}}`)), "", "grant-cross-account", both},
		{a, outsider("denied", all, strings.Replace(allow("kms:*", "*", local), "Allow", "Deny", 1)), "", "grant-cross-account", both},
		{a, "arn:aws:iam::999999999999:role/unknown", "", "", ""},
		{a, foreign.role, "", "grant-cross-account", "The grantee " + foreign.role + " is not in the account that created the grant (" + a + ")"},
		{a, foreign.own, "", "grant-cross-account", foreign.own},
		{a, awstypes.FederatedARN(b, "bob"), "", "grant-cross-account", "federated-user/bob"},
		{b, plain.role, "", "grant-cross-account", "must now allow kms:Decrypt, kms:Encrypt on"},
		{a, plain.role, foreign.role, "grant-cross-account", "The retiring principal " + foreign.role},
		{a, narrow.role, "", "grant-boundary", "does not always allow kms:Decrypt on"},
		{a, narrow.role, foreign.role, "grant-boundary", "must now allow kms:RetireGrant on"},
		{a, conditional.own, "", "grant-boundary", "does not always allow kms:Decrypt, kms:Encrypt on"},
	} {
		body := obj{"KeyId": testkit.ARN(key), "GranteePrincipal": tt.grantee, "Operations": []string{"Encrypt", "Decrypt"}}
		if tt.retiring != "" {
			body["RetiringPrincipal"] = tt.retiring
		}
		id := s.MustAs(t, accountRoots[tt.issuer], "CreateGrant", body)["GrantId"].(string)
		view := s.Machine.View()
		g, _ := view.Grant(testkit.Region, key, id)
		if f, found := service.GrantFinding(view, g, service.CompiledPolicies{}); found != (tt.code != "") || f.Code != tt.code || !strings.Contains(f.Detail, tt.says) {
			t.Errorf("%+v: got %+v, %t", tt, f, found)
		}
	}
}
