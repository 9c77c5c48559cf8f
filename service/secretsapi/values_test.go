package secretsapi_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestCreateAndRead(t *testing.T) {
	t.Parallel()
	k := start(t)
	created := k.must("CreateSecret", obj{"Name": "app/db", "SecretString": "pässword", "ClientRequestToken": v(1), "Description": "main"})
	arn := created["ARN"].(string)
	if !regexp.MustCompile(`^` + arnPrefix + `app/db-[A-Za-z0-9]{6}$`).MatchString(arn) {
		t.Errorf("the ARN is %s", arn)
	}
	k.same(created, obj{"ARN": arn, "Name": "app/db", "VersionId": v(1)})
	k.same(k.describe("app/db"), obj{
		"ARN": arn, "Name": "app/db", "Description": "main", "CreatedDate": k.seconds(), "LastChangedDate": k.seconds(),
		"VersionIdsToStages": obj{v(1): []string{"AWSCURRENT"}},
	})
	for _, name := range []string{"app/db", arn, arnPrefix + "app/db"} {
		k.same(k.must("GetSecretValue", id(name)), obj{
			"ARN": arn, "Name": "app/db", "VersionId": v(1), "SecretString": "pässword",
			"VersionStages": []string{"AWSCURRENT"}, "CreatedDate": k.seconds(),
		})
	}
	for _, name := range []string{
		"app", "App/db", "app/db/", arn[len(arnPrefix):], arn[:len(arn)-1], arnPrefix + "app/db-______",
		strings.Replace(arn, "us-east-1", west, 1), strings.Repeat("a", 2048),
	} {
		k.want(noSecret, root, "GetSecretValue", id(name))
	}
	k.want(noSecret, root.In(west), "GetSecretValue", id("app/db"))
	k.want(noSecret, other, "GetSecretValue", id("app/db"))
}

func TestNameThatLooksLikeASuffix(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("app")
	arn := k.create("app-secret")
	k.same(k.describe(arnPrefix + "app-secret")["ARN"], arn)
}

func TestBinaryAndLargestValues(t *testing.T) {
	t.Parallel()
	k := start(t)
	binary, text := []byte(strings.Repeat("\x00\xff", 32768)), strings.Repeat("é", 32768)
	k.must("CreateSecret", obj{"Name": "s", "SecretBinary": binary})
	got := k.must("GetSecretValue", id("s"))
	k.same([]any{got["SecretBinary"], got["SecretString"]}, []any{binary, nil})
	k.must("UpdateSecret", id("s", obj{"SecretString": text}))
	k.reads(root, id("s"), text)
	k.want(invalid, root, "PutSecretValue", id("s", obj{"SecretString": text + "a"}))
}

func TestSecretWithoutValue(t *testing.T) {
	t.Parallel()
	k := start(t)
	request := obj{"Name": "s", "ClientRequestToken": v(9)}
	created := k.must("CreateSecret", request)
	k.same(created, obj{"ARN": created["ARN"], "Name": "s"})
	k.same(k.must("CreateSecret", request), created)
	k.same(k.describe("s")["VersionIdsToStages"], nil)
	k.want(outcome{noStagedValue.code, noStagedValue.message + "AWSCURRENT"}, root, "GetSecretValue", id("s"))
	k.same(k.put("s", 1, "blue")["VersionStages"], []string{"AWSCURRENT", "blue"})
}

func TestStagesOfNewVersions(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s")
	k.same(k.put("s", 2, "AWSCURRENT", "blue"), obj{"ARN": arn, "Name": "s", "VersionId": v(2), "VersionStages": []string{"AWSCURRENT", "blue"}})
	k.put("s", 3, "AWSPENDING")
	k.hasStages("s", map[int]string{1: "AWSPREVIOUS", 2: "AWSCURRENT blue", 3: "AWSPENDING"})
	k.put("s", 4)
	k.hasStages("s", map[int]string{2: "AWSPREVIOUS blue", 4: "AWSCURRENT"})
	k.same(k.must("UpdateSecret", id("s", obj{"SecretString": "value 5", "ClientRequestToken": v(5)}))["VersionId"], v(5))
	k.hasStages("s", map[int]string{2: "blue", 4: "AWSPREVIOUS", 5: "AWSCURRENT"})

	k.reads(root, id("s", obj{"VersionStage": "AWSPREVIOUS"}), "value 4")
	k.reads(root, id("s", obj{"VersionId": v(1)}), "value 1")
	k.reads(root, id("s", obj{"VersionId": v(2), "VersionStage": "blue"}), "value 2")
	k.want(badRequest, root, "GetSecretValue", id("s", obj{"VersionId": v(1), "VersionStage": "blue"}))
	k.want(noSuchVersion, root, "GetSecretValue", id("s", obj{"VersionId": v(9)}))
	k.want(noStagedValue, root, "GetSecretValue", id("s", obj{"VersionStage": "green"}))
}

