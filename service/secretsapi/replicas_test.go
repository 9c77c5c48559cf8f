package secretsapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

var inWest = root.In(west)

func (k *kit) replicaIs(name, status string) {
	k.t.Helper()
	k.same(column(k.describe(name)["ReplicationStatus"], "Status"), []string{status})
}

func TestReplicaFollowsPrimary(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s")
	k.put("s", 2)
	k.put("s", 3)
	k.same(k.must("ReplicateSecretToRegions", id("s", replicas(west))), obj{"ARN": arn, "ReplicationStatus": []obj{
		{"Region": west, "KmsKeyId": "alias/aws/secretsmanager", "Status": "InSync", "StatusMessage": "Replication succeeded"},
	}})
	there := strings.Replace(arn, "us-east-1", west, 1)
	k.reads(inWest, id(there), "value 3")
	k.reads(inWest, id("s", obj{"VersionStage": "AWSPREVIOUS"}), "value 2")

	k.same(k.kmsCalls(func() { k.put("s", 4) }), []string{"GenerateDataKey " + v(4), "Encrypt " + v(4)})
	k.must("UpdateSecretVersionStage", id("s", obj{"VersionStage": "blue", "MoveToVersionId": v(1)}))
	k.must("UpdateSecret", id("s", obj{"Description": "new"}))
	k.must("TagResource", id("s", tags("a", "b")))
	k.reads(inWest, id("s", obj{"VersionStage": "blue"}), "value 1")
	primary, replica := k.describe("s"), k.want(success, inWest, "DescribeSecret", id("s")).Body
	for _, member := range []string{"Description", "Tags", "VersionIdsToStages", "PrimaryRegion"} {
		k.same(replica[member], primary[member])
	}
	k.same([]any{replica["ARN"], replica["PrimaryRegion"]}, []string{there, "us-east-1"})
	k.setPolicy("s", deny("secretsmanager:GetSecretValue", to("*")))
	k.want(denied, inWest, "GetSecretValue", id("s"))

	change := id("s", tags("a", "c"), replicas("us-west-2"), obj{"SecretString": "x", "VersionStage": "x", "MoveToVersionId": v(4)})
	for op := range strings.FieldsSeq(`PutSecretValue UpdateSecret UpdateSecretVersionStage TagResource DeleteResourcePolicy
		DeleteSecret RestoreSecret ReplicateSecretToRegions`) {
		k.want(notOnAReplica, inWest, op, change)
	}
	k.want(outcome{badParameter.code, "You can't delete secret " + arn + " that still has replica regions [eu-west-1]."}, root, "DeleteSecret", id("s"))
	k.same(k.must("RemoveRegionsFromReplication", id("s", obj{"RemoveReplicaRegions": []string{west}})), obj{"ARN": arn, "ReplicationStatus": []obj{}})
	k.want(noSecret, inWest, "DescribeSecret", id("s"))
	k.same(k.describe("s")["PrimaryRegion"], nil)
}

func TestARepeatedReplicaRegionCountsOnce(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("new", replicas(west, west))
	k.create("old")
	k.must("ReplicateSecretToRegions", id("old", replicas(west, west)))
	for _, name := range []string{"new", "old"} {
		k.replicaIs(name, "InSync")
		k.want(success, inWest, "GetSecretValue", id(name))
	}
}

func TestFailingReplica(t *testing.T) {
	t.Parallel()
	k := start(t)
	key, next := obj{"KeyId": k.NewKeyOf(t, inWest)}, k.NewKeyOf(t, inWest)
	add := obj{"AddReplicaRegions": []obj{{"Region": west, "KmsKeyId": key["KeyId"]}}}
	k.MustAs(t, inWest, "DisableKey", key)
	k.create("s", add)
	k.replicaIs("s", "Failed")
	k.want(noSecret, inWest, "DescribeSecret", id("s"))
	k.MustAs(t, inWest, "EnableKey", key)
	k.must("ReplicateSecretToRegions", id("s", add))
	k.replicaIs("s", "InSync")

	k.MustAs(t, inWest, "DisableKey", key)
	k.want(cannotDecrypt, inWest, "GetSecretValue", id("s"))
	k.put("s", 2)
	k.must("TagResource", id("s", tags("a", "b")))
	k.replicaIs("s", "Failed")
	k.reads(root, id("s"), "value 2")
	k.MustAs(t, inWest, "EnableKey", key)
	k.reads(inWest, id("s"), "value 1")
	k.same(k.want(success, inWest, "DescribeSecret", id("s")).Body["Tags"], tags("a", "b")["Tags"])
	k.put("s", 3)
	k.replicaIs("s", "InSync")
	k.reads(inWest, id("s", obj{"VersionStage": "AWSPREVIOUS"}), "value 2")

	k.want(success, inWest, "UpdateSecret", id("s", obj{"KmsKeyId": next}))
	k.MustAs(t, inWest, "DisableKey", key)
	k.reads(inWest, id("s"), "value 3")
	k.same(column(k.describe("s")["ReplicationStatus"], "KmsKeyId"), []string{next})
}

