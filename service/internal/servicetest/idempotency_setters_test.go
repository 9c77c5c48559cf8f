package servicetest_test

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	allowAny  = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`
	denyAll   = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*","Resource":"*"}}`
	ofAccount = "arn:aws:iam::" + testkit.Account + ":"
	rootOnly  = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + ofAccount + `root"},"Action":"kms:*","Resource":"*"}]}`
)

// allowIf allows everything where the condition is met, allowUnless where it is not.
func allowIf(condition string) string {
	return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":` + condition + `}}`
}

func allowUnless(condition string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","Action":"*","Resource":"*","Condition":` + condition + `}]}`
}

// selfRevocations lists each way in which a call can remove its caller's permission to make it again.
// No policy or condition depends on what other writes change.
//
// The caller is the user alice, or a session of the role alice. holder says where the policy "own"
// is: inline on the user, on the role or on the user's group "staff", or a managed policy attached
// to the user, whose second version denies everything.
var selfRevocations = []struct {
	holder, policy string
	op             string
	params         any // obj for KMS, []string for IAM
}{
	{"key", "", "PutKeyPolicy", obj{"KeyId": "$KEY", "Policy": rootOnly, "BypassPolicyLockoutSafetyCheck": true}},
	{"user", allowUnless(`{"StringEquals":{"aws:ResourceTag/sealed":"yes"}}`), "TagResource", obj{"KeyId": "$KEY", "Tags": []obj{{"TagKey": "sealed", "TagValue": "yes"}}}},
	{"user", allowIf(`{"StringEquals":{"aws:ResourceTag/open":"yes"}}`), "UntagResource", obj{"KeyId": "$KEY", "TagKeys": []string{"open"}}},
	{"user", allowUnless(`{"ForAnyValue:StringEquals":{"kms:ResourceAliases":"alias/moved"}}`), "CreateAlias", obj{"AliasName": "alias/moved", "TargetKeyId": "$KEY"}},
	{"user", allowUnless(`{"ForAnyValue:StringEquals":{"kms:ResourceAliases":"alias/b"},"StringEquals":{"aws:ResourceTag/open":"yes"}}`), "UpdateAlias", obj{"AliasName": "alias/b", "TargetKeyId": "$KEY"}},
	{"user", allowUnless(`{"StringEquals":{"kms:MultiRegionKeyType":"REPLICA","aws:RequestedRegion":"us-east-1"}}`), "UpdatePrimaryRegion", obj{"KeyId": "$MULTI", "PrimaryRegion": "eu-west-1"}},

	{"user", allowIf(`{"ArnEquals":{"aws:PrincipalArn":"` + ofAccount + `user/alice"}}`), "UpdateUser", []string{"UserName", "alice", "NewPath", "/left/"}},
	{"user", allowAny, "PutUserPolicy", []string{"UserName", "alice", "PolicyName", "own", "PolicyDocument", denyAll}},
	{"group", allowAny, "PutGroupPolicy", []string{"GroupName", "staff", "PolicyName", "own", "PolicyDocument", denyAll}},
	{"role", allowAny, "PutRolePolicy", []string{"RoleName", "alice", "PolicyName", "own", "PolicyDocument", denyAll}},
	{"user", allowAny, "DeleteUserPolicy", []string{"UserName", "alice", "PolicyName", "own"}},
	{"group", allowAny, "DeleteGroupPolicy", []string{"GroupName", "staff", "PolicyName", "own"}},
	{"role", allowAny, "DeleteRolePolicy", []string{"RoleName", "alice", "PolicyName", "own"}},
	{"user", allowAny, "AttachUserPolicy", []string{"UserName", "alice", "PolicyArn", ofAccount + "policy/nothing"}},
	{"group", allowAny, "AttachGroupPolicy", []string{"GroupName", "staff", "PolicyArn", ofAccount + "policy/nothing"}},
	{"role", allowAny, "AttachRolePolicy", []string{"RoleName", "alice", "PolicyArn", ofAccount + "policy/nothing"}},
	{"managed", allowAny, "DetachUserPolicy", []string{"UserName", "alice", "PolicyArn", ofAccount + "policy/own"}},
	{"managed", allowAny, "SetDefaultPolicyVersion", []string{"PolicyArn", ofAccount + "policy/own", "VersionId", "v2"}},
	{"managed", allowAny, "CreatePolicyVersion", []string{"PolicyArn", ofAccount + "policy/own", "PolicyDocument", denyAll, "SetAsDefault", "true"}},
	{"user", allowAny, "PutUserPermissionsBoundary", []string{"UserName", "alice", "PermissionsBoundary", ofAccount + "policy/nothing"}},
	{"role", allowAny, "PutRolePermissionsBoundary", []string{"RoleName", "alice", "PermissionsBoundary", ofAccount + "policy/nothing"}},
	{"user", allowIf(`{"Null":{"iam:PermissionsBoundary":"false"}}`), "DeleteUserPermissionsBoundary", []string{"UserName", "bob"}},
	{"user", allowIf(`{"Null":{"iam:PermissionsBoundary":"false"}}`), "DeleteRolePermissionsBoundary", []string{"RoleName", "bob"}},
	{"group", allowAny, "RemoveUserFromGroup", []string{"GroupName", "staff", "UserName", "alice"}},
	{"user", allowAny, "AddUserToGroup", []string{"GroupName", "nobodies", "UserName", "alice"}},
	{"user", allowUnless(`{"StringEquals":{"aws:PrincipalTag/sealed":"yes"}}`), "TagUser", []string{"UserName", "alice", "Tags.member.1.Key", "sealed", "Tags.member.1.Value", "yes"}},
	{"user", allowIf(`{"StringEquals":{"aws:PrincipalTag/open":"yes"}}`), "UntagUser", []string{"UserName", "alice", "TagKeys.member.1", "open"}},
	{"role", allowUnless(`{"StringEquals":{"aws:PrincipalTag/sealed":"yes"}}`), "TagRole", []string{"RoleName", "alice", "Tags.member.1.Key", "sealed", "Tags.member.1.Value", "yes"}},
	{"role", allowIf(`{"StringEquals":{"aws:PrincipalTag/open":"yes"}}`), "UntagRole", []string{"RoleName", "alice", "TagKeys.member.1", "open"}},
	{"user", allowUnless(`{"StringEquals":{"aws:ResourceTag/sealed":"yes"}}`), "TagPolicy", []string{"PolicyArn", ofAccount + "policy/nothing", "Tags.member.1.Key", "sealed", "Tags.member.1.Value", "yes"}},
	{"user", allowIf(`{"StringEquals":{"aws:ResourceTag/open":"yes"}}`), "UntagPolicy", []string{"PolicyArn", ofAccount + "policy/nothing", "TagKeys.member.1", "open"}},
	{"user", allowUnless(`{"StringEquals":{"aws:ResourceTag/sealed":"yes"}}`), "TagInstanceProfile", []string{"InstanceProfileName", "box", "Tags.member.1.Key", "sealed", "Tags.member.1.Value", "yes"}},
	{"user", allowIf(`{"StringEquals":{"aws:ResourceTag/open":"yes"}}`), "UntagInstanceProfile", []string{"InstanceProfileName", "box", "TagKeys.member.1", "open"}},
	{"user", allowUnless(`{"StringEquals":{"aws:ResourceTag/sealed":"yes"}}`), "TagOpenIDConnectProvider", []string{"OpenIDConnectProviderArn", ofAccount + "oidc-provider/idp.example", "Tags.member.1.Key", "sealed", "Tags.member.1.Value", "yes"}},
	{"user", allowIf(`{"StringEquals":{"aws:ResourceTag/open":"yes"}}`), "UntagOpenIDConnectProvider", []string{"OpenIDConnectProviderArn", ofAccount + "oidc-provider/idp.example", "TagKeys.member.1", "open"}},
	{"user", allowUnless(`{"StringEquals":{"aws:ResourceTag/sealed":"yes"}}`), "TagSAMLProvider", []string{"SAMLProviderArn", ofAccount + "saml-provider/corp", "Tags.member.1.Key", "sealed", "Tags.member.1.Value", "yes"}},
	{"user", allowIf(`{"StringEquals":{"aws:ResourceTag/open":"yes"}}`), "UntagSAMLProvider", []string{"SAMLProviderArn", ofAccount + "saml-provider/corp", "TagKeys.member.1", "open"}},
}

