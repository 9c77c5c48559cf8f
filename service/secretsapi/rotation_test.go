package secretsapi_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	functionPrefix = "arn:aws:lambda:us-east-1:111122223333:function:"
	builtIn        = functionPrefix + "kmsd-random-password"
	dbFunction     = functionPrefix + "db"
	signingKey     = "EXAMPLE-signing-key-0123456789abcdef"
)

var (
	incomplete   = outcome{"InvalidRequestException", "A previous rotation isn't complete."}
	cannotInvoke = outcome{"AccessDeniedException", "Secrets Manager cannot invoke the specified Lambda function."}
	monthly      = obj{"RotationRules": obj{"AutomaticallyAfterDays": 30}}
	later        = obj{"RotateImmediately": false}
)

// rotation returns the parameters that rotate a secret to the version n.
func rotation(name, function string, n int, more ...obj) obj {
	return merged(obj{"SecretId": name, "RotationLambdaARN": function, "ClientRequestToken": v(n)}, more)
}

func functionSetting(roots string, accounts ...string) obj {
	f := obj{"arn": dbFunction, "url": "https://127.0.0.1:8443/db", "accounts": accounts, "key": signingKey, "roots": roots}
	return obj{"rotationFunctions": []obj{f}}
}

func (k *kit) currentValue(name string) string {
	return k.must("GetSecretValue", id(name))["SecretString"].(string)
}

// lastReason checks the number of events with a name, and a part of the last one's reason.
func (k *kit) lastReason(event string, count int, part string) {
	k.t.Helper()
	events := k.Events(k.t, event)
	if len(events) != count || count > 0 && !strings.Contains(toJSON(events[count-1]["serviceEventDetails"]), part) {
		k.t.Errorf("want %d %s with %q, got %d: %.2000s", count, event, part, len(events), toJSON(events))
	}
}

func endOfDay(month time.Month, day int) int64 {
	return time.Date(2026, month, day, 23, 59, 59, 0, time.UTC).Unix()
}

func TestRotateSecretRefusals(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("db", replicas(west))
	before := k.describe("db")
	k.want(outcome{"InvalidRequestException", "No Lambda rotation function ARN"}, root, "RotateSecret", id("db"))
	k.want(noSecret, root, "RotateSecret", rotation("missing", builtIn, 2))
	k.want(notOnAReplica, inWest, "RotateSecret", rotation("db", builtIn, 2))
	k.want(badParameter, root, "RotateSecret", rotation("db", "https://127.0.0.1:8443/db", 2))
	k.want(badParameter, root, "RotateSecret", rotation("db", builtIn, 2, obj{"RotationRules": obj{"ScheduleExpression": "rate(1 hour)"}}))
	k.want(outcome{badParameter.code, "Invalid rotation rules: you cannot specify both rotation frequency and schedule expression"}, root,
		"RotateSecret", rotation("db", builtIn, 2, obj{"RotationRules": obj{"AutomaticallyAfterDays": 1, "ScheduleExpression": "rate(1 day)"}}))
	k.want(badRequest, root, "RotateSecret", rotation("db", builtIn, 1))
	k.want(cannotInvoke, root, "RotateSecret", rotation("db", dbFunction, 2))
	k.same(k.Admin(t, root, "SetConfig", toJSON(functionSetting("", testkit.OtherAccount))).Refusal, nil)
	k.want(cannotInvoke, root, "RotateSecret", rotation("db", dbFunction, 2))
	k.want(denied, k.user("no-lambda", allow("secretsmanager:*")), "RotateSecret", rotation("db", builtIn, 2))
	k.want(denied, k.user("no-values", allow("secretsmanager:RotateSecret"), allow("lambda:*")), "RotateSecret", rotation("db", builtIn, 2))
	for key, value := range map[string]string{"RotationLambdaARN": builtIn, "RotateImmediately": "true", "ModifyRotationRules": "true"} {
		who := k.user(key, allow("*"), deny("*", when("StringEquals", "secretsmanager:"+key, value)))
		k.want(denied, who, "RotateSecret", rotation("db", builtIn, 2, monthly))
	}
	k.same(k.describe("db"), before)

	k.same(k.Admin(t, root, "SetConfig", toJSON(functionSetting("", testkit.Account))).Refusal, nil)
	k.setPolicy("db", allow("secretsmanager:*", to(testkit.OtherAccount)))
	k.want(cannotInvoke, other, "RotateSecret", rotation(arn, dbFunction, 2))
	k.want(success, root, "RotateSecret", rotation(arn, dbFunction, 2))
}

