package secretsapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestAFullQuotaRefusesLabelsButNotRollbacks(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	k.put("s", 2, "blue")
	k.Apply(t, fsm.SetConfig{BytesPerAccount: new(uint64(1))})
	move := func(stage string, from int) obj {
		return id("s", obj{"VersionStage": stage, "RemoveFromVersionId": v(from), "MoveToVersionId": v(3 - from)})
	}
	k.want(limitExceeded, root, "UpdateSecretVersionStage", id("s", obj{"VersionStage": "green", "MoveToVersionId": v(1)}))
	k.must("UpdateSecretVersionStage", move("blue", 2))
	k.must("UpdateSecretVersionStage", move("AWSCURRENT", 1))
	k.must("CancelRotateSecret", id("s"))
	k.must("DeleteSecret", id("s"))
	k.must("RestoreSecret", id("s"))
}

// A failure's message can quote the caller's parameters, and is stored.
func TestFailedReplicasCount(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	before, key := k.Machine.View().StoredBytes(), "alias/"+strings.Repeat("a", 200)
	status := k.must("ReplicateSecretToRegions", id("s", obj{"AddReplicaRegions": []obj{{"Region": west, "KmsKeyId": key}}}))
	stored := len(key) + len(column(status["ReplicationStatus"], "StatusMessage")[0].(string))
	if counted := k.Machine.View().StoredBytes() - before; counted < int64(stored) {
		t.Errorf("%d bytes count as %d", stored, counted)
	}
}

func TestAnotherAccountCannotUseUpTheReserve(t *testing.T) {
	t.Parallel()
	k := &kit{testkit.Start(t), t}
	k.create("s")
	k.ssm(success, root, "PutParameter", obj{"Name": "p", "Value": "v", "Type": "String", "Tier": "Advanced"})
	for i := range 20 { // more than the reserve
		k.want(success, testkit.Other, "CreateSecret", obj{"Name": fmt.Sprint("s", i), "SecretString": strings.Repeat("v", 64<<10)})
	}
	k.Apply(t, fsm.SetConfig{BytesPerCluster: new(uint64(1))})
	denying := func(action string) string {
		return policy(obj{"Effect": "Deny", "Principal": "*", "Action": action, "Resource": "*"})
	}
	onSecret := obj{"ResourcePolicy": denying("secretsmanager:GetSecretValue")}
	k.want(success, root, "PutResourcePolicy", id("s", onSecret))
	k.ssm(success, root, "PutResourcePolicy", obj{"ResourceArn": "arn:aws:ssm:us-east-1:111122223333:parameter/p", "Policy": denying("ssm:GetParameter")})
	k.same(k.call(root, "GetSecretValue", id("s")).Refusal != nil, true)
	k.want(limitExceeded, root, "CreateSecret", obj{"Name": "more"})

	k.Apply(t, fsm.SetConfig{BytesPerAccount: new(uint64(1))})
	k.want(limitExceeded, testkit.Other, "PutResourcePolicy", id("s0", onSecret))
}