// setUpSelfRevocation sets up an account for an entry of selfRevocations. It returns two credentials of the
// caller, and a function that makes a call.
func setUpSelfRevocation(t *testing.T, holder, policy string) (s *testkit.Solo, first, second testkit.Caller, call func(testkit.Caller, string, any) testkit.Answer) {
	t.Helper()
	s = testkit.Start(t)
	key, other, multi := s.NewKey(t), s.NewKey(t), keyID(s.Call(t, testkit.Root, "CreateKey", obj{"MultiRegion": true}))
	s.Must(t, "ReplicateKey", obj{"KeyId": multi, "ReplicaRegion": "eu-west-1"})
	call = func(who testkit.Caller, op string, params any) testkit.Answer {
		t.Helper()
		if params, ok := params.([]string); ok {
			return s.Raw(t, who, "iam", op, form(params...))
		}
		text := must[[]byte](t)(json.Marshal(params))
		return s.Call(t, who, op, strings.NewReplacer("$KEY", key, "$OTHER", other, "$MULTI", multi).Replace(string(text)))
	}
	root := func(op string, params any) {
		t.Helper()
		if a := call(testkit.Root, op, params); a.Refusal != nil || a.Err != nil {
			t.Fatalf("%s: %v %v", op, a.Refusal, a.Err)
		}
	}
	open := []fsm.Tag{{Key: "open", Value: "yes"}}
	root("TagResource", obj{"KeyId": "$KEY", "Tags": []obj{{"TagKey": "open", "TagValue": "yes"}}})
	root("CreateAlias", obj{"AliasName": "alias/a", "TargetKeyId": "$KEY"})
	root("CreateAlias", obj{"AliasName": "alias/b", "TargetKeyId": "$OTHER"})
	nothing := s.NewManagedPolicy(t, testkit.Account, "nothing", denyAll)
	root("TagPolicy", []string{"PolicyArn", nothing, "Tags.member.1.Key", "open", "Tags.member.1.Value", "yes"})
	root("CreateInstanceProfile", []string{"InstanceProfileName", "box", "Tags.member.1.Key", "open", "Tags.member.1.Value", "yes"})
	root("CreateOpenIDConnectProvider", []string{"Url", "https://idp.example", "Tags.member.1.Key", "open", "Tags.member.1.Value", "yes"})
	s.Apply(t, fsm.CreateSAMLProvider{Provider: fsm.SAMLProvider{Account: testkit.Account, Name: "corp", Tags: []fsm.Tag{{Key: "open", Value: "yes"}}}})
	for _, kind := range []fsm.IdentityKind{fsm.KindUser, fsm.KindRole} {
		bob := s.NewIdentity(t, kind, testkit.Account, "bob")
		s.Change(t, bob.ID, func(i *fsm.Identity) { i.Boundary = nothing })
	}

	s.NewIdentity(t, fsm.KindGroup, testkit.Account, "nobodies", denyAll)
	staff := s.NewIdentity(t, fsm.KindGroup, testkit.Account, "staff")
	alice := s.NewIdentity(t, fsm.KindUser, testkit.Account, "alice")
	s.Change(t, alice.ID, func(i *fsm.Identity) { i.Groups, i.Tags = []string{staff.ID}, open })
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "alice")
	s.Change(t, role.ID, func(i *fsm.Identity) { i.Tags = open })

	switch holder {
	case "key":
		root("PutKeyPolicy", obj{"KeyId": "$KEY", "Policy": strings.Replace(rootOnly, `[`, `[{"Effect":"Allow","Principal":{"AWS":"`+ofAccount+`user/alice"},"Action":"kms:PutKeyPolicy","Resource":"*"},`, 1)})
	case "user":
		root("PutUserPolicy", []string{"UserName", "alice", "PolicyName", "own", "PolicyDocument", policy})
	case "group":
		root("PutGroupPolicy", []string{"GroupName", "staff", "PolicyName", "own", "PolicyDocument", policy})
	case "role":
		root("PutRolePolicy", []string{"RoleName", "alice", "PolicyName", "own", "PolicyDocument", policy})
		return s, s.Session(t, role), s.Session(t, role), call
	case "managed":
		own := s.NewManagedPolicy(t, testkit.Account, "own", policy)
		root("CreatePolicyVersion", []string{"PolicyArn", own, "PolicyDocument", denyAll})
		root("AttachUserPolicy", []string{"UserName", "alice", "PolicyArn", own})
	}
	return s, s.NewUserKey(t, alice), s.NewUserKey(t, alice), call
}

