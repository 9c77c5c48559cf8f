package ssmapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestResourcePolicyAllowsOnlyReads(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "v", "Tier", "Advanced")
	named, admin := c.user("named", allow("kms:ListKeys", "*")), c.user("admin", allow("ssm:*", "*"))
	share := obj{"ResourceArn": arnPrefix + "/p", "Policy": policy(
		with(allow("ssm:*", "*"), "Principal", obj{"AWS": "arn:aws:iam::111122223333:user/named"}),
		with(deny("ssm:PutParameter", "*"), "Principal", obj{"AWS": "arn:aws:iam::111122223333:user/admin"}))}
	stored := c.must("PutResourcePolicy", share)
	in := with(share, "PolicyId", stored["PolicyId"], "PolicyHash", stored["PolicyHash"], "Name", "p", "Names", list{"p"}, "Path", "/p",
		"ParameterVersion", 1, "Labels", list{"l"}, "ResourceType", "Parameter", "ResourceId", "p", "Tags", tags("a", "b"), "TagKeys", list{"a"})
	for op := range strings.FieldsSeq("GetParameter GetParameters GetParameterHistory") {
		named.must(op, in)
	}
	for op := range strings.FieldsSeq(`GetParametersByPath DeleteParameter DeleteParameters LabelParameterVersion UnlabelParameterVersion
		AddTagsToResource RemoveTagsFromResource ListTagsForResource PutResourcePolicy DeleteResourcePolicy GetResourcePolicies`) {
		named.refused(op, in, denied)
	}
	named.refused("PutParameter", newString("p", "w", "Overwrite", true), denied)
	admin.refused("PutParameter", newString("p", "w", "Overwrite", true), denied, "explicit deny")
	admin.must("DeleteParameter", in)
}

func TestPublicPolicies(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "v", "Tier", "Advanced")
	on, public := obj{"ResourceArn": arnPrefix + "/p"}, with(allow("ssm:GetParameter*", "*"), "Principal", "*")
	for _, statement := range []obj{
		public, with(public, "Principal", obj{"AWS": list{testkit.Account, "*"}}), when(public, "StringLike", "aws:PrincipalAccount", "*"),
	} {
		c.refused("PutResourcePolicy", with(on, "Policy", policy(statement)), "MalformedResourcePolicyDocumentException", "everyone")
	}
	c.must("PutResourcePolicy", with(on, "Policy", policy(when(public, "StringEquals", "aws:PrincipalAccount", testkit.OtherAccount))))
	same(t, c.FindingCodes(t), nil)
	id := fsm.ParameterID{Account: testkit.Account, Region: testkit.Region, Path: "p"}
	c.Apply(t, fsm.ShareParameter{ParameterID: id, PolicyID: "old", Policy: policy(with(public, "Action", "ssm:*"))})
	same(t, c.FindingCodes(t), list{"public-parameter", "unshared-action"})
}

func TestOwnersSeeOnlyTheirPartOfABatch(t *testing.T) {
	t.Parallel()
	c := start(t)
	other, key := c.as(testkit.Other), c.NewKeyOf(t, testkit.Other)
	c.put("p", "v", "Tier", "Advanced")
	c.must("PutResourcePolicy", obj{"ResourceArn": arnPrefix + "/p", "Policy": shareWithOther("/p")})
	other.put("private", "v", "Type", "SecureString", "KeyId", key)
	names := list{"private", " " + arnPrefix + "/p:1", "arn:aws:ssm:us-east-1:444455556666:parameter/private"}
	for range 2 { // the second call fails
		a := other.call("GetParameters", obj{"Names": names, "WithDecryption": true})
		seen := obj{}
		for _, record := range c.RecordsOf(t, a.RequestID) {
			account, all := record["recipientAccountId"].(string), text(record)
			seen[account] = list{record["requestParameters"], len(record["resources"].(list))}
			if account == testkit.Account && (strings.Contains(all, "private") || strings.Contains(all, key)) {
				t.Errorf("the owner sees %s", all)
			}
		}
		same(t, seen, obj{
			testkit.Account:      list{obj{"names": names[1:2], "withDecryption": true}, 1},
			testkit.OtherAccount: list{obj{"names": names, "withDecryption": true}, 2},
		})
		c.MustAs(t, testkit.Other, "DisableKey", obj{"KeyId": key})
	}
}