func TestCancelRotateSecret(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("db")
	k.same(k.must("CancelRotateSecret", id("db")), obj{"ARN": arn, "Name": "db"})
	k.same(k.describe("db")["RotationEnabled"], false)
	for range 2 {
		k.same(k.must("RotateSecret", rotation("db", builtIn, 2, monthly)), obj{"ARN": arn, "Name": "db", "VersionId": v(2)})
	}
	k.want(noSuchVersion, root, "GetSecretValue", id("db", obj{"VersionId": v(2)}))
	k.want(incomplete, root, "RotateSecret", rotation("db", builtIn, 3))
	k.same(k.must("CancelRotateSecret", id("db"))["VersionId"], v(2))
	k.hasStages("db", map[int]string{1: "AWSCURRENT", 2: "AWSPENDING"})
	d := k.describe("db")
	k.same([]any{d["RotationEnabled"], d["RotationLambdaARN"], d["RotationRules"], d["NextRotationDate"]},
		[]any{false, builtIn, monthly["RotationRules"], nil})
	k.want(incomplete, root, "RotateSecret", id("db"))
	k.must("UpdateSecretVersionStage", id("db", obj{"VersionStage": "AWSPENDING", "RemoveFromVersionId": v(2)}))
	k.must("RotateSecret", id("db"))
}

func TestBuiltInRotation(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		k.create("db", replicas(west), obj{"SecretString": `{"user": {"password": 1.0}, "password" : "old" }`})
		role := k.NewIdentity(t, fsm.KindRole, testkit.Account, "deployer", policy(allow("secretsmanager:*"), allow("lambda:InvokeFunction")))
		k.want(success, k.Session(t, role), "RotateSecret", rotation("db", builtIn, 2, monthly))
		k.pass(0)
		k.hasStages("db", map[int]string{1: "AWSPREVIOUS", 2: "AWSCURRENT"})
		first, d := k.currentValue("db"), k.describe("db")
		password := regexp.MustCompile(`^{"user": {"password": 1.0}, "password" : "([0-9A-Za-z]{32})" }$`).FindStringSubmatch(first)
		if password == nil || k.CountInAuditLog(t, password[1]) > 0 {
			t.Fatalf("the value %s is wrong, or in the audit log", first)
		}
		k.reads(inWest, id("db"), first)
		k.same([]any{d["LastRotatedDate"], d["NextRotationDate"]}, []any{k.seconds(), endOfDay(time.December, 24)})
		records := k.Records(t)
		put := slices.IndexFunc(records, func(record obj) bool { return record["eventName"] == "PutSecretValue" })
		caller := records[put]["userIdentity"].(obj)
		k.same([]any{caller["type"], caller["invokedBy"]}, []any{"AssumedRole", "secretsmanager.amazonaws.com"})

		k.must("RotateSecret", rotation("db", builtIn, 2)) // a replay
		k.pass(29 * 24 * time.Hour)
		k.lastReason("RotationStarted", 1, v(2))
		k.pass(12 * time.Hour)
		k.lastReason("RotationSucceeded", 2, builtIn)
		k.same(k.currentValue("db") == first, false)
		k.reads(inWest, id("db"), k.currentValue("db"))
		k.want(success, inWest, "StopReplicationToReplica", id("db"))
		k.same(k.want(success, inWest, "DescribeSecret", id("db")).Body["RotationEnabled"], false)
	})
}