func TestTokens(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s")
	k.put("s", 2)
	before := k.describe("s")
	k.Advance(time.Second)
	k.same(k.create("s"), arn)
	k.same(k.put("s", 1)["VersionStages"], []string{"AWSPREVIOUS"})
	k.same(k.describe("s"), before)
	k.same(k.must("UpdateSecret", id("s", obj{"SecretString": "value 1", "ClientRequestToken": v(1)}))["VersionId"], v(1))
	k.put("s", 1, "blue")
	k.hasStages("s", map[int]string{1: "AWSPREVIOUS blue", 2: "AWSCURRENT"})

	for _, different := range []obj{{"SecretString": "other"}, {"SecretBinary": []byte("value 1")}} {
		different["ClientRequestToken"] = v(1)
		k.want(tokenInUse, root, "PutSecretValue", id("s", different))
		k.want(tokenInUse, root, "UpdateSecret", id("s", different))
		k.want(tokenInUse, root, "CreateSecret", merged(obj{"Name": "s"}, []obj{different}))
	}
	taken := outcome{"ResourceExistsException", "The operation failed because the secret s already exists."}
	k.want(taken, root, "CreateSecret", obj{"Name": "s", "SecretString": "value 1", "ClientRequestToken": v(3)})
	k.want(taken, root, "CreateSecret", obj{"Name": "s"})
}

func TestUpdateSecretVersionStage(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	k.put("s", 2, "AWSPENDING")
	move := func(want outcome, stage string, from, to int) {
		t.Helper()
		body := id("s", obj{"VersionStage": stage})
		for member, n := range map[string]int{"RemoveFromVersionId": from, "MoveToVersionId": to} {
			if n != 0 {
				body[member] = v(n)
			}
		}
		k.want(want, root, "UpdateSecretVersionStage", body)
	}
	move(outcome{badParameter.code, "The parameter RemoveFromVersionId can't be empty. Staging label AWSCURRENT is currently " +
		"attached to version " + v(1) + ", so you must explicitly reference that version in RemoveFromVersionId."}, "AWSCURRENT", 0, 2)
	move(badParameter, "AWSCURRENT", 2, 2)
	move(badParameter, "AWSCURRENT", 1, 0)
	move(badParameter, "blue", 1, 2)
	move(badParameter, "blue", 0, 0)
	move(noSuchVersion, "AWSCURRENT", 1, 9)
	move(success, "AWSCURRENT", 1, 2)
	k.hasStages("s", map[int]string{1: "AWSPREVIOUS", 2: "AWSCURRENT AWSPENDING"})
	move(success, "AWSCURRENT", 0, 2)
	move(success, "AWSPENDING", 2, 0)
	move(success, "AWSPREVIOUS", 1, 0)
	k.hasStages("s", map[int]string{2: "AWSCURRENT"})
	for i := range 19 {
		move(success, fmt.Sprint("label", i), 0, 1)
	}
	move(limitExceeded, "twenty-first", 0, 1)
}

func TestListSecretVersionIds(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	k.put("s", 3)
	k.put("s", 2)
	k.same(k.must("ListSecretVersionIds", id("s"))["Versions"], []obj{
		{"VersionId": v(3), "VersionStages": []string{"AWSPREVIOUS"}, "CreatedDate": k.seconds(), "KmsKeyIds": []string{"DefaultEncryptionKey"}, "KmsdAuthor": "root user"},
		{"VersionId": v(2), "VersionStages": []string{"AWSCURRENT"}, "CreatedDate": k.seconds(), "KmsKeyIds": []string{"DefaultEncryptionKey"}, "KmsdAuthor": "root user"},
	})
	all := id("s", obj{"IncludeDeprecated": true, "MaxResults": 2})
	first := k.must("ListSecretVersionIds", all)
	all["NextToken"] = first["NextToken"]
	second := k.must("ListSecretVersionIds", all)
	k.same([]any{column(first["Versions"], "VersionId"), column(second["Versions"], "VersionId"), second["NextToken"]},
		[]any{[]string{v(1), v(3)}, []string{v(2)}, nil})
	k.want(badToken, root, "ListSecretVersionIds", id("s", obj{"NextToken": first["NextToken"]}))
}

// AWS's rotation functions expect the pending version to be listed before it has a value.
func TestPendingVersionWithoutValue(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	stored, _ := k.Machine.View().Secret(testkit.Account, testkit.Region, "s")
	s := *stored
	s.MoveStage(fsm.StagePending, v(2))
	s.Rotation = &fsm.SecretRotation{Enabled: true, FunctionARN: "function", AfterDays: 30, Last: 1000, Next: 2000}
	k.Apply(t, fsm.SetSecret{Secret: s})

	k.hasStages("s", map[int]string{1: "AWSCURRENT", 2: "AWSPENDING"})
	k.same(column(k.must("ListSecretVersionIds", id("s"))["Versions"], "VersionId"), []string{v(1), v(2)})
	k.want(noSuchVersion, root, "GetSecretValue", id("s", obj{"VersionId": v(2), "VersionStage": "AWSPENDING"}))
	d := k.describe("s")
	k.same([]any{d["RotationEnabled"], d["RotationLambdaARN"], d["RotationRules"], d["LastRotatedDate"], d["NextRotationDate"]},
		[]any{true, "function", obj{"AutomaticallyAfterDays": 30}, 1, 2})
	k.put("s", 2, "AWSPENDING")
	k.reads(root, id("s", obj{"VersionStage": "AWSPENDING"}), "value 2")
}

