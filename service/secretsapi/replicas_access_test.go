package secretsapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestReplicationNeedsThePrimarysKey(t *testing.T) {
	t.Parallel()
	k := start(t)
	key := k.NewKey(t)
	k.must("CreateSecret", obj{"Name": "empty", "KmsKeyId": key})
	k.create("moved") // its version stays readable under the default key
	k.must("UpdateSecret", id("moved", obj{"KmsKeyId": key}))
	keyless, reader := k.user("keyless", allow("secretsmanager:*")), k.user("reader", allow("secretsmanager:*"), allow("kms:Decrypt"))
	eastOnly := k.user("east", allow("*"), deny("*", when("StringEquals", "aws:RequestedRegion", west)))
	for _, name := range []string{"empty", "moved"} {
		for _, who := range []testkit.Caller{keyless, eastOnly} {
			k.want(success, who, "ReplicateSecretToRegions", id(name, replicas(west)))
			k.replicaIs(name, "Failed")
			k.want(noSecret, inWest, "DescribeSecret", id(name))
		}
		k.want(success, reader, "ReplicateSecretToRegions", id(name, replicas(west)))
		k.replicaIs(name, "InSync")
	}
	k.want(success, inWest, "UpdateSecret", id("empty", obj{"KmsKeyId": k.NewKeyOf(t, inWest)}))
	k.want(kmsDenied, keyless.In(west), "UpdateSecret", id("empty", obj{"KmsKeyId": ""}))
}

func TestDenyOnThePrimaryCoversReplicas(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s", replicas(west))
	who, guest := k.user("u", allow("*")), k.user("guest", allow("kms:ListKeys"))
	k.setPolicy("s", deny("secretsmanager:GetSecretValue", to("*"), obj{"Resource": strings.Replace(arn, testkit.Region, west, 1)}))
	k.reads(who, id("s"), "value 1")
	for _, on := range []obj{when("ArnEquals", "secretsmanager:SecretId", arn), {"Resource": arnPrefix + "s-*"}, {"Resource": arn}} {
		k.setPolicy("s", deny("secretsmanager:GetSecretValue", to("*"), on), allow("secretsmanager:DescribeSecret", to("*"), on))
		k.want(denied, who.In(west), "GetSecretValue", id("s"))
		k.want(denied, guest.In(west), "DescribeSecret", id("s"))
	}
	k.want(success, who.In(west), "StopReplicationToReplica", id("s"))
	k.want(success, who.In(west), "ReplicateSecretToRegions", id("s", replicas("us-west-2")))
	k.want(denied, who.In("us-west-2"), "GetSecretValue", id("s"))
	k.RestoreFromBackup(t)
	k.want(denied, inWest, "GetSecretValue", id("s"))
}

func TestEachKeyIsDecidedSeparately(t *testing.T) {
	t.Parallel()
	k := start(t)
	here, there := testkit.ARN(k.NewKey(t)), strings.Replace(testkit.ARN(k.NewKeyOf(t, inWest)), testkit.Region, west, 1)
	who := k.user("u", allow("*"), deny("secretsmanager:*", when("StringNotEquals", "secretsmanager:KmsKeyArn", []string{here, there})))
	good, bad := obj{"Region": west, "KmsKeyId": there}, obj{"Region": "us-west-2"}
	k.want(denied, who, "CreateSecret", obj{"Name": "s", "AddReplicaRegions": []obj{good}})
	k.want(denied, who, "CreateSecret", obj{"Name": "s", "KmsKeyId": here, "AddReplicaRegions": []obj{good, bad}})
	for range 2 {
		k.want(success, who, "CreateSecret", obj{"Name": "s", "KmsKeyId": here, "AddReplicaRegions": []obj{good}, "ClientRequestToken": v(1)})
	}
	k.want(denied, who, "ReplicateSecretToRegions", id("s", obj{"AddReplicaRegions": []obj{good, bad}}))
	k.want(denied, who, "ReplicateSecretToRegions", id("s", obj{"AddReplicaRegions": []obj{bad, good}}))
	k.want(invalid, root, "ReplicateSecretToRegions", id("s", obj{"AddReplicaRegions": []obj{}}))
	byID := k.user("id", allow("*"), deny("secretsmanager:CreateSecret", when("StringNotEquals", "secretsmanager:KmsKeyId", here)))
	k.want(denied, byID, "CreateSecret", obj{"Name": "t", "KmsKeyId": here, "AddReplicaRegions": []obj{bad}})
	barred := k.user("barred", allow("*"), deny("*", when("StringEquals", "secretsmanager:KmsKeyArn", here)))
	k.want(denied, barred, "UpdateSecret", id("s", obj{"KmsKeyId": "arn:aws:kms:us-east-1:444455556666:alias/unknown"}))
}

