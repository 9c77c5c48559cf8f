package valuemove_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

type obj = testkit.JSON

// A kit has two keys, and calls as who.
type kit struct {
	*testkit.Solo
	t         *testing.T
	who       testkit.Caller
	old, next string
	// stored has the request that reads each value.
	stored map[string]obj
}

// run uses virtual time, so that only its size ends a page.
func run(t *testing.T, test func(*kit)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		test(&kit{s, t, testkit.Root, testkit.ARN(s.NewKey(t)), testkit.ARN(s.NewKey(t)), map[string]obj{}})
	})
}

func (k *kit) try(service, op string, in any) testkit.Answer {
	body, _ := json.Marshal(in)
	return k.Raw(k.t, k.who, service, op, string(body))
}

func (k *kit) call(service, op string, in any) (out obj) {
	k.t.Helper()
	if a := k.try(service, op, in); json.Unmarshal(a.Raw, &out) != nil {
		k.t.Fatalf("%s: %v, %v", op, a.Refusal, a.Err)
	}
	return out
}

func (k *kit) newValue(padding int) string {
	return fmt.Sprint("plaintext-", len(k.stored), strings.Repeat("x", padding))
}

func (k *kit) secret(name, key string, versions int) {
	k.call("secretsmanager", "CreateSecret", obj{"Name": name, "KmsKeyId": key})
	for range versions {
		k.putSecret(name)
	}
}

func (k *kit) putSecret(name string) {
	value, id := k.newValue(0), fmt.Sprintf("%064d", len(k.stored))
	k.call("secretsmanager", "PutSecretValue", obj{"SecretId": name, "SecretString": value, "ClientRequestToken": id})
	k.stored[value] = obj{"SecretId": name, "VersionId": id}
}

// parameter is advanced if padding is more than 4,096.
func (k *kit) parameter(name, key string, versions, padding int) {
	for range versions {
		value := k.newValue(padding)
		out := k.call("ssm", "PutParameter", obj{"Name": name, "Type": "SecureString", "KeyId": key, "Value": value, "Overwrite": true, "Tier": "Intelligent-Tiering"})
		k.stored[value] = obj{"Name": fmt.Sprint(name, ":", out["Version"]), "WithDecryption": true}
	}
}

// wantReadable disables a key, and reads every value.
func (k *kit) wantReadable(without string) {
	k.t.Helper()
	k.MustAs(k.t, k.who, "DisableKey", obj{"KeyId": without})
	for value, in := range k.stored {
		service, op := "ssm", "GetParameter"
		if in["SecretId"] != nil {
			service, op = "secretsmanager", "GetSecretValue"
		}
		if a := k.try(service, op, in); !strings.Contains(string(a.Raw), `"`+value+`"`) {
			k.t.Fatalf("reading %v: %v, %v", in, a.Refusal, a.Err)
		}
	}
}

// wantMove makes one pass, with a second between pages.
func (k *kit) wantMove(from, to string, wantMoved, wantLeft int) {
	k.t.Helper()
	moved, left := 0, map[string]string{}
	first := admin.MoveValuesRequest{From: from}
	if to != from {
		first.To = &to
	}
	for _, op := range []string{"MoveSecrets", "MoveParameters"} {
		for in := first; in.Marker == nil || *in.Marker != ""; {
			k.Advance(time.Second)
			time.Sleep(time.Second)
			var out admin.MoveValuesResponse
			if a := k.try("kmsd", op, in); json.Unmarshal(a.Raw, &out) != nil {
				k.t.Fatalf("%s: %v, %v", op, a.Refusal, a.Err)
			}
			moved, in.Marker = moved+out.Moved, &out.NextMarker
			for _, l := range out.Left {
				left[l.ARN] = l.Reason
			}
		}
	}
	if moved != wantMoved || len(left) != wantLeft {
		k.t.Fatalf("moved %d and left %v, want %d and %d", moved, left, wantMoved, wantLeft)
	}
}

