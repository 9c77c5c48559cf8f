package ssmapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const denied = "AccessDeniedException"

// calls has a request to each operation, with the end of the ARN that it is authorized on. They
// succeed in this order, except DeleteResourcePolicy, whose ID no policy has.
var calls = []struct {
	op, resource string
	in           obj
}{
	{"PutParameter", "parameter/a/p", newString("/a/p", "v", "Tier", "Advanced")},
	{"GetParameter", "parameter/a/p", obj{"Name": "/a/p:1"}},
	{"GetParameters", "parameter/a/p", obj{"Names": list{"/a/p"}}},
	{"GetParameterHistory", "parameter/a/p", obj{"Name": "/a/p", "MaxResults": 5}},
	{"GetParametersByPath", "parameter/a", obj{"Path": "/a", "Recursive": true}},
	{"DescribeParameters", "", obj{"Shared": false}},
	{"LabelParameterVersion", "parameter/a/p", obj{"Name": "/a/p", "Labels": list{"a"}}},
	{"UnlabelParameterVersion", "parameter/a/p", obj{"Name": "/a/p", "ParameterVersion": 1, "Labels": list{"a"}}},
	{"AddTagsToResource", "parameter/a/p", tagged("/a/p", "Tags", tags("a", "b"))},
	{"ListTagsForResource", "parameter/a/p", tagged("/a/p")},
	{"RemoveTagsFromResource", "parameter/a/p", tagged("/a/p", "TagKeys", list{"a"})},
	{"PutResourcePolicy", "parameter/a/p", obj{"ResourceArn": arnPrefix + "/a/p", "Policy": shareWithOther("/a/p")}},
	{"GetResourcePolicies", "parameter/a/p", obj{"ResourceArn": arnPrefix + "/a/p"}},
	{"DeleteResourcePolicy", "parameter/a/p", obj{"ResourceArn": arnPrefix + "/a/p", "PolicyId": "x", "PolicyHash": "y"}},
	{"DeleteParameter", "parameter/a/p", obj{"Name": "/a/p"}},
	{"DeleteParameters", "parameter/a/p", obj{"Names": list{"/a/p"}}},
	{"GetServiceSetting", "servicesetting" + throughput, obj{"SettingId": throughput}},
	{"UpdateServiceSetting", "servicesetting" + throughput, obj{"SettingId": throughput, "SettingValue": "true"}},
	{"ResetServiceSetting", "servicesetting" + throughput, obj{"SettingId": throughput}},
}

const throughput = "/ssm/parameter-store/high-throughput-enabled"

func TestEachOperationNeedsItsAction(t *testing.T) {
	t.Parallel()
	c := start(t)
	for _, call := range calls {
		action, resource := "ssm:"+call.op, "*"
		if call.resource != "" {
			resource = strings.TrimSuffix(arnPrefix, "parameter") + call.resource
		}
		others := c.user("not-"+call.op, obj{"Effect": "Allow", "NotAction": action, "Resource": "*"})
		others.refused(call.op, call.in, denied, "is not authorized to perform: "+action+" on resource: "+resource)
		if e := c.user(call.op, allow(action, resource)).call(call.op, call.in).Refusal; e != nil && e.Code != "ResourcePolicyNotFoundException" {
			t.Errorf("%s: %v", call.op, e)
		}
	}
}

func TestOneDeniedNameFailsABatch(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("/a/p", "v")
	c.put("/b/p", "v")
	app := c.user("app", allow("ssm:*", arnPrefix+"/a/*"))
	for _, op := range []string{"GetParameters", "DeleteParameters"} {
		for _, names := range []list{{"/a/p", "/b/p"}, {"/b/p", "/a/p"}, {"/a/p", "/b/missing"}} {
			app.refused(op, obj{"Names": names}, denied, arnPrefix+"/b/")
		}
	}
}

