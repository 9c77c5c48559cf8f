package iamapi_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	allowAll = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`
	bobARN   = "arn:aws:sts::111122223333:federated-user/bob"
)

// federate returns the credentials that a user gives to bob.
func federate(t *testing.T, s *testkit.Solo, who testkit.Caller, params ...string) answer {
	t.Helper()
	got, refusal := call(t, s, who, "GetFederationToken", append(params, "Name", "bob")...)
	if refusal != "" {
		t.Fatal(refusal)
	}
	return got
}

// Names, lengths and sizes are those of AWS STS: GetFederationToken.
func TestGetFederationToken(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, _ := s.NewUser(t, testkit.Account, "alice", allowAssume)
	for _, tt := range []struct {
		who              testkit.Caller
		seconds, expires string
	}{
		{alice, "43200", "2026-11-25T00:00:00Z"}, {alice, "129600", "2026-11-26T00:00:00Z"}, {alice, "900", "2026-11-24T12:15:00Z"},
		{testkit.Root, "43200", "2026-11-24T13:00:00Z"}, {testkit.Root, "900", "2026-11-24T12:15:00Z"},
	} {
		if got := federate(t, s, tt.who, "DurationSeconds", tt.seconds); got.Expiration != tt.expires {
			t.Errorf("%v for %s ends at %s, want %s", tt.who, tt.seconds, got.Expiration, tt.expires)
		}
	}
	got := federate(t, s, alice, "MinimumSessionTokenSize", "4096")
	if got.Expiration != "2026-11-25T00:00:00Z" || got.FederatedID != "111122223333:bob" || got.FederatedARN != bobARN || got.PackedPolicySize != "0" || len(got.SessionToken) < 4096 {
		t.Errorf("got %+v", got)
	}
	if got := federate(t, s, alice, "Policy", allowKMS); got.PackedPolicySize != "2" {
		t.Errorf("a policy of %d of 8192 characters takes %s %%", len(allowKMS), got.PackedPolicySize)
	}
	foreign := s.NewManagedPolicy(t, testkit.OtherAccount, "P", allowKMS)
	for name, tt := range map[string]struct{ want, params string }{
		"a short name":         {"ValidationException: 1 validation error detected: Value 'b' at 'name'", "Name=b"},
		"a long name":          {"ValidationException: 1 validation error detected: Value", "Name=" + strings.Repeat("b", 33)},
		"a session of a day":   {"ValidationException: 1 validation error detected: Value '129601' at 'durationSeconds'", "Name=bob DurationSeconds=129601"},
		"a session of minutes": {"ValidationException: 1 validation error detected: Value '899' at 'durationSeconds'", "Name=bob DurationSeconds=899"},
		"no policy":            {"MalformedPolicyDocument", "Name=bob Policy={}"},
		"another's policy":     {"ValidationException: The specified policy does not exist: " + foreign, "Name=bob PolicyArns.member.1.arn=" + foreign},
		"one tag twice": {"InvalidParameterValue: Duplicate tag keys found. Please note that Tag keys are case insensitive.",
			"Name=bob Tags.member.1.Key=a Tags.member.1.Value=1 Tags.member.2.Key=A Tags.member.2.Value=1"},
	} {
		var params []string
		for p := range strings.FieldsSeq(tt.params) {
			name, value, _ := strings.Cut(p, "=")
			params = append(params, name, value)
		}
		if _, refusal := call(t, s, alice, "GetFederationToken", params...); !strings.HasPrefix(refusal, tt.want) {
			t.Errorf("%s: got %q, want %q", name, refusal, tt.want)
		}
	}
}

// A user may federate the names that its policies allow, and tag them if they allow it, but only
// with long-term credentials (AWS IAM: "Granting permissions to create temporary security
// credentials").
func TestWhoMayFederate(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	named, _ := s.NewUser(t, testkit.Account, "named", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:GetFederationToken","Resource":"`+bobARN+`"}}`)
	tagger, id := s.NewUser(t, testkit.Account, "tagger", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:GetFederationToken","Resource":"*"},
		{"Effect":"Allow","Action":"sts:TagSession","Resource":"*","Condition":{"StringEquals":{"aws:RequestTag/team":"red"}}}]}`)
	role(t, s, testkit.Account, "/svc/App", trusting(id, ""), allowAll)
	session, _ := call(t, s, tagger, "AssumeRole", "RoleArn", appARN, "RoleSessionName", "ci")
	own, _ := call(t, s, tagger, "GetSessionToken")
	const refused = "AccessDeniedException: User: arn:aws:iam::111122223333:user/"
	const sessions = "AccessDeniedException: Cannot call GetFederationToken with session credentials"
	for name, tt := range map[string]struct {
		who        testkit.Caller
		user, team string
		want       string
	}{
		"the named one":     {named, "bob", "", ""},
		"another":           {named, "eve", "", refused + "named is not authorized to perform: sts:GetFederationToken on resource: arn:aws:sts::111122223333:federated-user/eve because"},
		"with a tag":        {tagger, "eve", "red", ""},
		"without the right": {named, "bob", "red", refused + "named is not authorized to perform: sts:TagSession on resource: " + bobARN + " because"},
		"with another tag":  {tagger, "bob", "blue", refused + "tagger is not authorized to perform: sts:TagSession"},
		"a role's session":  {session.caller(), "bob", "", sessions},
		"a user's session":  {own.caller(), "bob", "", sessions},
	} {
		params := []string{"Name", tt.user}
		if tt.team != "" {
			params = append(params, "Tags.member.1.Key", "team", "Tags.member.1.Value", tt.team)
		}
		if _, refusal := call(t, s, tt.who, "GetFederationToken", params...); !strings.HasPrefix(refusal, tt.want) || (refusal == "") != (tt.want == "") {
			t.Errorf("%s: got %q, want %q", name, refusal, tt.want)
		}
	}
}

// What a federated user may do: what user and session policies both allow, and what the
// policies of resources and grants give to its own name (AWS STS: GetFederationToken; AWS IAM:
// "Policy evaluation logic", IAM federated user sessions).
func TestPermissionsOfFederatedUsers(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, _ := s.NewUser(t, testkit.Account, "alice", allowAssume, `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kms:DescribeKey","kms:ListKeys"],"Resource":"*"}}`)
	letting := func(who string) string {
		key := s.NewKey(t)
		s.Must(t, "PutKeyPolicy", testkit.JSON{"KeyId": key, "Policy": `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + who + `"},"Action":"kms:*","Resource":"*"}]}`,
			"BypassPolicyLockoutSafetyCheck": true})
		return key
	}
	granted := func(who string) string {
		key := s.NewKey(t)
		s.Must(t, "CreateGrant", testkit.JSON{"KeyId": key, "GranteePrincipal": who, "Operations": []string{"DescribeKey"}})
		return key
	}
	const aliceARN = "arn:aws:iam::111122223333:user/alice"
	keys := map[string]string{
		"delegates": s.NewKey(t), "names bob": letting(bobARN), "names alice": letting(aliceARN), "grants to bob": granted(bobARN), "grants to alice": granted(aliceARN),
	}
	callers := map[string]testkit.Caller{
		"no policy": federate(t, s, alice).caller(), "all": federate(t, s, alice, "Policy", allowAll).caller(),
		"managed": federate(t, s, alice, "PolicyArns.member.1.arn", "arn:aws:iam::aws:policy/ReadOnlyAccess").caller(),
		"root's":  federate(t, s, testkit.Root, "Policy", allowKMS).caller(), "root's, no policy": federate(t, s, testkit.Root).caller(),
	}
	for _, tt := range []struct{ who, op, may string }{
		{"no policy", "DescribeKey", "names bob, grants to bob"},
		{"no policy", "GetKeyPolicy", "names bob"},
		{"all", "DescribeKey", "delegates, names bob, names alice, grants to bob, grants to alice"},
		{"all", "GetKeyPolicy", "names bob, names alice"}, // alice has no policy for it
		{"managed", "DescribeKey", "delegates, names bob, names alice, grants to bob, grants to alice"},
		{"managed", "DisableKey", "names bob"},
		{"root's", "GetKeyPolicy", "delegates, names bob, grants to bob, grants to alice"},
		{"root's, no policy", "GetKeyPolicy", "names bob"},
	} {
		for name, key := range keys {
			a := s.Call(t, callers[tt.who], tt.op, testkit.JSON{"KeyId": key})
			if want := strings.Contains(tt.may+",", name+","); a.Err != nil || (a.Refusal == nil) != want {
				t.Errorf("%s, %s on the key that %s: got %v %v, want allowed %t", tt.who, tt.op, name, a.Refusal, a.Err, want)
			}
		}
	}
	if a := s.Call(t, callers["no policy"], "ListKeys", `{}`); a.Refusal == nil || !strings.HasPrefix(a.Refusal.Error(), "AccessDeniedException: User: "+bobARN+" is not authorized to perform: kms:ListKeys") {
		t.Errorf("ListKeys without a policy: %v", a.Refusal)
	}
	if a := s.Call(t, callers["all"], "ListKeys", `{}`); a.Refusal != nil {
		t.Errorf("ListKeys: %v", a.Refusal)
	}
}

