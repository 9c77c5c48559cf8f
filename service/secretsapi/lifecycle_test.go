package secretsapi_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const day = 24 * time.Hour

// withLeader runs a test in virtual time, with the leader's background work.
func withLeader(t *testing.T, test func(*testing.T, *kit)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := start(t)
		opened := k.Apply(t, fsm.LeaderOpen{Term: 2, NodeID: "leader"})
		ctx, cancel := context.WithCancel(t.Context())
		go k.Service.Lead(ctx, opened)
		go k.Service.GatherUsage(ctx)
		defer synctest.Wait()
		defer cancel()
		test(t, k)
	})
}

// pass advances the clocks, and lets the background work run.
func (k *kit) pass(d time.Duration) {
	k.Advance(d)
	synctest.Sleep(61 * time.Second)
}

// hasEvents checks the secrets that the service events with a name are about.
func (k *kit) hasEvents(name string, arns ...string) {
	k.t.Helper()
	var got []string
	for _, event := range k.Events(k.t, name) {
		k.same([]any{event["eventSource"], event["recipientAccountId"]}, []string{"secretsmanager.amazonaws.com", testkit.Account})
		got = append(got, event["serviceEventDetails"].(obj)["secretId"].(string))
	}
	k.same(got, arns)
}

func TestRecoveryWindow(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		arn := k.create("s")
		k.same(k.must("DeleteSecret", id("s")), obj{"ARN": arn, "Name": "s", "DeletionDate": k.seconds() + 30*86400})
		k.same(k.describe("s")["DeletedDate"], k.seconds())
		for _, op := range []string{"GetSecretValue", "PutSecretValue", "UpdateSecret", "DeleteSecret", "TagResource", "GetResourcePolicy"} {
			k.want(marked, root, op, merged(version("s", 2), []obj{tags("a", "b")}))
		}
		k.want(outcome{badRequest.code, "You can't create this secret because a secret with this name is already scheduled for deletion."},
			root, "CreateSecret", obj{"Name": "s"})
		k.pass(29 * day)
		k.same(k.must("RestoreSecret", id("s")), obj{"ARN": arn, "Name": "s"})
		k.must("RestoreSecret", id("s"))
		k.pass(2 * day)
		k.reads(root, id("s"), "value 1")

		k.must("DeleteSecret", id("s", obj{"RecoveryWindowInDays": 7}))
		k.pass(7 * day)
		k.describe("s")
		k.pass(time.Hour)
		k.want(noSecret, root, "RestoreSecret", id("s"))
		if k.Machine.View().Erasure() == nil || k.Machine.View().StoredBytes() != 0 {
			t.Error("the value is not erased")
		}
		k.hasEvents("StartSecretVersionDelete", arn, arn)
		k.hasEvents("CancelSecretVersionDelete", arn)
		k.hasEvents("EndSecretVersionDelete", arn)
	})
}

func TestDeletionWaitsForTheMajoritysClocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := start(t)
		k.create("s")
		k.must("DeleteSecret", id("s"))
		k.Clocks = func() (time.Time, bool) { return testkit.Began, true }
		ctx, cancel := context.WithCancel(t.Context())
		go k.Service.Lead(ctx, 0)
		k.pass(60 * day)
		k.describe("s")
		cancel()
		synctest.Wait()
	})
}

func TestForcedDeletion(t *testing.T) {
	t.Parallel()
	k := start(t)
	force := obj{"ForceDeleteWithoutRecovery": true}
	arn := k.create("s")
	k.must("DeleteSecret", id("s"))
	k.same(k.must("DeleteSecret", id("s", force)), obj{"ARN": arn, "Name": "s", "DeletionDate": k.seconds()})
	k.want(noSecret, root, "DeleteSecret", id("s"))
	k.same(k.must("DeleteSecret", id("s", force))["Name"], "s")

	if k.create("s", obj{"SecretString": "reborn"}) == arn {
		t.Error("a new secret has the ARN of the old one")
	}
	k.want(noSecret, root, "GetSecretValue", id(arn))
	k.must("DeleteSecret", id(arn, force))
	k.reads(root, id("s"), "reborn")
	k.hasEvents("EndSecretVersionDelete", arn)
}

func TestOldVersionsAreDeleted(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		arn := k.create("s")
		k.put("s", 1, "pinned")
		for n := 2; n <= 150; n++ {
			k.put("s", n)
		}
		k.want(limitExceeded, root, "PutSecretValue", version("s", 151))
		k.pass(day - time.Second)
		k.reads(root, id("s", obj{"VersionId": v(2)}), "value 2")
		k.pass(time.Second)
		k.want(noSuchVersion, root, "GetSecretValue", id("s", obj{"VersionId": v(51)}))
		k.reads(root, id("s", obj{"VersionId": v(52)}), "value 52")
		k.reads(root, id("s", obj{"VersionStage": "pinned"}), "value 1")
		k.hasEvents("SecretVersionDeletion", arn)
		k.put("s", 151)
	})
}