func form(params ...string) string {
	f := url.Values{}
	for i := 0; i < len(params); i += 2 {
		f.Set(params[i], params[i+1])
	}
	return f.Encode()
}

// A call that removed its caller's permission succeeds again when an SDK retries it, and no other
// call does. Once someone else has changed the caller's permissions, the retry is denied.
func TestRetriesOfSelfRevocations(t *testing.T) {
	t.Parallel()
	for _, row := range selfRevocations {
		t.Run(row.op, func(t *testing.T) {
			t.Parallel()
			s, who, second, call := setUpSelfRevocation(t, row.holder, row.policy)
			first := call(who.As("one"), row.op, row.params)
			wantCode(t, first, "")
			s.NewIdentity(t, fsm.KindUser, testkit.Account, "carol", allowAny) // an unrelated change
			s.NewAlias(t, "alias/c", s.NewKey(t))
			again := call(who.As("one"), row.op, row.params)
			wantCode(t, again, "")
			wantSame(t, string(again.Raw), string(first.Raw))
			if again.Refusal == nil {
				wantSame(t, s.Record(t, again)["additionalEventData"], any(obj{"repeatOf": first.RequestID}))
			}
			wantCode(t, call(who.As("another"), row.op, row.params), "AccessDeniedException")
			wantCode(t, call(who, row.op, row.params), "AccessDeniedException")
			wantCode(t, call(second.As("one"), row.op, row.params), "AccessDeniedException")

			kind := map[bool]string{false: "User", true: "Role"}[row.holder == "role"]
			wantCode(t, call(testkit.Root, "Put"+kind+"Policy", []string{kind + "Name", "alice", "PolicyName", "theirs", "PolicyDocument", denyAll}), "")
			wantCode(t, call(who.As("one"), row.op, row.params), "AccessDeniedException")
		})
	}
}

