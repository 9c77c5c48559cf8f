package ssmapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/service/ssmapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestLimitsCountCharacters(t *testing.T) {
	t.Parallel()
	c := start(t)
	standard := strings.Repeat("😀", 4096)
	for kind, tier := range map[string]string{"String": "Standard", "StringList": "Standard", "SecureString": "Advanced"} {
		same(t, c.put(kind, standard, "Type", kind, "Tier", "Intelligent-Tiering")["Tier"], tier)
		c.overwrite(kind, standard+standard, "Tier", "Advanced")
		same(t, c.get(kind)["Value"], standard+standard)
		c.refused("PutParameter", newString("p", standard+"x", "Type", kind), "ValidationException", "4096 characters")
		c.refused("PutParameter", newString("p", standard+standard+"x", "Type", kind, "Tier", "Advanced"), "ValidationException", "8192 characters")
	}
	c.refused("PutParameter", newString("p", strings.Repeat("é", 2049), "Type", "SecureString"), "ValidationException", "4096 bytes")
}

func TestToleratedInput(t *testing.T) {
	t.Parallel()
	c := start(t)
	deepest := strings.Repeat("/a", 15) + "/Top"
	c.put(deepest, "v")
	same(t, c.all("GetParametersByPath", obj{"Path": strings.Repeat("/a", 15)}, "Name"), list{deepest})
	same(t, c.all("DescribeParameters", filtered(filter("Name", "Contains", "tOP")), "Name"), list{deepest})
	same(t, c.all("DescribeParameters", filtered(filter("Name", "BeginsWith", "/A")), "Name"), list{})
	same(t, c.label(deepest, 1, "a b", "l", "a b", "l")["InvalidLabels"], list{"a b"})
	same(t, c.all("GetParameterHistory", obj{"Name": deepest}, "Labels"), list{list{"l"}})
	for _, op := range []string{"GetParameters", "DeleteParameters"} {
		same(t, c.must(op, obj{"Names": list{"bad name", deepest, "bad name"}})["InvalidParameters"], list{"bad name"})
	}
	c.callService("secretsmanager", "CreateSecret", obj{"Name": "db", "SecretString": "s"})
	const reference = "aws/reference/secretsmanager/db"
	same(t, c.get(reference)["Value"], "s")
	same(t, c.all("GetParameters", obj{"Names": list{reference}, "WithDecryption": true}, "Value"), list{"s"})
	c.user("u", allow("*", "*"), deny("ssm:*", arnPrefix+"/"+reference)).refused("GetParameter", decrypted(reference), denied)
}

func TestExpirationIsShownInUTC(t *testing.T) {
	t.Parallel()
	c := start(t)
	for given, shown := range map[string]string{
		"2040-01-01T00:00:00.000Z": "2040-01-01T00:00:00Z", "2040-01-01T01:00:00.5+01:00": "2040-01-01T00:00:00.500Z",
	} {
		c.put("p", "v", "Overwrite", true, "Tier", "Advanced", "Policies", policies(parameterPolicy("Expiration", obj{"Timestamp": given})))
		if got := text(c.describe("p")["Policies"]); !strings.Contains(got, shown) {
			t.Errorf("%s: got %s", given, got)
		}
	}
}

func TestErrorTexts(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("/p", "v")
	const elsewhere = "arn:aws:ssm:eu-west-1:111122223333:parameter/p"
	for _, op := range []string{"GetParameter", "GetParameterHistory"} {
		c.refused(op, obj{"Name": elsewhere}, "ValidationException", "Incorrect region in: "+elsewhere)
	}
	same(t, c.must("GetParameters", obj{"Names": list{elsewhere, "/p"}})["InvalidParameters"], list{elsewhere})
	for _, op := range []string{"PutParameter", "GetParameter", "GetParameterHistory", "DeleteParameter"} {
		c.refused(op, newString("/p/", "v"), "ValidationException", "must not end with slash")
	}
	for _, op := range []string{"LabelParameterVersion", "UnlabelParameterVersion"} {
		c.refused(op, obj{"Name": "/q", "ParameterVersion": 1, "Labels": list{"l"}}, "ParameterNotFound", "/q not found")
	}
	c.refused("GetParameter", obj{"Name": "/p:live"}, "ParameterVersionNotFound", "has the specified label, live")
	c.refused("GetParametersByPath", with(filtered(filter("Name", "", "p")), "Path", "/"), "InvalidFilterKey", "[Type, KeyId, Label]")
}

func TestEveryOperationCanBeRateLimited(t *testing.T) {
	t.Parallel()
	c := start(t)
	limit := func(op string) bool {
		return c.Admin(t, testkit.Root, "SetConfig", text(obj{"throttle": "custom", "rates": obj{"ssm." + op: 1}})).Refusal == nil
	}
	same(t, limit("SendCommand"), false)
	in := newString("p", "v", "Names", list{"p"}, "Path", "/", "ParameterVersion", 1, "Labels", list{"l"}, "ResourceType", "Parameter",
		"ResourceId", "p", "Tags", tags("a", "b"), "TagKeys", list{"a"}, "ResourceArn", arnPrefix+"/p", "Policy", "{}", "PolicyId", "i",
		"PolicyHash", "h", "SettingId", "s", "SettingValue", "v")
	for _, operation := range ssmapi.Operations() {
		if operation.Service == "ssm" {
			same(t, limit(operation.Name), true)
			c.call(operation.Name, in)
			c.refused(operation.Name, in, "ThrottlingException")
		}
	}
}