func TestLargeReplication(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("s")
	k.put("s", 2)
	k.put("s", 3, "blue")
	var regions []string
	for i := range 100 {
		regions = append(regions, fmt.Sprint("zz-aa-", i+1))
	}
	k.same(len(k.kmsCalls(func() { k.want(limitExceeded, root, "ReplicateSecretToRegions", id("s", replicas(regions[:67]...))) })), 0)
	k.same(k.Machine.View().ManagedKeys(testkit.Account), 1)
	k.must("UpdateSecretVersionStage", id("s", obj{"VersionStage": "blue", "RemoveFromVersionId": v(3)}))
	k.must("ReplicateSecretToRegions", id("s", replicas(regions...)))
	k.reads(root.In(regions[99]), id("s"), "value 2")

	for size, most := range map[int]int{64: 100, 512: 50} {
		name := strings.Repeat("n", size)
		k.create(name)
		k.put(name, 2)
		if most < len(regions) {
			k.want(outcome{limitExceeded.code, "The labeled versions"}, root, "ReplicateSecretToRegions", id(name, replicas(regions[:most+1]...)))
		}
		k.want(success, root, "ReplicateSecretToRegions", id(name, replicas(regions[:most]...)))
	}
}

func TestPolicyReview(t *testing.T) {
	t.Parallel()
	k := start(t)
	arn := k.create("s", replicas(west))
	k.setPolicy("s", deny("secretsmanager:GetSecretValue", to("*"), obj{"Resource": arn}), deny("secretsmanager:DeleteSecret", to("*")))
	team := when("StringEquals", "aws:ResourceTag/team", "a")
	k.user("u", allow("*", team), deny("kms:*", team), deny("secretsmanager:*", team), deny("*", when("Null", "secretsmanager:KmsKeyArn", "true")))
	codes := k.FindingCodes(t)
	slices.Sort(codes) // the primary and its replica come in either order
	k.same(codes, []string{"new-secret-tags", "replica-deny", "replica-removal", "secret-key-arn"})
}

func TestReplicasThatAreFarBehindStopNoWrite(t *testing.T) {
	t.Parallel()
	k := start(t)
	var regions []string
	for i := range 30 {
		regions = append(regions, fmt.Sprint("zz-aa-", i+1))
	}
	k.create("s", replicas(regions...))
	local := k.user("local", allow("*"), deny("kms:*", when("StringLike", "aws:RequestedRegion", "zz-*")))
	for i := range 17 {
		k.want(success, local, "PutSecretValue", id("s", obj{"SecretString": "x", "VersionStages": []string{v(i)}}))
	}
	for i := range 10 {
		k.put("s", 2+i)
	}
	k.reads(root.In(regions[29]), id("s"), "value 11")

	keys := k.Machine.View().ManagedKeys(testkit.Account)
	list := []obj{{"Region": west}, {"Region": regions[0], "KmsKeyId": "alias/other"}}
	k.want(badParameter, root, "ReplicateSecretToRegions", id("s", obj{"AddReplicaRegions": list}))
	k.same(k.Machine.View().ManagedKeys(testkit.Account), keys)
}

func TestChangeOfKeyNeedsTheOldKey(t *testing.T) {
	t.Parallel()
	k := start(t)
	key := k.NewKey(t)
	k.must("CreateSecret", obj{"Name": "s", "KmsKeyId": key})
	keyless, reader := k.user("keyless", allow("secretsmanager:*")), k.user("reader", allow("secretsmanager:*"), allow("kms:Decrypt"))
	toDefault := id("s", obj{"KmsKeyId": ""})
	k.want(kmsDenied, keyless, "UpdateSecret", toDefault)
	k.want(success, keyless, "UpdateSecret", id("s", obj{"Description": "d"}))
	k.Must(t, "DisableKey", obj{"KeyId": key})
	k.want(kmsDenied, keyless, "UpdateSecret", toDefault)
	k.want(success, reader, "UpdateSecret", toDefault)
}
