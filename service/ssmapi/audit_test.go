package ssmapi_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// lowerCamel returns a request with the member names that CloudTrail uses.
func lowerCamel(value any) any {
	switch value := value.(type) {
	case obj:
		out := obj{}
		for name, member := range value {
			out[strings.ToLower(name[:1])+name[1:]] = lowerCamel(member)
		}
		return out
	case list:
		out := list{}
		for _, element := range value {
			out = append(out, lowerCamel(element))
		}
		return out
	}
	return value
}

func TestAuditRecords(t *testing.T) {
	t.Parallel()
	c := start(t)
	for _, call := range calls {
		a := c.call(call.op, call.in)
		record, params := c.Record(t, a), call.in
		if call.op == "PutParameter" {
			params = with(params, "Value", "HIDDEN_DUE_TO_SECURITY_REASONS")
		}
		read := strings.HasPrefix(call.op, "Get") || strings.HasPrefix(call.op, "List") || strings.HasPrefix(call.op, "Describe")
		same(t, list{record["eventSource"], record["eventName"], record["readOnly"], record["requestParameters"]},
			list{"ssm.amazonaws.com", call.op, read, lowerCamel(params)})
		var elements any
		if !read && len(a.Body) > 0 && call.op != "ResetServiceSetting" {
			elements = lowerCamel(a.Body)
		}
		same(t, record["responseElements"], elements)
		if call.resource == "parameter/a/p" {
			same(t, record["resources"].(list)[0].(obj)["ARN"], arnPrefix+"/a/p")
		}
	}
}

func TestRecordsListWhatWasRead(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("/a/p", "v")
	c.put("/a/q", "v")
	listed := func(op string, in obj) (names list) {
		for _, resource := range c.Record(t, c.call(op, in))["resources"].(list) {
			names = append(names, strings.TrimPrefix(resource.(obj)["ARN"].(string), arnPrefix))
		}
		return names
	}
	same(t, listed("GetParameters", obj{"Names": list{"/a/p", "/a/q", "/a/p:1"}}), list{"/a/p", "/a/q"})
	same(t, listed("GetParametersByPath", obj{"Path": "/a"}), list{"/a", "/a/p", "/a/q"})
}

func TestKMSCallsAreRecorded(t *testing.T) {
	t.Parallel()
	c := start(t)
	key := c.NewKey(t)
	before := len(c.Records(t))
	c.put("/a/p", "v", "Type", "SecureString", "KeyId", key)
	c.overwrite("/a/p", "v", "Tier", "Advanced", "KeyId", key)
	c.must("GetParameterHistory", decrypted("/a/p"))
	c.must("GetParameter", obj{"Name": "/a/p"})
	counts := map[any]int{}
	for _, record := range c.Records(t)[before:] {
		if record["eventSource"] == "kms.amazonaws.com" {
			counts[record["eventName"]]++
			identity, context := record["userIdentity"].(obj), record["requestParameters"].(obj)["encryptionContext"]
			same(t, list{identity["arn"], identity["invokedBy"], context}, list{rootARN, "ssm.amazonaws.com", obj{"PARAMETER_ARN": arnPrefix + "/a/p"}})
		}
	}
	same(t, list{len(counts), counts["Encrypt"], counts["GenerateDataKey"], counts["Decrypt"]}, list{3, 1, 1, 2})
}

func TestValuesAreNeverRecordedOrQuoted(t *testing.T) {
	t.Parallel()
	c := start(t)
	const value = "canary-7f3a91c2e"
	nobody := c.user("nobody", deny("*", "*"))
	for _, kind := range []string{"String", "StringList", "SecureString"} {
		good := newString("/a/p", value, "Type", kind, "Overwrite", true)
		c.must("PutParameter", good)
		for op, in := range reads() {
			c.must(op, in)
		}
		answers := []testkit.Answer{nobody.call("PutParameter", good), c.Raw(t, c.who, "ssm", "PutParameter", `{"Value":"`+value)}
		for _, change := range []list{
			{"Overwrite", false}, {"Name", ""}, {"Name", "ssm"}, {"AllowedPattern", `\d`}, {"DataType", "aws:ec2:image"}, {"KeyId", "alias/missing"},
			{"Value", value + "{{}}"}, {"Value", list{value}}, {"Value", strings.Repeat(value, 300)}, {"Value", strings.Repeat(value, 600)},
			{"Value", strings.Repeat(value, 6000)},
		} {
			answers = append(answers, c.call("PutParameter", with(good, change...)))
		}
		for i, a := range answers {
			if a.Refusal == nil || strings.Contains(a.Refusal.Message, value) {
				t.Errorf("%s, refusal %d: %.300v", kind, i, a.Refusal)
			}
		}
	}
	for _, form := range []string{value, base64.RawStdEncoding.EncodeToString([]byte(value[:15]))} {
		if n := c.CountInAuditLog(t, form); n > 0 {
			t.Errorf("the audit log has %q %d times", form, n)
		}
	}
}