func TestPathIsAuthorizedAlone(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("/a/b/p", "v")
	recursive := obj{"Path": "/a", "Recursive": true}
	trusting := c.user("trusting", allow("ssm:*", "*"), deny("ssm:*", arnPrefix+"/a/b/*"))
	trusting.refused("GetParameter", decrypted("/a/b/p"), denied)
	same(t, trusting.all("GetParametersByPath", recursive, "Value"), list{"v"})

	careful := c.user("careful", when(allow("ssm:*", "*"), "StringEquals", "ssm:Recursive", "false"))
	careful.refused("GetParametersByPath", recursive, denied)
	careful.must("GetParametersByPath", obj{"Path": "/a"})

	c.put("/a", "v", "Tags", tags("team", "red"))
	c.user("red", when(allow("ssm:*", "*"), "StringEquals", "aws:ResourceTag/team", "red")).refused("GetParametersByPath", recursive, denied)
}

func TestConditionKeys(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("red", "v", "Tags", tags("team", "red"))
	c.put("blue", "v", "Tags", tags("team", "blue"))
	red, blue := newString("red", "v", "Overwrite", true), newString("blue", "v", "Overwrite", true)
	watched := newString("c", "v", "Tier", "Advanced", "Policies", policies(unchangedFor(1, "Days")))
	for i, test := range []struct {
		key, value, op   string
		matches, differs obj
	}{
		{"ssm:Overwrite", "true", "PutParameter", red, newString("a", "v")},
		{"ssm:Policies", "true", "PutParameter", watched, newString("b", "v", "Policies", "[]")},
		{"aws:ResourceTag/team", "red", "PutParameter", red, blue},
		{"ssm:resourceTag/team", "red", "GetParameter", decrypted("red:1"), decrypted("blue")},
		{"ssm:resourceTag/team", "red", "GetParameters", obj{"Names": list{"blue", "red"}}, obj{"Names": list{"blue"}}},
		{"aws:RequestTag/a", "1", "PutParameter", newString("d", "v", "Tags", tags("a", "1")), newString("d", "v", "Tags", tags("a", "2"))},
		{"aws:TagKeys", "a", "AddTagsToResource", tagged("red", "Tags", tags("a", "")), tagged("red", "Tags", tags("b", ""))},
		{"aws:TagKeys", "a", "RemoveTagsFromResource", tagged("red", "TagKeys", list{"a"}), tagged("red", "TagKeys", list{"b"})},
	} {
		user := c.user(labels(i + 1)[i], allow("ssm:*", "*"), when(deny("ssm:*", "*"), "ForAnyValue:StringEquals", test.key, test.value))
		user.refused(test.op, test.matches, denied)
		user.must(test.op, test.differs)
	}
	c.user("untagging", allow("ssm:PutParameter", "*")).refused("PutParameter", newString("e", "v", "Tags", tags("a", "")), denied, "ssm:AddTagsToResource")
}

func shareWithOther(name string) string {
	return policy(with(allow("ssm:*", arnPrefix+name), "Principal", obj{"AWS": "arn:aws:iam::444455556666:root"}))
}

func TestResourcePolicies(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "v", "Tier", "Advanced")
	c.put("standard", "v")
	c.put("default-key", "v", "Tier", "Advanced", "Type", "SecureString")
	on := obj{"ResourceArn": arnPrefix + "/p"}
	put := with(on, "Policy", shareWithOther("/p"))
	for _, arn := range []string{arnPrefix + "/standard", arnPrefix + "/default-key", arnPrefix + "/p:1", "/not/an/arn/of/a/parameter"} {
		c.refused("PutResourcePolicy", with(put, "ResourceArn", arn), "ResourcePolicyInvalidParameterException")
	}
	c.refused("PutResourcePolicy", with(put, "PolicyId", "x"), "ResourcePolicyInvalidParameterException")
	c.refused("PutResourcePolicy", with(put, "Policy", shareWithOther(strings.Repeat("p", 1000))), "ResourcePolicyLimitExceededException")
	for _, bad := range []string{"{", policy(allow("ssm:*", "*")), policy(with(allow("ssm:*", "*"), "Principal", obj{"AWS": "arn:aws:iam::111122223333:user/nobody"}))} {
		c.refused("PutResourcePolicy", with(put, "Policy", bad), "MalformedResourcePolicyDocumentException")
	}
	same(t, c.must("GetResourcePolicies", on), obj{"Policies": list{}})

	first := c.must("PutResourcePolicy", put)
	c.refused("PutResourcePolicy", put, "ResourcePolicyLimitExceededException")
	update := with(put, "Policy", shareWithOther("/*"), "PolicyId", first["PolicyId"], "PolicyHash", first["PolicyHash"])
	second := c.must("PutResourcePolicy", update)
	same(t, c.must("GetResourcePolicies", on), obj{"Policies": list{with(second, "PolicyId", first["PolicyId"], "Policy", shareWithOther("/*"))}})
	for _, op := range []string{"PutResourcePolicy", "DeleteResourcePolicy"} {
		c.refused(op, update, "ResourcePolicyConflictException")
		c.refused(op, with(update, "PolicyId", "other"), "ResourcePolicyNotFoundException")
		c.refused(op, with(update, "ResourceArn", arnPrefix+"/missing"), "ResourceNotFoundException")
	}
	c.must("DeleteResourcePolicy", with(update, "PolicyHash", second["PolicyHash"]))
	same(t, c.must("GetResourcePolicies", on), obj{"Policies": list{}})
}