func TestRotationIsRetriedWithBackoff(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		key := k.NewKey(t)
		k.create("db", obj{"KmsKeyId": key})
		k.must("RotateSecret", rotation("db", builtIn, 2, monthly))
		k.Must(t, "DisableKey", obj{"KeyId": key})
		k.pass(0)
		k.same([]any{k.describe("db")["NextRotationDate"], k.Machine.View().FailingSecretRotations()}, []any{k.seconds(), 1})
		for n := range 9 {
			k.pass(time.Minute<<n - time.Second)
			k.lastReason("RotationFailed", n+1, "createSecret: GetSecretValue failed with DecryptionFailure")
			k.pass(time.Second)
		}
		k.lastReason("RotationAbandoned", 1, "DisabledException")
		k.hasStages("db", map[int]string{1: "AWSCURRENT", 2: "AWSPENDING"})
		k.Must(t, "EnableKey", obj{"KeyId": key})
		k.pass(24 * time.Hour)
		k.hasStages("db", map[int]string{1: "AWSPREVIOUS", 2: "AWSCURRENT"})
		k.same([]int{len(k.currentValue("db")), k.Machine.View().FailingSecretRotations()}, []int{32, 0})
	})
}

func TestBuiltInFailures(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		who, userID := k.NewUser(t, testkit.Account, "deployer", policy(allow("*")))
		k.create("db")
		k.want(success, who, "RotateSecret", rotation("db", builtIn, 2, monthly))
		k.SetAccessKey(t, who.AccessKey, "Inactive")
		k.pass(0)
		k.lastReason("RotationSucceeded", 1, v(2))
		k.Change(t, userID, func(user *fsm.Identity) { user.Inline = nil })
		k.pass(30 * 24 * time.Hour)
		k.lastReason("RotationFailed", 1, "user/deployer is not authorized to perform: secretsmanager:GetSecretValue")
		k.put("db", 3)
		k.lastReason("RotationAbandoned", 1, "db")
		k.same(k.Machine.View().FailingSecretRotations(), 0)

		k.create("json", obj{"SecretString": `{"token": "old"}`})
		k.must("RotateSecret", rotation("json", builtIn, 2, later))
		k.pass(0)
		k.lastReason("TestRotationFailed", 1, "not an object with the member")
		k.hasStages("json", map[int]string{1: "AWSCURRENT"})
		k.same(k.describe("json")["NextRotationDate"], k.seconds())
	})
}

func TestBuiltInRotationFailsOnceItsSchedulerIsDeleted(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		who, userID := k.NewUser(t, testkit.Account, "deployer", policy(allow("*")))
		k.create("db")
		k.want(success, who, "RotateSecret", rotation("db", builtIn, 2, monthly))
		k.pass(0)
		k.Change(t, userID, func(user *fsm.Identity) { user.Inline = nil })
		k.Apply(t, fsm.DeleteAccessKey{Account: testkit.Account, ID: who.AccessKey})
		k.Apply(t, fsm.DeleteIdentity{ID: userID})
		k.NewUser(t, testkit.Account, "deployer", policy(allow("*"))) // a namesake does not inherit the schedule
		k.pass(30 * 24 * time.Hour)
		k.lastReason("RotationFailed", 1, "The principal that scheduled this call no longer exists.")
	})
}

func TestScheduledRotation(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		labels := []string{"AWSCURRENT"}
		for n := range 18 {
			labels = append(labels, fmt.Sprint("label", n))
		}
		for _, name := range []string{"manual", "deleted", "labeled"} {
			k.create(name)
			k.must("RotateSecret", rotation(name, builtIn, 2, monthly, later))
			k.reads(root, id(name, obj{"VersionStage": "AWSPENDING"}), "value 1")
		}
		k.pass(0)
		k.lastReason("TestRotationSucceeded", 3, v(2))
		k.hasStages("manual", map[int]string{1: "AWSCURRENT"})
		k.put("labeled", 3, labels...)
		k.must("DeleteSecret", id("deleted"))
		k.pass(5 * 24 * time.Hour)
		k.put("manual", 3)
		k.same(k.describe("manual")["NextRotationDate"], endOfDay(time.December, 29))
		k.pass(24*24*time.Hour + 12*time.Hour)
		k.lastReason("RotationStarted", 0, "")
		k.lastReason("RotationFailed", 1, "too many staging labels")

		k.RestoreFromBackup(t)
		k.pass(6 * 24 * time.Hour)
		k.lastReason("RotationStarted", 0, "")
		k.must("RotateSecret", id("manual"))
		k.pass(0)
		k.lastReason("RotationSucceeded", 1, "manual")
	})
}