// A federated user can call neither IAM nor most of STS, whatever its policies say (AWS STS:
// GetFederationToken, "Permissions").
func TestWhatFederatedUsersCannotCall(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, _ := s.NewUser(t, testkit.Account, "alice", allowAll)
	role(t, s, testkit.Account, "/svc/App", trusting("*", ""), allowKMS)
	bob := federate(t, s, alice, "Policy", allowAll).caller()
	const unknown = "UnrecognizedClientException: The security token included in the request is invalid."
	for _, tt := range []struct{ service, op, body, want string }{
		{"sts", "GetCallerIdentity", "", ""},
		{"sts", "GetScopedCredentials", form("DurationSeconds", "60"), ""},
		{"cloudtrail", "LookupEvents", "{}", ""},
		{"iam", "ListUsers", "", unknown},
		{"sts", "GetAccessKeyInfo", form("AccessKeyId", testkit.OtherKey), unknown},
		{"sts", "DecodeAuthorizationMessage", form("EncodedMessage", "x"), unknown},
		{"sts", "AssumeRole", form("RoleArn", appARN, "RoleSessionName", "ci"), "AccessDeniedException: Roles may not be assumed by federated users."},
		{"sts", "GetSessionToken", "", "AccessDeniedException: Cannot call GetSessionToken with session credentials"},
		{"sts", "GetFederationToken", form("Name", "eve"), "AccessDeniedException: Cannot call GetFederationToken with session credentials"},
	} {
		a := s.Raw(t, bob, tt.service, tt.op, tt.body)
		if got := ""; a.Refusal != nil || a.Err != nil || tt.want != "" {
			if a.Refusal != nil {
				got = a.Refusal.Error()
			}
			if got != tt.want || a.Err != nil {
				t.Errorf("%s: got %q %v, want %q", tt.op, got, a.Err, tt.want)
			}
		}
	}
	if got, _ := call(t, s, bob, "GetScopedCredentials", "DurationSeconds", "60"); !s.Known(t, got.caller()) || got.ScopedARN != bobARN {
		t.Errorf("the narrowed session is of %s", got.ScopedARN)
	}
}

