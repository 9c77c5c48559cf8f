package ssmapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// tags returns the tags with the given keys and values.
func tags(pairs ...string) (out list) {
	for i := 0; i < len(pairs); i += 2 {
		out = append(out, obj{"Key": pairs[i], "Value": pairs[i+1]})
	}
	return out
}

func tagged(name string, members ...any) obj {
	return with(obj{"ResourceType": "Parameter", "ResourceId": name}, members...)
}

func (c client) tagsOf(name string) any {
	c.t.Helper()
	return c.must("ListTagsForResource", tagged(name))["TagList"]
}

func TestTags(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("/a/p", "v", "Tags", tags("a", "1", "b", ""))
	same(t, c.must("AddTagsToResource", tagged("/a/p", "Tags", tags("c", "3", "a", "2"))), obj{})
	same(t, c.must("RemoveTagsFromResource", tagged("/a/p", "TagKeys", list{"c", "absent"})), obj{})
	same(t, c.overwrite("/a/p", "v")["Version"], 2)
	same(t, c.tagsOf("/a/p"), tags("a", "2", "b", ""))

	var many list
	for _, key := range labels(51) {
		many = append(many, tags(key, "")...)
	}
	c.refused("PutParameter", newString("q", "v", "Tags", many), "TooManyTagsError")
	c.refused("AddTagsToResource", tagged("/a/p", "Tags", many[:49]), "TooManyTagsError")
	c.must("AddTagsToResource", tagged("/a/p", "Tags", many[:48]))
	for _, op := range []string{"AddTagsToResource", "RemoveTagsFromResource", "ListTagsForResource"} {
		in := tagged("/a/p", "Tags", tags("a", "1"), "TagKeys", list{"a"})
		c.refused(op, with(in, "ResourceType", "Document"), "InvalidResourceType")
		c.refused(op, with(in, "ResourceId", "/a/q"), "InvalidResourceId")
		c.refused(op, with(in, "ResourceId", "/a/p:1"), "InvalidResourceId")
	}
}

func TestByteQuota(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "v", "Tier", "Advanced", "Tags", tags("a", "b"))
	c.label("p", 1, "a")
	c.Apply(t, fsm.SetConfig{BytesPerAccount: new(uint64(1))})
	const full = "LimitExceededException" // which the protocol layer renames to ParameterLimitExceeded
	c.refused("PutParameter", newString("p", "v", "Overwrite", true), full)
	c.refused("AddTagsToResource", tagged("p", "Tags", tags("c", "d")), full)
	c.refused("LabelParameterVersion", obj{"Name": "p", "Labels": list{"b"}}, full)
	c.must("PutResourcePolicy", obj{"ResourceArn": arnPrefix + "/p", "Policy": shareWithOther("/p")}) // from the reserve
	c.must("RemoveTagsFromResource", tagged("p", "TagKeys", list{"a"}))
	c.must("UnlabelParameterVersion", obj{"Name": "p", "ParameterVersion": 1, "Labels": list{"a"}})
	c.must("DeleteParameter", obj{"Name": "p"})
}

func TestServiceSettings(t *testing.T) {
	t.Parallel()
	c := start(t)
	const id, arn = "/ssm/parameter-store/default-parameter-tier", "arn:aws:ssm:us-east-1:111122223333:servicesetting"
	standard := c.must("GetServiceSetting", obj{"SettingId": id})
	want := obj{"SettingId": id, "SettingValue": "Standard", "LastModifiedDate": 0, "ARN": arn + id, "Status": "Default"}
	same(t, standard["ServiceSetting"], want)

	same(t, c.must("UpdateServiceSetting", obj{"SettingId": arn + id, "SettingValue": "Advanced"}), obj{})
	c.refused("UpdateServiceSetting", obj{"SettingId": id, "SettingValue": "Premium"}, validation)
	same(t, c.must("GetServiceSetting", obj{"SettingId": id})["ServiceSetting"],
		with(want, "SettingValue", "Advanced", "Status", "Customized", "LastModifiedUser", rootARN, "LastModifiedDate", began))
	same(t, c.put("a", "v")["Tier"], "Advanced")
	same(t, c.put("b", "v", "Tier", "Standard")["Tier"], "Standard")
	same(t, c.as(testkit.Root.In("eu-west-1")).put("a", "v")["Tier"], "Standard")
	same(t, c.must("ResetServiceSetting", obj{"SettingId": id}), standard)
	same(t, c.put("c", "v")["Tier"], "Standard")

	c.must("UpdateServiceSetting", obj{"SettingId": "/ssm/parameter-store/high-throughput-enabled", "SettingValue": "true"})
	for _, op := range []string{"GetServiceSetting", "UpdateServiceSetting", "ResetServiceSetting"} {
		c.refused(op, obj{"SettingId": "/ssm/opsinsights/opscenter", "SettingValue": "Enabled"}, "ServiceSettingNotFound")
		c.as(testkit.Other).refused(op, obj{"SettingId": arn + id, "SettingValue": "Advanced"}, denied)
	}
}
