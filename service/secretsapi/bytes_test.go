package secretsapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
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