// Policies see a federated user as AWS's documentation has it ("Request information that you
// can use for policy variables", principal key values). A tag of the session replaces the
// user's.
func TestConditionsOnFederatedUsers(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, id := s.NewUser(t, testkit.Account, "alice", allowAll)
	s.Change(t, id, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "team", Value: "blue"}, {Key: "site", Value: "north"}} })
	for condition, want := range map[string]bool{
		`"StringEquals":{"aws:userid":"111122223333:bob"}`:       true,
		`"StringEquals":{"aws:PrincipalType":"FederatedUser"}`:   true,
		`"ArnEquals":{"aws:PrincipalArn":"` + bobARN + `"}`:      true,
		`"StringEquals":{"aws:PrincipalAccount":"111122223333"}`: true,
		`"Null":{"aws:username":"true"}`:                         true,
		`"StringEquals":{"aws:PrincipalTag/Team":"red"}`:         true,
		`"StringEquals":{"aws:PrincipalTag/team":"blue"}`:        false,
		`"StringEquals":{"aws:PrincipalTag/site":"north"}`:       true,
		`"Bool":{"aws:MultiFactorAuthPresent":"false"}`:          true,
	} {
		bob := federate(t, s, alice, "Tags.member.1.Key", "team", "Tags.member.1.Value", "red",
			"Policy", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*","Condition":{`+condition+`}}}`)
		if a := s.Call(t, bob.caller(), "ListKeys", `{}`); (a.Refusal == nil) != want || a.Err != nil {
			t.Errorf("%s: got %v %v, want allowed %t", condition, a.Refusal, a.Err, want)
		}
	}
}