func TestReplicaWithATakenName(t *testing.T) {
	t.Parallel()
	k := start(t)
	force := obj{"ForceOverwriteReplicaSecret": true}
	k.want(success, inWest, "CreateSecret", obj{"Name": "s", "SecretString": "local", "ClientRequestToken": v(1)})
	k.create("s", replicas(west))
	k.replicaIs("s", "Failed")
	k.must("RemoveRegionsFromReplication", id("s", obj{"RemoveReplicaRegions": []string{west}}))
	k.reads(inWest, id("s"), "local")

	eastOnly := k.user("east", allow("secretsmanager:*", obj{"Resource": arnPrefix + "*"}))
	k.want(success, eastOnly, "ReplicateSecretToRegions", id("s", replicas(west), force))
	k.replicaIs("s", "Failed")
	k.reads(inWest, id("s"), "local")
	k.must("ReplicateSecretToRegions", id("s", replicas(west), force))
	k.reads(inWest, id("s"), "value 1")

	third := root.In("us-west-2")
	status := k.want(success, third, "CreateSecret", merged(obj{"Name": "s"}, []obj{replicas(west, testkit.Region), force})).Body["ReplicationStatus"]
	k.same(column(status, "Status"), []string{"Failed", "Failed"})
}

func TestStopReplicationToReplica(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s", replicas(west))
	k.same(k.want(success, inWest, "StopReplicationToReplica", id("s")).Body, obj{"ARN": strings.Replace(arn, "us-east-1", west, 1)})
	k.want(success, inWest, "PutSecretValue", version("s", 2))
	k.reads(root, id("s"), "value 1")
	k.must("DeleteSecret", id("s", obj{"ForceDeleteWithoutRecovery": true}))
	k.reads(inWest, id("s", obj{"VersionStage": "AWSPREVIOUS"}), "value 1")
}

func TestReplicasNeedAServedRegion(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.Apply(t, fsm.SetConfig{Regions: new(fsm.NewRegions([]string{testkit.Region}))})
	k.create("s")
	k.want(badParameter, root, "ReplicateSecretToRegions", id("s", replicas(west)))
}

func TestRestoreFromBackup(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s", replicas(west))
	k.RestoreFromBackup(t)
	k.put("s", 2)
	k.reads(inWest, id("s", obj{"VersionStage": "AWSPREVIOUS"}), "value 1")
	k.lists("s", obj{"SortBy": "last-accessed-date"})
}

func TestReplicaResponses(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s", replicas(west))
	k.same(k.want(success, inWest, "DescribeSecret", id("s")).Body["KmsKeyId"], "alias/aws/secretsmanager")
	k.must("RemoveRegionsFromReplication", id("s", obj{"RemoveReplicaRegions": []string{"us-west-2"}}))
	k.replicaIs("s", "InSync")
	k.want(outcome{badParameter.code, "Invalid replica region."}, root, "ReplicateSecretToRegions", id("s", replicas(testkit.Region)))
	for _, op := range []string{"CreateSecret", "AssociateCrossAccountReplica", "DisassociateCrossAccountReplica"} {
		k.want(outcome{badRequest.code, "Cross-account replicas are not supported."}, root, op,
			id("s", obj{"Name": "new", "CrossAccountPrimaryARN": arn, "CrossAccountReplicaARN": arn}))
	}
}