func TestMalformedRequestsChangeNothing(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s")
	var many []string
	for i := range 51 {
		many = append(many, fmt.Sprint("key", i), "")
	}
	named := func(more obj) obj { return merged(obj{"Name": "new"}, []obj{more}) }
	both := obj{"SecretString": "a", "SecretBinary": []byte("a")}
	malformed := outcome{"MalformedPolicyDocumentException", "This resource policy contains "}
	before := k.Prune(t)
	for _, tt := range []struct {
		want outcome
		op   string
		body obj
	}{
		{invalid, "CreateSecret", obj{}},
		{invalid, "CreateSecret", obj{"Name": "a b"}},
		{invalid, "CreateSecret", obj{"Name": arn}},
		{invalid, "CreateSecret", obj{"Name": strings.Repeat("a", 513)}},
		{invalid, "CreateSecret", named(obj{"ClientRequestToken": "short"})},
		{invalid, "CreateSecret", named(obj{"SecretString": ""})},
		{badParameter, "CreateSecret", named(both)},
		{badParameter, "CreateSecret", named(obj{"Type": "Partner"})},
		{badParameter, "CreateSecret", named(tags(many...))},
		{badParameter, "CreateSecret", named(obj{"AddReplicaRegions": []obj{{}}})},
		{badParameter, "CreateSecret", named(replicas("us-east-1"))},
		{badParameter, "CreateSecret", named(obj{"AddReplicaRegions": []obj{{"Region": west}, {"Region": west, "KmsKeyId": "alias/other"}}})},
		{badKey, "CreateSecret", named(obj{"KmsKeyId": "alias/absent"})},
		{invalid, "DescribeSecret", id("a:b")},
		{invalid, "DescribeSecret", id("arn:aws:kms:us-east-1:111122223333:secret:s")},
		{badRequest, "PutSecretValue", id("s")},
		{badParameter, "PutSecretValue", id("s", both)},
		{invalid, "PutSecretValue", id("s", obj{"SecretString": "a", "VersionStages": []string{}})},
		{badParameter, "UpdateSecret", id("s", both)},
		{badKey, "UpdateSecret", id("s", obj{"Description": "new", "KmsKeyId": "no key"})},
		{badParameter, "DeleteSecret", id("s", obj{"RecoveryWindowInDays": 6})},
		{badParameter, "DeleteSecret", id("s", obj{"RecoveryWindowInDays": 31})},
		{badParameter, "DeleteSecret", id("s", obj{"RecoveryWindowInDays": 7, "ForceDeleteWithoutRecovery": true})},
		{badParameter, "TagResource", id("s", tags("aws:owner", "x"))},
		{badParameter, "TagResource", id("s", tags("a", "<b>"))},
		{badParameter, "TagResource", id("s", tags("a", "1", "a", "2"))},
		{badParameter, "TagResource", id("s", obj{"Tags": []obj{{"Value": "x"}}})},
		{malformed, "PutResourcePolicy", id("s", obj{"ResourcePolicy": "{"})},
		{malformed, "PutResourcePolicy", id("s", obj{"ResourcePolicy": policy(allow("secretsmanager:*"))})},
		{malformed, "ValidateResourcePolicy", obj{"ResourcePolicy": "[]"}},
		{badParameter, "RemoveRegionsFromReplication", id("s", obj{"RemoveReplicaRegions": []string{west}})},
		{badParameter, "StopReplicationToReplica", id("s")},
		{badParameter, "ListSecrets", obj{"Filters": []obj{{"Key": "name"}}}},
		{badToken, "ListSecrets", obj{"NextToken": "made up"}},
		{badParameter, "BatchGetSecretValue", obj{}},
		{badParameter, "BatchGetSecretValue", merged(filter("name", "s"), []obj{{"SecretIdList": []string{"s"}}})},
		{badParameter, "BatchGetSecretValue", obj{"SecretIdList": []string{"s"}, "MaxResults": 1}},
	} {
		k.want(tt.want, root, tt.op, tt.body)
	}
	if k.Prune(t) != before {
		t.Error("the state has changed")
	}
}

func replicas(regions ...string) obj {
	var list []obj
	for _, region := range regions {
		list = append(list, obj{"Region": region})
	}
	return obj{"AddReplicaRegions": list}
}

func filter(key string, values ...string) obj {
	return obj{"Filters": []obj{{"Key": key, "Values": values}}}
}

func TestRefusedUntilAllNodesHaveUpgraded(t *testing.T) {
	t.Parallel()
	k := &kit{testkit.StartInVersion(t, 6), t}
	k.want(outcome{"ServiceUnavailableException", "The cluster is being upgraded."}, root, "CreateSecret", obj{"Name": "s"})
}