// The session ends with the access key that asked for it, and has no more permissions than its user
// at any time.
func TestFederatedSessionsEnd(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, id := s.NewUser(t, testkit.Account, "alice", allowAll)
	bob := federate(t, s, alice, "Policy", allowAll).caller()
	s.Change(t, id, func(i *fsm.Identity) { i.Inline = nil })
	if a := s.Call(t, bob, "ListKeys", `{}`); a.Refusal == nil || a.Refusal.Code != "AccessDeniedException" {
		t.Errorf("after the user has lost its policy: %v", a.Refusal)
	}
	s.Apply(t, fsm.DeleteAccessKey{Account: testkit.Account, ID: alice.AccessKey})
	if s.Known(t, bob) {
		t.Error("the session outlives the access key")
	}
}

// The records are those of CloudTrail ("CloudTrail userIdentity element", FederatedUser).
func TestRecordsOfFederatedUsers(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, id := s.NewUser(t, testkit.Account, "/eng/alice", allowAll)
	made := s.Raw(t, alice, "sts", "GetFederationToken", form("Name", "bob", "DurationSeconds", "900", "Policy", allowKMS))
	textOf(t, made)
	rec := s.Record(t, made)
	if got, want := rec["requestParameters"], (testkit.JSON{"name": "bob", "durationSeconds": 900.0, "policy": allowKMS}); !reflect.DeepEqual(got, want) {
		t.Errorf("requestParameters: got %v, want %v", got, want)
	}
	response := rec["responseElements"].(testkit.JSON)
	if got, want := response["federatedUser"], (testkit.JSON{"federatedUserId": "111122223333:bob", "arn": bobARN}); !reflect.DeepEqual(got, want) || response["packedPolicySize"] != 2.0 {
		t.Errorf("responseElements: got %v", response)
	}
	for name, tt := range map[string]struct {
		by     testkit.Caller
		issuer testkit.JSON
	}{
		"a user's": {alice, testkit.JSON{"type": "IAMUser", "principalId": id, "arn": "arn:aws:iam::111122223333:user/eng/alice", "accountId": testkit.Account, "userName": "alice"}},
		"root's":   {testkit.Root, testkit.JSON{"type": "Root", "principalId": testkit.Account, "arn": "arn:aws:iam::111122223333:root", "accountId": testkit.Account}},
	} {
		bob := federate(t, s, tt.by, "Policy", allowKMS)
		want := testkit.JSON{
			"type": "FederatedUser", "principalId": "111122223333:bob", "arn": bobARN, "accountId": testkit.Account, "accessKeyId": bob.AccessKeyID,
			"sessionContext": testkit.JSON{"sessionIssuer": tt.issuer, "attributes": testkit.JSON{"creationDate": "2026-11-24T12:00:00Z", "mfaAuthenticated": "false"}},
		}
		for _, op := range []string{"ListKeys", "CreateKey"} { // a read, and a write that the leader records
			if got := s.Record(t, s.Call(t, bob.caller(), op, `{}`))["userIdentity"]; !reflect.DeepEqual(got, want) {
				t.Errorf("%s, %s: got %v, want %v", name, op, got, want)
			}
		}
	}
}

// No service in kmsd issues encoded messages, so every authorized caller is told that the message
// is invalid.
func TestDecodeAuthorizationMessage(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	nobody, _ := s.NewUser(t, testkit.Account, "nobody")
	if _, refusal := call(t, s, testkit.Root, "DecodeAuthorizationMessage", "EncodedMessage", "rHU-pVHMSckD0OAc5l3r9"); refusal != "InvalidAuthorizationMessageException: Message is not valid" {
		t.Errorf("got %q", refusal)
	}
	if _, refusal := call(t, s, nobody, "DecodeAuthorizationMessage", "EncodedMessage", "x"); !strings.HasPrefix(refusal,
		"AccessDeniedException: User: arn:aws:iam::111122223333:user/nobody is not authorized to perform: sts:DecodeAuthorizationMessage") {
		t.Errorf("without the permission: got %q", refusal)
	}
}