// A caller whose permission someone else removed is denied, even if the call itself also changed
// something relevant.
func TestRetriesAfterPermissionWasRevoked(t *testing.T) {
	t.Parallel()
	named := func(condition string) string { return allowIf(`{"ForAnyValue:StringEquals":` + condition + `}`) }
	deny := []string{"UserName", "alice", "PolicyName", "theirs", "PolicyDocument", denyAll}
	for _, row := range []struct {
		policy, op string
		params     any
		taking     string
		taken      any
		refusal    string
	}{
		{allowAny, "DisableKey", obj{"KeyId": "$KEY"}, "PutUserPolicy", deny, "AccessDeniedException"},
		{allowAny, "CreateKey", obj{}, "PutUserPolicy", deny, "AccessDeniedException"},
		{allowAny, "ScheduleKeyDeletion", obj{"KeyId": "$KEY"}, "PutUserPolicy", deny, "AccessDeniedException"},
		{allowAny, "DeleteAlias", obj{"AliasName": "alias/a"}, "PutUserPolicy", deny, "NotFoundException"},
		{allowAny, "DeleteRole", []string{"RoleName", "bob"}, "PutUserPolicy", deny, "AccessDeniedException"},
		{allowAny, "TagUser", []string{"UserName", "alice", "Tags.member.1.Key", "a", "Tags.member.1.Value", "b"}, "PutUserPolicy", deny, "AccessDeniedException"},
		{named(`{"kms:ResourceAliases":"alias/a"}`), "DisableKey", obj{"KeyId": "$KEY"}, "DeleteAlias", obj{"AliasName": "alias/a"}, "AccessDeniedException"},
		{named(`{"kms:ResourceAliases":"alias/a"}`), "ScheduleKeyDeletion", obj{"KeyId": "$KEY"}, "DeleteAlias", obj{"AliasName": "alias/a"}, "AccessDeniedException"},
		{named(`{"aws:ResourceTag/open":"yes"}`), "DisableKey", obj{"KeyId": "$KEY"}, "UntagResource", obj{"KeyId": "$KEY", "TagKeys": []string{"open"}}, "AccessDeniedException"},
		{named(`{"aws:ResourceTag/open":"yes"}`), "RotateKeyOnDemand", obj{"KeyId": "$KEY"}, "UntagResource", obj{"KeyId": "$KEY", "TagKeys": []string{"open"}}, "AccessDeniedException"},
	} {
		t.Run(row.op+" "+row.taking, func(t *testing.T) {
			t.Parallel()
			_, who, _, call := setUpSelfRevocation(t, "user", row.policy)
			wantCode(t, call(who.As("one"), row.op, row.params), "")
			wantCode(t, call(who.As("one"), row.op, row.params), "")
			wantCode(t, call(testkit.Root, row.taking, row.taken), "")
			wantCode(t, call(who.As("one"), row.op, row.params), row.refusal)
		})
	}
}