func TestLargestValuesMoveUnderAFullQuota(t *testing.T) {
	run(t, func(k *kit) {
		k.secret(strings.Repeat("s", 511), k.old, fsm.MaxSecretVersions)
		k.secret(strings.Repeat("s", 512), k.old, 1)
		k.secret("a", k.old, 100)
		k.parameter("/"+strings.Repeat("p", 950), k.old, 40, 8100)
		k.parameter("/q", k.old, 100, 0)
		k.parameter("/q/r", k.old, 1, 4000)
		k.call("ssm", "PutParameter", obj{"Name": "/plain", "Type": "String", "Value": "text"})
		k.call("secretsmanager", "DeleteSecret", obj{"SecretId": "a"})
		k.Apply(k.t, fsm.SetConfig{BytesPerAccount: new(uint64(1024))})
		backup := k.Machine.Snapshot()

		k.wantMove(k.old, testkit.OtherARN(k.NewKeyOf(k.t, testkit.Other)), 0, 6)
		k.wantMove(k.old, k.NewAlias(k.t, "alias/"+strings.Repeat("n", 240), k.next), len(k.stored)+3, 0)
		k.wantMove(k.old, k.next, 0, 0)
		k.call("secretsmanager", "RestoreSecret", obj{"SecretId": "a"})
		k.wantReadable(k.old)
		if k.CountInAuditLog(k.t, "plaintext-") > 0 {
			k.t.Error("the audit log has a value")
		}
		changes, _ := k.Machine.Snapshot().PlanRestore(backup, false)
		for _, c := range changes {
			if c.LosesValue() {
				k.t.Fatalf("a rollback takes a moved value for a new one: %v", c)
			}
		}
	})
}

func TestMoveToNewMaterialOfManagedKeys(t *testing.T) {
	run(t, func(k *kit) {
		const secrets, ssm = "alias/aws/secretsmanager", "alias/aws/ssm"
		k.secret("a", secrets, 3)
		k.parameter("/a", ssm, 1, 0)
		k.parameter("/a", ssm, 1, 5000)
		k.wantMove(ssm, ssm, 0, 0)
		k.call("kmsd", "RotateManagedKeys", obj{"accountId": testkit.Account})
		k.putSecret("a")
		for key, stale := range map[string]int{secrets: 3, ssm: 2} {
			k.wantMove(key, key, stale, 0)
			k.wantMove(key, key, 0, 0)
		}
		k.wantReadable(k.old)
	})
}

func TestReplicasMoveInTheirRegion(t *testing.T) {
	run(t, func(k *kit) {
		there := testkit.Root.In("eu-west-1")
		old, next := k.NewKeyOf(k.t, there), k.NewKeyOf(k.t, there)
		k.secret("a", k.old, 1)
		k.call("secretsmanager", "ReplicateSecretToRegions", obj{"SecretId": "a", "AddReplicaRegions": []obj{{"Region": "eu-west-1", "KmsKeyId": old}}})
		k.putSecret("a")
		k.putSecret("a")
		k.who = there
		k.wantMove(old, next, 4, 0)
		k.who = testkit.Root
		k.call("secretsmanager", "UpdateSecret", obj{"SecretId": "a", "KmsKeyId": k.next}) // two versions now have both keys
		k.wantMove(k.old, k.next, 3, 0)
		k.putSecret("a")
		k.wantReadable(k.old)
		k.who = there
		k.wantReadable(old)
	})
}

func TestWritesDuringAMoveSurvive(t *testing.T) {
	run(t, func(k *kit) {
		k.secret("a", k.old, 1)
		k.Fault = func(fsm.Command) error {
			k.Fault = nil
			k.putSecret("a")
			return nil
		}
		k.wantMove(k.old, k.next, 3, 0)

		k.call("ssm", "PutParameter", obj{"Name": "/a", "Type": "SecureString", "KeyId": k.old, "Value": "deleted"})
		k.Fault = func(fsm.Command) error {
			k.Fault = nil
			k.call("ssm", "DeleteParameter", obj{"Name": "/a"})
			k.parameter("/a", k.old, 1, 0)
			return nil
		}
		k.call("kmsd", "MoveParameters", obj{"from": k.old, "to": k.next})
		k.wantReadable(k.old)
	})
}

func TestThrottledMoveSkipsNothing(t *testing.T) {
	run(t, func(k *kit) {
		k.secret("a", k.old, 10)
		k.parameter("/a", k.old, 10, 0)
		k.Apply(k.t, fsm.SetConfig{Throttle: fsm.NewThrottle([]fsm.Rate{{Quota: "symmetric", Milli: 10_000}})})
		k.wantMove(k.old, k.next, 21, 0)
	})
}

func TestMoveFollowsPolicies(t *testing.T) {
	run(t, func(k *kit) {
		k.secret("a", k.old, 1)
		k.parameter("/a", k.old, 1, 0)
		for i, denial := range []string{
			`"Action":["secretsmanager:UpdateSecret","ssm:PutParameter"],"Resource":"*"`,
			`"Action":["secretsmanager:Update*","ssm:Put*"],"Resource":"*","Condition":{"StringEqualsIfExists":{"secretsmanager:KmsKeyArn":"` + k.next + `"}}`,
			`"Action":["kms:Encrypt","kms:GenerateDataKey"],"Resource":"` + k.next + `"`,
			`"Action":"kms:Decrypt","Resource":"` + k.next + `"`,
			`"Action":["kms:Decrypt","secretsmanager:Update*"],"NotResource":"` + k.next + `"`,
		} {
			k.who, _ = k.NewUser(k.t, testkit.Account, fmt.Sprint("user", i),
				`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny",`+denial+`}]}`)
			k.wantMove(k.old, k.next, 0, 2)
		}
		k.who = testkit.Root
		k.wantReadable(k.next)
	})
}

