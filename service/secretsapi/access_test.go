package secretsapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func (k *kit) setPolicy(name string, statements ...obj) {
	k.t.Helper()
	k.must("PutResourcePolicy", id(name, obj{"ResourcePolicy": policy(statements...)}))
}

func TestAuthorizationByARN(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("app/db")
	k.create("app/dbx")
	exact := k.user("exact", allow("secretsmanager:*", obj{"Resource": arn}))
	named := k.user("named", allow("secretsmanager:*", obj{"Resource": arnPrefix + "app/db-??????"}))
	bare := k.user("bare", allow("secretsmanager:*", obj{"Resource": arnPrefix + "app/db"}))
	k.reads(exact, id("app/db"), "value 1")
	k.reads(named, id("app/db"), "value 1")
	k.want(denied, bare, "GetSecretValue", id(arnPrefix+"app/db"))
	there := k.want(denied, named, "GetSecretValue", id("app/dbx")).Refusal.Message
	absent := k.want(denied, named, "GetSecretValue", id("app/dby")).Refusal.Message
	k.same(strings.Replace(there, "dbx", "dby", 1), absent)

	k.must("DeleteSecret", id(arn, obj{"ForceDeleteWithoutRecovery": true}))
	k.want(noSecret, named, "GetSecretValue", id("app/db"))
	k.want(noSecret, exact, "DescribeSecret", id(arn))
	k.want(denied, exact, "CreateSecret", obj{"Name": "app/db"})
	k.want(success, named, "CreateSecret", obj{"Name": "app/db"})
	k.want(denied, exact, "DescribeSecret", id("app/db"))
}

func TestEveryOperationNeedsItsActions(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	body := id("s", tags("a", "b"), replicas(west), filter("name", "s"), obj{
		"CrossAccountReplicaARN": arnPrefix + "copy",
		"Name":                   "new", "SecretString": "x", "TagKeys": []string{"a"}, "RemoveReplicaRegions": []string{west},
		"VersionStage": "blue", "MoveToVersionId": v(1), "ResourcePolicy": policy(allow("secretsmanager:*", to("*"))),
	})
	needs := strings.FieldsSeq(`BatchGetSecretValue BatchGetSecretValue:ListSecrets CreateSecret CreateSecret:TagResource
		CreateSecret:ReplicateSecretToRegions DeleteResourcePolicy DeleteSecret DescribeSecret GetRandomPassword GetResourcePolicy
		GetSecretValue ListSecretVersionIds ListSecrets PutResourcePolicy PutSecretValue RemoveRegionsFromReplication
		ReplicateSecretToRegions RestoreSecret StopReplicationToReplica TagResource UntagResource UpdateSecret
		UpdateSecretVersionStage ValidateResourcePolicy ValidateResourcePolicy:PutResourcePolicy
		ListResourcePolicies AssociateCrossAccountReplica DisassociateCrossAccountReplica`)
	for need := range needs {
		op, _, _ := strings.Cut(need, ":")
		action := "secretsmanager:" + need[strings.Index(need, ":")+1:]
		a := k.want(denied, k.user(strings.ReplaceAll(need, ":", "-"), allow("*"), deny(action)), op, body)
		if a.Refusal == nil || !strings.Contains(a.Refusal.Message, action+" ") || k.Record(t, a)["eventName"] != op {
			t.Errorf("%s: got %v, want a recorded denial of %s", op, a.Refusal, action)
		}
	}
}