func TestSharing(t *testing.T) {
	t.Parallel()
	c := start(t)
	other, key, arn := c.as(testkit.Other), c.NewKey(t), arnPrefix+"/p"
	missing := other.refused("GetParameter", obj{"Name": arn}, denied).Refusal.Message
	c.put("p", "v", "Tier", "Advanced", "Type", "SecureString", "KeyId", key)
	other.refused("GetParameter", obj{"Name": arn}, denied, missing)

	c.must("PutResourcePolicy", obj{"ResourceArn": arn, "Policy": shareWithOther("/*")})
	other.refused("GetParameter", decrypted(arn), denied, "kms:Decrypt")
	c.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy(with(allow("kms:*", "*"), "Principal", obj{"AWS": list{testkit.Account, testkit.OtherAccount}}))})
	same(t, list{other.get(arn)["Name"], other.get(arn + ":1")["Value"]}, list{"p", "v"})
	same(t, other.all("GetParameterHistory", decrypted(arn), "Value"), list{"v"})
	same(t, other.all("GetParameters", obj{"Names": list{"p", arn}, "WithDecryption": true}, "Value"), list{"v"})
	same(t, other.all("DescribeParameters", obj{"Shared": true}, "Name"), list{})
	other.refused("AddTagsToResource", tagged(arn, "Tags", tags("a", "b")), denied)
	other.refused("DeleteParameters", obj{"Names": list{"p", arn}}, denied)
	other.refused("GetResourcePolicies", obj{"ResourceArn": arn}, denied)
	stranger, _ := c.NewUser(t, testkit.OtherAccount, "stranger")
	c.as(stranger).refused("GetParameter", obj{"Name": arn}, denied)
}

func TestClosedAccountSharesNothing(t *testing.T) {
	t.Parallel()
	c := start(t)
	other, arn := c.as(testkit.Other), "arn:aws:ssm:us-east-1:444455556666:parameter/p"
	other.put("p", "v", "Tier", "Advanced")
	other.must("PutResourcePolicy", obj{"ResourceArn": arn, "Policy": policy(with(allow("ssm:*", arn), "Principal", obj{"AWS": testkit.Account}))})
	c.get(arn)
	c.Apply(t, fsm.CloseAccount{ID: testkit.OtherAccount})
	c.refused("GetParameter", decrypted(arn), denied)
	c.refused("GetParameters", obj{"Names": list{"own", arn}}, denied)
}

// A call that removed its caller's permission succeeds again when an SDK retries it.
func TestRetriesOfSelfRevocations(t *testing.T) {
	t.Parallel()
	c := start(t)
	for op, in := range map[string]obj{
		"AddTagsToResource":      tagged("p", "Tags", tags("open", "no")),
		"RemoveTagsFromResource": tagged("p", "TagKeys", list{"open"}),
		"PutResourcePolicy":      {"ResourceArn": arnPrefix + "/p", "Policy": policy(with(deny("ssm:Put*", "*"), "Principal", "*"))},
		"DeleteParameter":        {"Name": "p"},
	} {
		c.put("p", "v", "Tier", "Advanced", "Tags", tags("open", "yes"))
		user := c.user(op, when(allow("ssm:*", "*"), "StringEquals", "aws:ResourceTag/open", "yes"))
		retrying := user.as(user.who.As("one"))
		same(t, retrying.must(op, in), retrying.must(op, in))
		user.refused(op, in, denied)
		c.must("DeleteParameters", obj{"Names": list{"p"}})
	}
}