// A changed key setting would give the caller the values that the owner writes later.
func TestCallerWhomTheKeyDeniesMovesNothing(t *testing.T) {
	run(t, func(k *kit) {
		k.secret("a", k.old, 1)
		k.parameter("/a", k.old, 1, 0)
		k.parameter("/b", k.old, 1, 5000)
		k.secret("managed", "alias/aws/secretsmanager", 1)
		k.who, _ = k.NewUser(k.t, testkit.Account, "denied", `{"Version":"2012-10-17","Statement":[`+
			`{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","Action":"kms:*","Resource":"`+k.old+`"}]}`)
		k.wantMove(k.old, k.next, 0, 3)
		k.wantMove(k.old, "alias/aws/secretsmanager", 0, 3)

		k.Apply(k.t, fsm.SetConfig{Throttle: fsm.NewThrottle([]fsm.Rate{{Quota: "symmetric", Milli: 1000}})})
		for range 5 { // most of these find the quota exhausted
			k.try("kms", "GenerateRandom", obj{"NumberOfBytes": 1})
			k.try("kmsd", "MoveSecrets", obj{"from": k.old, "to": "alias/aws/secretsmanager"})
		}
		if key := k.call("secretsmanager", "DescribeSecret", obj{"SecretId": "a"})["KmsKeyId"]; key != k.old {
			k.t.Errorf("the secret has the key %v", key)
		}
	})
}

func TestOperatorsMoveNothingOfOtherAccounts(t *testing.T) {
	run(t, func(k *kit) {
		theirs := testkit.OtherARN(k.NewKeyOf(k.t, testkit.Other))
		k.who = testkit.Other
		k.secret("a", theirs, 1)
		k.parameter("/a", theirs, 1, 0)
		k.who = testkit.Root
		k.wantMove(theirs, k.next, 0, 0)
	})
}

func TestBadMoves(t *testing.T) {
	run(t, func(k *kit) {
		nobody, _ := k.NewUser(k.t, testkit.Account, "nobody")
		for _, tt := range []struct {
			who  testkit.Caller
			in   obj
			code string
		}{
			{nobody, obj{"from": k.old}, awstypes.CodeAccessDenied},
			{testkit.Root, obj{"from": "alias/missing"}, awstypes.CodeNotFound},
			{testkit.Root, obj{"from": k.old, "to": "alias/missing"}, awstypes.CodeNotFound},
			{testkit.Root.In("eu-west-1"), obj{"from": k.old}, awstypes.CodeNotFound},
			{testkit.Root, obj{"from": k.old, "to": ""}, awstypes.CodeValidation},
			{testkit.Root, obj{"from": k.old, "to": k.NewAlias(k.t, "alias/same", k.old)}, awstypes.CodeValidation},
			{testkit.Root, obj{"from": k.old, "marker": "x"}, awstypes.CodeInvalidMarker},
		} {
			k.who = tt.who
			if a := k.try("kmsd", "MoveSecrets", tt.in); a.Refusal == nil || a.Refusal.Code != tt.code {
				k.t.Errorf("%v: got %v, %v; want %s", tt.in, a.Refusal, a.Err, tt.code)
			}
		}
	})
}

func TestMoveNamesNothingThatTheCallerMayNotList(t *testing.T) {
	run(t, func(k *kit) {
		k.secret("a", k.old, 1)
		k.parameter("/a", k.old, 1, 0)
		k.who, _ = k.NewUser(k.t, testkit.Account, "mover", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kmsd:Move*","Resource":"*"}}`)
		for op, list := range map[string]string{"MoveSecrets": "ListSecrets", "MoveParameters": "DescribeParameters", "MoveKMIPObjects": "ListKMIPClients"} {
			a := k.try("kmsd", op, obj{"from": k.old, "to": k.next})
			if a.Refusal == nil || a.Refusal.Code != awstypes.CodeAccessDenied || k.CountInAuditLog(k.t, list) == 0 {
				k.t.Errorf("%s: got %s, %v; want an audited denial of %s", op, a.Raw, a.Refusal, list)
			}
		}
	})
}