func TestLastAccessedDate(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		k.create("s")
		k.put("s", 2)
		today := k.Now().Truncate(day).Unix()
		dates := func() []any {
			return append(column(k.must("ListSecretVersionIds", id("s"))["Versions"], "LastAccessedDate"), k.describe("s")["LastAccessedDate"])
		}
		index := k.Machine.Index()
		k.reads(root, id("s"), "value 2")
		k.same(k.Machine.Index(), index)
		k.same(dates(), []any{nil, today, today})
		for range 3 {
			k.pass(0)
		}
		k.Advance(day)
		k.same(dates(), []any{nil, today, today})

		for range 3 {
			k.reads(root, id("s", obj{"VersionId": v(1)}), "value 1")
			k.pass(0)
		}
		k.same(dates(), []any{today + 86400, today, today + 86400})
		stored, _ := k.Machine.View().Secret(testkit.Account, testkit.Region, "s")
		written := k.Machine.View().SecretAccess(stored).ModIndex
		k.reads(root, id("s", obj{"VersionId": v(1)}), "value 1")
		k.pass(time.Hour)
		k.same(k.Machine.View().SecretAccess(stored).ModIndex, written)
	})
}

// A write whose response is lost between nodes is applied once, and answered like the first attempt.
func TestLostResponses(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("warm", replicas(west)) // creates the AWS managed keys
	lose := func(who testkit.Caller, op string, body obj) obj {
		t.Helper()
		k.Lost = func(fsm.Command) error {
			k.Lost = nil
			return awstypes.ErrOutcomeUnknown
		}
		return k.want(success, who, op, body).Body
	}
	created := lose(root, "CreateSecret", obj{"Name": "s", "SecretString": "first"})
	named := obj{"ARN": k.describe("s")["ARN"], "Name": "s"}
	k.same(created, merged(named, []obj{{"VersionId": k.must("GetSecretValue", id("s"))["VersionId"]}}))
	put := lose(root, "PutSecretValue", id("s", obj{"SecretString": "second"}))
	k.same(put["VersionStages"], []string{"AWSCURRENT"})
	k.same(len(k.keysOfVersions("s")), 2)
	move := obj{"VersionStage": "AWSCURRENT", "RemoveFromVersionId": put["VersionId"], "MoveToVersionId": created["VersionId"]}
	k.same(lose(root, "UpdateSecretVersionStage", id("s", move)), named)
	k.same(lose(root, "UpdateSecret", id("s", obj{"Description": "new"})), named)

	ofPolicy := merged(named, []obj{{"PolicyName": "default"}})
	locked := policy(deny("secretsmanager:PutResourcePolicy", to("*")))
	k.same(lose(root, "PutResourcePolicy", id("s", obj{"ResourcePolicy": locked})), ofPolicy)
	k.same(lose(root, "DeleteResourcePolicy", id("s")), ofPolicy)
	k.same(column(lose(root, "ReplicateSecretToRegions", id("s", replicas(west)))["ReplicationStatus"], "Status"), []string{"InSync"})
	k.same(lose(root, "RemoveRegionsFromReplication", id("s", obj{"RemoveReplicaRegions": []string{west}}))["ARN"], named["ARN"])
	lose(root.In(west), "StopReplicationToReplica", id("warm"))
	k.same(lose(root, "DeleteSecret", id("s"))["DeletionDate"], k.seconds()+30*86400)
	k.same(lose(root, "RestoreSecret", id("s")), named)
	k.same(lose(root, "DeleteSecret", id("s", obj{"ForceDeleteWithoutRecovery": true})), merged(named, []obj{{"DeletionDate": k.seconds()}}))
}

func TestRequestQuotas(t *testing.T) {
	withLeader(t, requestQuotas)
}

func requestQuotas(t *testing.T, k *kit) {
	k.create("s")
	k.Apply(t, fsm.SetConfig{Throttle: &fsm.Throttle{AWS: true}})
	for range 25 {
		k.must("TagResource", id("s", tags("a", "b")))
		k.must("UntagResource", id("s", obj{"TagKeys": []string{"a"}}))
	}
	k.want(outcome{"ThrottlingException", ""}, root, "TagResource", id("s", tags("a", "b")))
	k.describe("s")
}

// The read is served by a service that cannot propose, and sends its dates to the leader.
func TestFollowerReportsItsReads(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	k.reads(root, id("s"), "value 1")
	follower := k.Service
	k.Service = k.NewService()
	k.Fault = func(fsm.Command) error { return awstypes.ErrNotLeader }
	follower.Flush(t.Context())
	k.Fault = nil
	k.Service.Flush(t.Context())
	k.Service = k.NewService()
	k.same(k.describe("s")["LastAccessedDate"], k.Now().Truncate(day).Unix())
}

func TestSDKRetryOfAPolicyThatRevokesItsCaller(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	admin := k.user("admin", allow("*"))
	body := id("s", obj{"ResourcePolicy": policy(deny("secretsmanager:PutResourcePolicy", to("*")))})
	first := k.want(success, admin.As("first"), "PutResourcePolicy", body)
	k.same(k.want(success, admin.As("first"), "PutResourcePolicy", body).Body, first.Body)
	k.want(denied, admin.As("second"), "PutResourcePolicy", body)
}

// The next leader writes the service events of a call whose own leader failed before recording it.
func TestServiceEventSurvivesTheLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := start(t)
		arn := k.create("s")
		k.Prune(t)
		k.Lost = func(fsm.Command) error {
			k.Lost = nil
			return awstypes.ErrOutcomeUnknown
		}
		k.must("DeleteSecret", id("s"))
		k.hasEvents("StartSecretVersionDelete")
		ctx, cancel := context.WithCancel(t.Context())
		go k.NewService().Lead(ctx, k.Machine.Index())
		k.pass(0)
		cancel()
		synctest.Wait()
		k.hasEvents("StartSecretVersionDelete", arn)
	})
}