func TestConditionKeys(t *testing.T) {
	t.Parallel()
	k := start(t)
	key := k.NewKey(t)
	k.NewAlias(t, "alias/app", key)
	arn := k.create("s", tags("team", "red"), replicas(west))
	k.create("plain")
	open := obj{"ResourcePolicy": policy(allow("secretsmanager:DescribeSecret", to(testkit.Account)))}
	name := func(n string, more ...obj) obj { return merged(obj{"Name": n}, more) }
	alias := obj{"KmsKeyId": "alias/app"}
	for i, tt := range []struct {
		key, value, op string
		with, without  obj
	}{
		{"secretsmanager:SecretId", arn, "DescribeSecret", id("s"), id("plain")},
		{"secretsmanager:ResourceTag/team", "red", "DescribeSecret", id("s"), id("plain")},
		{"aws:ResourceTag/team", "red", "DescribeSecret", id("s"), id("plain")},
		{"secretsmanager:SecretPrimaryRegion", "us-east-1", "DescribeSecret", id("s"), id("plain")},
		{"secretsmanager:VersionStage", "AWSCURRENT", "GetSecretValue", id("s", obj{"VersionStage": "AWSCURRENT"}), id("s")},
		{"secretsmanager:VersionId", v(1), "GetSecretValue", id("s", obj{"VersionId": v(1)}), id("s")},
		{"secretsmanager:Name", "a", "CreateSecret", name("a"), name("b")},
		{"secretsmanager:Description", "d", "CreateSecret", name("c", obj{"Description": "d"}), name("d")},
		{"secretsmanager:KmsKeyId", "alias/app", "CreateSecret", name("e", alias), name("f", obj{"KmsKeyId": key})},
		{"secretsmanager:KmsKeyArn", testkit.ARN(key), "CreateSecret", name("g", alias), name("h")},
		{"secretsmanager:KmsKeyArn", testkit.ARN(key), "UpdateSecret", id("plain", alias), id("plain")},
		{"aws:RequestTag/team", "red", "CreateSecret", name("i", tags("team", "red")), name("j", tags("team", "blue"))},
		{"aws:TagKeys", "x", "UntagResource", id("s", obj{"TagKeys": []string{"x"}}), id("s", obj{"TagKeys": []string{"y"}})},
		{"secretsmanager:BlockPublicPolicy", "true", "PutResourcePolicy", id("c", open, obj{"BlockPublicPolicy": true}), id("c", open)},
		{"secretsmanager:AddReplicaRegions", west, "ReplicateSecretToRegions", id("a", replicas(west)), id("a", replicas("us-west-2"))},
		{"secretsmanager:ForceOverwriteReplicaSecret", "true", "ReplicateSecretToRegions",
			id("a", replicas(west), obj{"ForceOverwriteReplicaSecret": true}), id("a", replicas(west))},
		{"secretsmanager:RecoveryWindowInDays", "9", "DeleteSecret", id("e", obj{"RecoveryWindowInDays": 9}), id("e")},
		{"secretsmanager:ForceDeleteWithoutRecovery", "true", "DeleteSecret", id("g", obj{"ForceDeleteWithoutRecovery": true}), id("g")},
	} {
		operator := "StringEquals"
		if tt.key == "aws:TagKeys" || tt.key == "secretsmanager:AddReplicaRegions" {
			operator = "ForAnyValue:StringEquals"
		}
		who := k.user(v(i), allow("kms:*"), allow("secretsmanager:*", when(operator, tt.key, tt.value)))
		k.want(denied, who, tt.op, tt.without)
		k.want(success, who, tt.op, tt.with)
	}
}

func TestTags(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	k.same(k.must("TagResource", id("s", tags("team", "red", "env", ""))), nil)
	k.must("TagResource", id("s", tags("team", "blue")))
	k.same(k.describe("s")["Tags"], tags("team", "blue", "env", "")["Tags"])

	blue := k.user("blue", allow("secretsmanager:*", when("StringEquals", "aws:ResourceTag/team", "blue")))
	lockedOut := outcome{denied.code, "You can't change these tags"}
	k.want(success, blue, "UntagResource", id("s", obj{"TagKeys": []string{"env", "absent"}}))
	k.want(lockedOut, blue, "TagResource", id("s", tags("team", "red")))
	k.want(lockedOut, blue, "UntagResource", id("s", obj{"TagKeys": []string{"team"}}))
	k.must("UntagResource", id("s", obj{"TagKeys": []string{"team"}}))
	k.same(k.describe("s")["Tags"], []obj{})

	for i := range 50 {
		k.must("TagResource", id("s", tags(v(i), "")))
	}
	k.want(badParameter, root, "TagResource", id("s", tags("more", "")))
}