func TestRotationFunctionsSetting(t *testing.T) {
	t.Parallel()
	k := start(t)
	for _, wrong := range []obj{
		{"arn": "db"}, {"arn": builtIn}, {"arn": builtIn + ":token"},
		{"url": "http://127.0.0.1/"}, {"url": "https://user:" + signingKey + "@127.0.0.1/"},
		{"url": "https://127.0.0.1/?key=" + signingKey}, {"url": "https://127.0.0.1:99999"}, {"url": "https://:443"},
		{"accounts": []string{}}, {"accounts": []string{"*"}}, {"key": "short"}, {"roots": signingKey}, {"other": "x"},
	} {
		f := merged(functionSetting("", testkit.Account)["rotationFunctions"].([]obj)[0], []obj{wrong})
		if a := k.Admin(t, root, "SetConfig", toJSON(obj{"rotationFunctions": []obj{f}})); a.Refusal == nil {
			t.Errorf("%v was accepted", wrong)
		}
	}
	k.same(k.Admin(t, root, "SetConfig", toJSON(functionSetting("", testkit.Account))).Refusal, nil)
	k.same(k.Admin(t, root, "GetConfig", "{}").Body["rotationFunctions"],
		[]obj{{"arn": dbFunction, "url": "https://127.0.0.1:8443/db", "accounts": []string{testkit.Account}}})
	k.same([]int{k.CountInAuditLog(t, signingKey), k.CountInAuditLog(t, "rotationFunctionsReplaced")}, []int{0, 1})
	for _, record := range k.Events(t, "SetConfig") {
		if record["recipientAccountId"] == testkit.OtherAccount && strings.Contains(toJSON(record), "8443") {
			t.Errorf("another account sees the endpoint: %v", record)
		}
	}
	k.same(k.Admin(t, root, "SetConfig", `{"rotationFunctions":[]}`).Body["rotationFunctions"], nil)
}

func TestRepeatedTestsKeepTheSchedule(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		expressions := []string{"rate(3 days)", "rate(70 hours)", "cron(0 5 27 * ? *)", "rate(3 days)"}
		for i := range expressions {
			k.create(v(i))
		}
		for day := range 3 {
			for i, expression := range expressions {
				token := []int{2 + day, 2}[i/3] // the last secret gets replays
				k.must("RotateSecret", rotation(v(i), builtIn, token, later, obj{"RotationRules": obj{"ScheduleExpression": expression}}))
			}
			k.pass(0)
			k.lastReason("RotationStarted", 0, "")
			k.pass(24 * time.Hour)
		}
		k.lastReason("RotationSucceeded", len(expressions), "")
	})
}

func TestManagedPolicyInvokesRotationFunctions(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("db")
	who, userID := k.NewUser(t, testkit.Account, "u", policy(allow("kms:ListKeys")))
	k.Change(t, userID, func(user *fsm.Identity) { user.Attached = []string{"arn:aws:iam::aws:policy/SecretsManagerReadWrite"} })
	k.want(denied, who, "RotateSecret", rotation("db", dbFunction, 2))
	k.want(cannotInvoke, who, "RotateSecret", rotation("db", functionPrefix+"SecretsManagerRotate", 2)) // allowed, but not configured
}

func TestShorterIntervalPostponesNoRotation(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		k.create("db")
		for i, days := range []int{4, 3} {
			k.must("RotateSecret", rotation("db", builtIn, 2+i, later, obj{"RotationRules": obj{"AutomaticallyAfterDays": days}}))
			k.pass(0)
			k.pass(48 * time.Hour)
		}
		k.lastReason("RotationSucceeded", 1, "")
	})
}
