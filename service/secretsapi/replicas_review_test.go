package secretsapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// wantFindings checks the resources for which a policy review has a code.
func (k *kit) wantFindings(code string, resources ...string) {
	k.t.Helper()
	var got []string
	for _, finding := range k.Findings(k.t) {
		if finding.Code == code {
			got = append(got, finding.Resource)
		}
	}
	if !slices.Equal(got, resources) {
		k.t.Errorf("%s: got %v, want %v", code, got, resources)
	}
}

func TestReviewFindsADenyThatAPromotionLost(t *testing.T) {
	t.Parallel()
	for _, naming := range []func(arn string) obj{
		func(arn string) obj { return obj{"Resource": arn} },
		func(arn string) obj { return obj{"Resource": arn[:len(arn)-6] + "??????"} },
		func(arn string) obj { return when("ArnLike", "secretsmanager:SecretId", arn) },
	} {
		k := start(t)
		arn := k.create("s", replicas(west, "us-west-2"))
		in := func(region string) string { return strings.Replace(arn, testkit.Region, region, 1) }
		denyIn := func(region string) obj { return deny("secretsmanager:GetSecretValue", to("*"), naming(in(region))) }
		k.setPolicy("s", denyIn(west))
		k.wantFindings("other-region-deny")
		k.setPolicy("s", denyIn(testkit.Region))
		k.want(success, root.In("us-west-2"), "StopReplicationToReplica", id("s"))
		k.wantFindings("other-region-deny")

		replica, _ := k.Machine.View().Secret(testkit.Account, west, "s")
		k.Apply(t, fsm.PromoteSecret{Secret: replica.Ref()}) // as before cluster version 10
		k.reads(inWest, id("s"), "value 1")
		k.wantFindings("other-region-deny", in(west))

		k.want(success, inWest, "PutResourcePolicy", id("s", obj{"ResourcePolicy": policy(denyIn("*"))}))
		k.want(denied, inWest, "GetSecretValue", id("s"))
		k.wantFindings("other-region-deny")
	}
}

func TestReviewFindsADenyThatLeavesReplicasUnprotected(t *testing.T) {
	t.Parallel()
	k := start(t)
	const deletion = "secretsmanager:DeleteSecret"
	arn := k.create("s")
	k.setPolicy("s", deny(deletion, to("*")))
	who := k.user("u", allow("*"), deny(deletion), deny("*", when("StringNotEquals", "aws:RequestedRegion", testkit.Region)))
	userARN := "arn:aws:iam::" + testkit.Account + ":user/u"
	k.wantFindings("replica-removal")
	k.must("ReplicateSecretToRegions", id("s", replicas(west)))
	k.wantFindings("replica-removal", userARN, userARN, arn)

	both := obj{"Action": []string{deletion, "secretsmanager:RemoveRegionsFromReplication"}}
	removal := id("s", obj{"RemoveReplicaRegions": []string{west}})
	k.want(denied, k.user("corrected", allow("*"), deny(deletion, both)), "RemoveRegionsFromReplication", removal)
	k.setPolicy("s", deny(deletion, to("*"), both))
	k.want(denied, who, "RemoveRegionsFromReplication", removal)
	k.wantFindings("replica-removal", userARN, userARN)
	k.same(len(k.Events(t, "EndSecretVersionDelete")), 0)
}

func TestReviewFindsADenyOfOnlyTheReplicasRegion(t *testing.T) {
	t.Parallel()
	secretsIn := func(region string) string { return "arn:aws:secretsmanager:" + region + ":*:secret:*" }
	for name, denyIn := range map[string]func(region string) obj{
		"resource": func(region string) obj { return deny("*", obj{"Resource": secretsIn(region)}) },
		"request":  func(region string) obj { return deny("*", when("StringEquals", "aws:RequestedRegion", region)) },
		"secret ID": func(region string) obj {
			return deny("*", when("StringLike", "secretsmanager:SecretId", secretsIn(region)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := start(t)
			k.create("s")
			k.must("ReplicateSecretToRegions", id("s", replicas(west)))
			k.user("replica", allow("*"), denyIn(west))
			k.user("unrelated", allow("*"), denyIn("sa-east-1"))
			primary := k.user("primary", allow("*"), denyIn(testkit.Region))
			corrected := k.user("corrected", allow("*"), denyIn(west), deny("secretsmanager:RemoveRegionsFromReplication"))
			k.wantFindings("replica-removal", "arn:aws:iam::"+testkit.Account+":user/replica")

			removal := id("s", obj{"RemoveReplicaRegions": []string{west}})
			k.want(denied, primary, "RemoveRegionsFromReplication", removal)
			k.want(denied, corrected, "RemoveRegionsFromReplication", removal)
		})
	}
}

func TestRemovalIsRecordedInTheReplicasRegion(t *testing.T) {
	t.Parallel()
	k := start(t)
	name := strings.Repeat("n", 512) // the largest command
	regions := []string{west}
	for i := range 99 {
		regions = append(regions, fmt.Sprint("zz-aa-", i+1))
	}
	k.create(name)
	k.must("ReplicateSecretToRegions", id(name, replicas(regions[:50]...)))
	k.must("ReplicateSecretToRegions", id(name, replicas(regions[50:]...)))
	k.must("RemoveRegionsFromReplication", id(name, obj{"RemoveReplicaRegions": regions[:99]}))
	k.same(len(k.Events(t, "EndSecretVersionDelete")), 99)
	found := string(k.Admin(t, inWest, "SearchEvents", `{"secret":"`+name+`"}`).Raw)
	for _, want := range []string{"EndSecretVersionDelete", "primaryRegion", "principalId", "requestId"} {
		if !strings.Contains(found, want) {
			t.Errorf("a search in the replica's Region lacks %s: %s", want, found)
		}
	}
}