func TestResourcePolicy(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s")
	reader := k.user("reader", allow("kms:ListKeys"))
	k.same(k.must("GetResourcePolicy", id("s")), obj{"ARN": arn, "Name": "s", "PolicyName": "default"})
	text := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::111122223333:user/reader"},
		"Action":["secretsmanager:Get*","secretsmanager:List*"],"Resource":"*"}]}`
	k.same(k.must("PutResourcePolicy", id("s", obj{"ResourcePolicy": text})), obj{"ARN": arn, "Name": "s", "PolicyName": "default"})
	k.same(k.must("GetResourcePolicy", id("s"))["ResourcePolicy"], `{
  "Version" : "2012-10-17",
  "Statement" : [ {
    "Effect" : "Allow",
    "Principal" : {
      "AWS" : "arn:aws:iam::111122223333:user/reader"
    },
    "Action" : [ "secretsmanager:Get*", "secretsmanager:List*" ],
    "Resource" : "*"
  } ]
}`)
	k.reads(reader, id("s"), "value 1")
	k.must("DeleteResourcePolicy", id("s"))
	k.want(denied, reader, "GetSecretValue", id("s"))
	k.want(outcome{"MalformedPolicyDocumentException", "This resource policy contains an unsupported principal."},
		root, "PutResourcePolicy", id("s", obj{"ResourcePolicy": strings.Replace(text, "reader", "nobody", 1)}))
}

func TestPublicPolicies(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	everyone := func(more ...obj) obj { return allow("secretsmanager:GetSecretValue", append(more, to("*"))...) }
	for _, tt := range []struct {
		public    bool
		statement obj
	}{
		{true, everyone()},
		{true, allow("secretsmanager:GetSecretValue", obj{"Principal": "*"})},
		{true, everyone(when("Bool", "aws:SecureTransport", "true"))},
		{true, everyone(when("StringNotEquals", "aws:PrincipalAccount", testkit.Account))},
		{true, everyone(when("StringEqualsIfExists", "aws:SourceVpc", "vpc-1"))},
		{true, everyone(when("ForAllValues:StringEquals", "aws:PrincipalOrgPaths", "o-1/r-1/"))},
		{true, everyone(when("StringLike", "aws:PrincipalAccount", []string{testkit.Account, "4*"}))},
		{true, everyone(when("StringEquals", "aws:PrincipalAccount", "${aws:PrincipalAccount}"))},
		{true, everyone(when("ArnLike", "aws:PrincipalArn", "arn:aws:iam::*:role/app"))},
		{true, everyone(when("IpAddress", "aws:SourceIp", "0.0.0.0/1"))},
		{false, everyone(when("StringEquals", "aws:PrincipalAccount", testkit.Account))},
		{false, everyone(when("ArnLike", "aws:PrincipalArn", "arn:aws:iam::111122223333:role/*"))},
		{false, everyone(when("IpAddress", "aws:SourceIp", "192.0.2.0/24"))},
		{false, allow("secretsmanager:GetSecretValue", to(testkit.OtherAccount))},
		{false, deny("secretsmanager:DeleteSecret", to("*"))},
	} {
		body, want, checks := obj{"ResourcePolicy": policy(tt.statement)}, success, []string{}
		if tt.public {
			want = outcome{"PublicPolicyException", "You can not attach a resource policy that grants Public access to your secret."}
			checks = []string{"BlockPublicPolicyCheck"}
		}
		got := k.must("ValidateResourcePolicy", body)
		k.same([]any{got["PolicyValidationPassed"], column(got["ValidationErrors"], "CheckName")}, []any{!tt.public, checks})
		k.want(want, root, "PutResourcePolicy", id("s", body, obj{"BlockPublicPolicy": true}))
		k.must("PutResourcePolicy", id("s", body))
	}
	locking := obj{"ResourcePolicy": policy(deny("secretsmanager:*", to("*")))}
	k.same(k.must("ValidateResourcePolicy", id("s", locking))["PolicyValidationPassed"], false)
	k.want(noSecret, root, "ValidateResourcePolicy", id("absent", locking))
}

func TestOtherAccounts(t *testing.T) {
	t.Parallel()
	k := start(t)
	key := k.NewKey(t)
	arn, underDefault := k.create("s", obj{"KmsKeyId": key}), k.create("default")
	unshared := k.want(denied, other, "GetSecretValue", id(arnPrefix+"s")).Refusal.Message
	k.same(k.want(denied, other, "GetSecretValue", id(arnPrefix+"x")).Refusal.Message, strings.Replace(unshared, "secret:s", "secret:x", 1))
	k.want(denied, other, "DeleteSecret", id(arnPrefix+"x", obj{"ForceDeleteWithoutRecovery": true}))

	k.setPolicy("s", allow("secretsmanager:*", to(testkit.OtherAccount)))
	k.setPolicy("default", allow("secretsmanager:*", to(testkit.OtherAccount)))
	k.want(needsOwnKMSKey, other, "GetSecretValue", id(underDefault))
	k.want(needsOwnKMSKey, other, "PutSecretValue", version(underDefault, 2))
	k.want(kmsDenied, other, "GetSecretValue", id(arn))
	k.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy(allow("kms:*", to(testkit.Account)), allow("kms:*", to(testkit.OtherAccount)))})
	k.want(success, other, "PutSecretValue", version(arn, 2))
	read := k.want(success, other, "GetSecretValue", id(arn))
	k.same(read.Body["SecretString"], "value 2")
	k.same(column(toAny(k.RecordsOf(t, read.RequestID)), "recipientAccountId"), []string{testkit.OtherAccount, testkit.Account})
	unprivileged, _ := k.NewUser(t, testkit.OtherAccount, "unprivileged", policy(allow("kms:*")))
	k.want(denied, unprivileged, "GetSecretValue", id(arn))
	k.same(k.want(success, other, "ListSecrets", obj{}).Body["SecretList"], []obj{})
}

func TestSecretsOfAClosedAccount(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.want(success, other, "CreateSecret", obj{"Name": "s"}).Body["ARN"].(string)
	k.want(success, other, "PutResourcePolicy", id("s", obj{"ResourcePolicy": policy(allow("secretsmanager:*", to("*")))}))
	k.describe(arn)
	k.Apply(t, fsm.CloseAccount{ID: testkit.OtherAccount})
	k.want(denied, root, "DescribeSecret", id(arn))
	k.want(denied, root, "DeleteSecret", id(arn, obj{"ForceDeleteWithoutRecovery": true}))
}

func toAny(records []obj) (list []any) {
	for _, rec := range records {
		list = append(list, rec)
	}
	return list
}

func TestAuditRecords(t *testing.T) {
	t.Parallel()
	k := start(t)
	key := k.NewKey(t)
	created := k.want(success, root, "CreateSecret", merged(tags("a", "b"), []obj{{
		"Name": "s", "SecretString": "value 1", "ClientRequestToken": v(1), "Description": "d", "KmsKeyId": key,
	}}))
	arn := created.Body["ARN"].(string)
	check := func(a testkit.Answer, readOnly bool, request, response any) {
		t.Helper()
		rec := k.Record(t, a)
		k.same([]any{rec["eventSource"], rec["readOnly"], rec["requestParameters"], rec["responseElements"], rec["resources"]}, []any{
			"secretsmanager.amazonaws.com", readOnly, request, response,
			[]obj{{"accountId": testkit.Account, "type": "AWS::SecretsManager::Secret", "ARN": arn}},
		})
	}
	tagged, byName := []obj{{"key": "a", "value": "b"}}, obj{"secretId": "s"}
	check(created, false, obj{"name": "s", "clientRequestToken": v(1), "description": "d", "kmsKeyId": key, "tags": tagged}, obj{"arn": arn})
	check(k.call(root, "PutSecretValue", version("s", 2, "blue")), false,
		obj{"secretId": "s", "clientRequestToken": v(2), "versionStages": []string{"blue"}}, obj{"arn": arn})
	check(k.call(root, "GetSecretValue", id("s", obj{"VersionStage": "blue"})), true, obj{"secretId": "s", "versionStage": "blue"}, nil)
	check(k.call(root, "DescribeSecret", id("s")), true, byName, nil)
	check(k.call(root, "TagResource", id("s", tags("a", "b"))), false, obj{"secretId": "s", "tags": tagged}, nil)
	check(k.call(root, "UpdateSecretVersionStage", id("s", obj{"VersionStage": "blue", "RemoveFromVersionId": v(2)})), false,
		obj{"secretId": "s", "versionStage": "blue", "removeFromVersionId": v(2)}, obj{"arn": arn})
	check(k.call(root, "RestoreSecret", id("s")), false, byName, obj{"arn": arn})
}

func TestNewSecretHasTheRequestsTags(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("theirs", tags("team", "b"))
	for i, key := range []string{"aws:ResourceTag/team", "secretsmanager:ResourceTag/team"} {
		team := when("StringEquals", key, "a")
		member, barred := k.user(v(i), allow("secretsmanager:*", team)), k.user("not"+v(i), allow("*"), deny("*", team))
		body := merged(obj{"Name": v(i), "SecretString": "value 1", "ClientRequestToken": v(1)}, []obj{tags("team", "a"), replicas(west)})
		k.want(denied, barred, "CreateSecret", body)
		k.want(success, member, "CreateSecret", body)
		body["Name"] = "theirs"
		k.want(outcome{code: "ResourceExistsException"}, member, "CreateSecret", body)
		k.want(denied, member, "PutSecretValue", id("theirs", obj{"SecretString": "a", "VersionStages": []string{}}))
	}
}

func TestPolicyNames(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	text := obj{"ResourcePolicy": policy(deny("secretsmanager:*", to("*")))}
	k.same(column(k.must("ValidateResourcePolicy", id("s", text))["ValidationErrors"], "CheckName"), []string{"LockOutCheck"})
	another := id("s", text, obj{"PolicyName": "other"})
	k.want(badParameter, root, "PutResourcePolicy", another)
	k.same(k.must("ListResourcePolicies", id("s")), obj{"ResourcePolicies": []obj{}})
	k.must("PutResourcePolicy", id("s", text, obj{"PolicyName": "default"}))
	k.want(badParameter, root, "DeleteResourcePolicy", another)
	k.want(outcome{code: noSecret.code}, root, "GetResourcePolicy", another)
	k.same(k.must("ListResourcePolicies", id("s")), obj{"ResourcePolicies": []obj{{"PolicyName": "default"}}})
	k.want(badToken, root, "ListResourcePolicies", id("s", obj{"NextToken": "x"}))
}

// Otherwise a caller could evade a Deny on aws:RequestedRegion.
func TestARNFindsNoSecretOfAnotherRegion(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("db")
	for op, body := range map[string]obj{"GetSecretValue": id(arn), "PutSecretValue": id(arn, obj{"SecretString": "new", "ClientRequestToken": v(2)})} {
		k.want(noSecret, inWest, op, body)
		k.want(success, root, op, body)
	}
}