// A credential that revoked itself is accepted for retries of that call, and for nothing else.
func TestRetriesOfRevokedCredentials(t *testing.T) {
	t.Parallel()
	const unrecognized = "UnrecognizedClientException"
	s, who, other, call := setUpSelfRevocation(t, "user", allowAny)
	status := func(who testkit.Caller, status string) []string {
		return []string{"UserName", "alice", "AccessKeyId", who.AccessKey, "Status", status}
	}
	first := call(who.As("one"), "UpdateAccessKey", status(who, "Inactive"))
	wantCode(t, first, "")
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "carol") // an unrelated change
	again := call(who.As("one"), "UpdateAccessKey", status(who, "Inactive"))
	wantCode(t, again, "")
	wantSame(t, s.Record(t, again)["additionalEventData"], any(obj{"repeatOf": first.RequestID}))
	wantSame(t, s.Record(t, again)["userIdentity"], s.Record(t, first)["userIdentity"])

	wantCode(t, call(who.As("two"), "UpdateAccessKey", status(who, "Inactive")), unrecognized)
	wantCode(t, call(who, "UpdateAccessKey", status(who, "Inactive")), unrecognized)
	wantCode(t, call(who.As("one"), "UpdateAccessKey", status(who, "Active")), unrecognized)
	wantCode(t, call(who.As("one"), "UpdateAccessKey", status(other, "Inactive")), unrecognized)
	wantCode(t, call(who.As("one"), "DeleteUserPolicy", []string{"UserName", "alice", "PolicyName", "own"}), unrecognized)
	wantCode(t, call(who.As("one"), "DescribeKey", obj{"KeyId": "$KEY"}), unrecognized)
	wantCode(t, call(who.As("one"), "DisableKey", obj{"KeyId": "$KEY"}), unrecognized)

	// After a change by someone else, the retry is rejected too.
	wantCode(t, call(other, "UpdateAccessKey", status(who, "Active")), "")
	wantCode(t, call(other, "UpdateAccessKey", status(who, "Inactive")), "")
	wantCode(t, call(who.As("one"), "UpdateAccessKey", status(who, "Inactive")), unrecognized)
	s.Advance(15*time.Minute + time.Millisecond)
	s.Apply(t, fsm.PruneAudit{})
	late := call(who.As("one"), "UpdateAccessKey", status(who, "Inactive"))
	wantCode(t, late, unrecognized)
	wantSame(t, s.Record(t, late)["userIdentity"], s.Record(t, first)["userIdentity"])
}

// A node that has authenticated the credential resends the call that revoked it.
func TestRepeatedForwardsOfRevokedCredentials(t *testing.T) {
	t.Parallel()
	for op, more := range map[string][]string{"UpdateAccessKey": {"Status", "Inactive"}, "DeleteAccessKey": nil} {
		for _, caller := range []string{"user", "root"} {
			s, who, _, call := setUpSelfRevocation(t, "user", allowAny)
			params := append([]string{"UserName", "alice", "AccessKeyId", who.AccessKey}, more...)
			if caller == "root" {
				who = testkit.Root
				params = append([]string{"AccessKeyId", who.AccessKey}, more...)
			}
			applied := 0
			s.Lost = func(fsm.Command) error {
				applied++
				return awstypes.ErrOutcomeUnknown
			}
			a := call(who, op, params)
			wantCode(t, a, "")
			if applied != 1 || s.Known(t, who) {
				t.Errorf("%s by %s: applied %d times, the credential is known: %t", op, caller, applied, s.Known(t, who))
			}
			if rec := s.Record(t, a); rec["errorCode"] != nil || rec["userIdentity"].(obj)["accessKeyId"] != who.AccessKey {
				t.Errorf("%s by %s: recorded %v", op, caller, rec)
			}
		}
	}
}

// A session becomes invalid when its source account is closed, even if it closed that account
// itself.
func TestRetryOfASessionThatClosedItsAccount(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "operator", allowAny)
	token := service.Token{Type: awstypes.PrincipalAssumedRole, Account: role.Account, Subject: role.ID, Name: "x", From: []string{testkit.OtherAccount},
		Issued: s.Now().UnixMilli(), Expires: s.Now().Add(time.Hour).UnixMilli()}
	token.AccessKeyID, token.Secret = service.NewAccessKey("ASIA")
	who := testkit.Caller{AccessKey: token.AccessKeyID, Region: testkit.Region, Token: must[awstypes.SessionToken](t)(token.Seal(s.Keyring))}
	const body = `{"accountId":"` + testkit.OtherAccount + `"}`
	for range 2 {
		wantCode(t, s.Admin(t, who.As("one"), "CloseAccount", body), "")
	}
	wantCode(t, s.Admin(t, who.As("two"), "CloseAccount", body), "UnrecognizedClientException")
}
