package ssmapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const validation = "ValidationException"

func TestPutAndGet(t *testing.T) {
	t.Parallel()
	c := start(t)
	same(t, c.put(" /app/hosts ", "a, b", "Type", "StringList"), obj{"Version": 1, "Tier": "Standard"})
	want := obj{"Name": "/app/hosts", "Type": "StringList", "Value": "a, b", "Version": 1, "LastModifiedDate": began,
		"ARN": arnPrefix + "/app/hosts", "DataType": "text"}
	same(t, c.get("/app/hosts"), want)
	same(t, c.get(arnPrefix+"/app/hosts"), want)
	c.refused("PutParameter", newString("/app/hosts", "c"), "ParameterAlreadyExists",
		"The parameter already exists. To overwrite this value, set the overwrite option in the request to true.")
	same(t, c.refused("GetParameter", decrypted("/app/Hosts"), "ParameterNotFound").Refusal.Message, "")
	c.as(testkit.Other).refused("GetParameter", decrypted("/app/hosts"), "ParameterNotFound")
	c.as(testkit.Root.In("eu-west-1")).refused("GetParameter", decrypted(arnPrefix+"/app/hosts"), validation)
}

func TestLeadingSlashIsOptionalAtTheTop(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("flat", "1")
	c.refused("PutParameter", newString("/flat", "2"), "ParameterAlreadyExists")
	same(t, list{c.get("/flat")["ARN"], c.describe("/flat")["Name"]}, list{arnPrefix + "/flat", "flat"})
}

func TestOverwriteInherits(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "1", "Description", "first", "AllowedPattern", `\d+`)
	c.Advance(time.Second)
	same(t, c.overwrite("p", "1"), obj{"Version": 2, "Tier": "Standard"})
	c.refused("PutParameter", obj{"Name": "p", "Value": "x", "Overwrite": true}, "ParameterPatternMismatchException")
	c.overwrite("p", "x", "Type", "SecureString", "Description", "", "AllowedPattern", "")
	first := obj{"Name": "p", "Type": "String", "LastModifiedDate": began, "LastModifiedUser": rootARN, "Description": "first",
		"Value": "1", "AllowedPattern": `\d+`, "Version": 1, "Labels": list{}, "Tier": "Standard", "Policies": list{}, "DataType": "text"}
	second := with(first, "Version", 2, "LastModifiedDate", began+1)
	third := with(second, "Version", 3, "Type", "SecureString", "KeyId", "alias/aws/ssm", "Value", "x")
	delete(third, "Description")
	delete(third, "AllowedPattern")
	same(t, c.must("GetParameterHistory", decrypted("p")), obj{"Parameters": list{first, second, third}})
}

func TestPutRefusals(t *testing.T) {
	t.Parallel()
	c := start(t)
	longest := "/" + strings.Repeat("n", 1011-len(arnPrefix)-1)
	for _, name := range []string{longest, strings.Repeat("/a", 16), "/a/aws", "A-z_0.9"} {
		c.put(name, strings.Repeat("v", 4096))
	}
	c.put("image", "ami-0123456789abcdef0", "DataType", "aws:ec2:image")
	c.put("braces", "}} {{")
	for _, name := range []string{"a b", "a/b", "/a/", "//a", "/", " ", "é", "a:1", "ssm", "/SSM-x/y", longest + "n", arnPrefix + "/p"} {
		c.refused("PutParameter", newString(name, "v"), validation)
	}
	c.refused("PutParameter", newString("awsome", "v"), validation)
	c.refused("PutParameter", newString("/AWSx/y", "v"), validation)
	c.refused("PutParameter", newString("/AWS/y", "v"), "AccessDeniedException", "No access to reserved parameter name")
	c.refused("PutParameter", newString(strings.Repeat("/a", 17), "v"), "HierarchyLevelLimitExceededException")
	c.refused("PutParameter", obj{"Name": "p", "Value": "v"}, validation, "type is required")
	for part, in := range map[string]obj{
		"length greater than or equal to 1":   newString("p", ""),
		"maximum parameter value of 4096":     newString("p", strings.Repeat("v", 4097)),
		"maximum parameter value of 8192":     newString("p", strings.Repeat("v", 8193), "Tier", "Advanced"),
		"can't nest another parameter":        newString("p", "a{{ssm:b}}"),
		"KeyId":                               newString("p", "v", "KeyId", "alias/a"),
		"enum value set":                      newString("p", "v", "Type", "Number"),
		"data type is not supported":          newString("p", "v", "DataType", "Text"),
		"ID of an AMI":                        newString("p", "v", "DataType", "aws:ec2:image"),
		"must be a SecureString":              newString("p", "v", "DataType", "aws:ssm:integration"),
		"tags and overwrite can't be used":    newString("p", "v", "Overwrite", true, "Tags", tags("a", "b")),
		`can't begin with "aws:"`:             newString("p", "v", "Tags", tags("AWS:a", "b")),
		"only in the advanced-parameter tier": newString("p", "v", "Policies", policies(unchangedFor(1, "Days"))),
	} {
		c.refused("PutParameter", in, validation, part)
	}
}

func TestAllowedPattern(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "100", "AllowedPattern", `\d{1,4}`)
	c.put("q", strings.Repeat("a", 1000), "AllowedPattern", `(?i)^[A-Z]{1,1000}$`)
	c.refused("PutParameter", newString("r", "10000", "AllowedPattern", `\d{1,4}`), "ParameterPatternMismatchException",
		`Parameter value, cannot be validated against allowedPattern: \d{1,4}`)
	for _, pattern := range []string{`a|b`, `(a+)+c`} {
		c.refused("PutParameter", newString("r", strings.Repeat("a", 4000)+"b", "AllowedPattern", pattern), "ParameterPatternMismatchException")
	}
	for _, pattern := range []string{`(`, `a)|(b`, `(?=a)a`, `(.?){1000}`, strings.Repeat(`a{1000}`, 11), `(?i)[B-\x{1E942}]+`} {
		c.refused("PutParameter", newString("r", strings.Repeat("a", 4096), "AllowedPattern", pattern), "InvalidAllowedPatternException")
	}
}

func TestTiers(t *testing.T) {
	t.Parallel()
	c := start(t)
	large := strings.Repeat("v", 8192)
	same(t, c.put("small", "v", "Tier", "Intelligent-Tiering")["Tier"], "Standard")
	same(t, c.put("large", large, "Tier", "Intelligent-Tiering")["Tier"], "Advanced")
	same(t, c.put("watched", "v", "Tier", "Intelligent-Tiering", "Policies", policies(unchangedFor(1, "Days")))["Tier"], "Advanced")
	same(t, c.overwrite("small", "v", "Tier", "Advanced")["Tier"], "Advanced")
	same(t, c.overwrite("small", "v")["Tier"], "Advanced")
	same(t, c.overwrite("small", "v", "Tier", "Intelligent-Tiering")["Tier"], "Advanced")
	c.refused("PutParameter", newString("small", "v", "Overwrite", true, "Tier", "Standard"), validation, "You can't downgrade a parameter")
	same(t, c.all("GetParameterHistory", obj{"Name": "small"}, "Tier"), list{"Standard", "Advanced", "Advanced", "Advanced"})
}

// fill creates n standard parameters.
func (c client) fill(n int, path func(int) string) {
	c.ApplyAll(c.t, n, func(i int) fsm.Args {
		id := fsm.ParameterID{Account: testkit.Account, Region: testkit.Region, Path: path(i)}
		return fsm.PutParameter{Name: "/" + id.Path, Version: fsm.ParameterVersion{
			ParameterID: id, Number: 1, Type: "String", Value: []byte("v"), DataType: "text", Advanced: i >= 10_000,
		}}
	})
}

func TestFullStandardTier(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.fill(10_000, func(i int) string { return fmt.Sprint("p", i) })
	same(t, c.call("PutParameter", newString("more", "v")).Refusal.Code, "ParameterLimitExceeded")
	same(t, c.put("more", "v", "Tier", "Intelligent-Tiering")["Tier"], "Advanced")
	same(t, c.overwrite("p1", "v", "Tier", "Intelligent-Tiering")["Tier"], "Standard")
}

func TestHundredVersions(t *testing.T) {
	t.Parallel()
	c := start(t)
	var versions list
	for i := 1; i <= 101; i++ {
		c.overwrite("p", "v", "Type", "String")
		versions = append(versions, i)
	}
	same(t, c.all("GetParameterHistory", obj{"Name": "p", "MaxResults": 7}, "Version"), versions[1:])
	same(t, column(c.must("GetParameterHistory", obj{"Name": "p"}), "Version"), versions[1:51])
	c.refused("GetParameter", decrypted("p:1"), "ParameterVersionNotFound")
	c.label("p", 2, "keep")
	c.refused("PutParameter", newString("p", "v", "Overwrite", true), "ParameterMaxVersionLimitExceeded",
		"You attempted to create a new version of p by calling the PutParameter API with the overwrite flag. Version 2, the oldest version, can't be deleted")
	c.label("p", 3, "keep")
	same(t, c.overwrite("p", "v")["Version"], 102)
}

func TestDelete(t *testing.T) {
	t.Parallel()
	c := start(t)
	for _, name := range []string{"a", "b", "/c/d"} {
		c.put(name, "1", "Tags", tags("k", "v"))
		c.overwrite(name, "2")
	}
	c.refused("DeleteParameter", obj{"Name": arnPrefix + "/a"}, validation)
	c.refused("DeleteParameter", obj{"Name": "a:1"}, validation)
	same(t, c.must("DeleteParameter", obj{"Name": "a"}), obj{})
	c.refused("DeleteParameter", obj{"Name": "a"}, "ParameterNotFound")
	same(t, c.must("DeleteParameters", obj{"Names": list{"b", "a", "/c/d", "b", "/c/d:1", "/b"}}),
		obj{"DeletedParameters": list{"/b", "/c/d", "b"}, "InvalidParameters": list{"/c/d:1", "a"}})
	same(t, c.must("DeleteParameters", obj{"Names": list{"?"}}), obj{"DeletedParameters": list{}, "InvalidParameters": list{"?"}})
	same(t, c.put("a", "3")["Version"], 1)
	same(t, c.tagsOf("a"), list{})
	same(t, len(c.stored()), 1)
}

// A retry of an SDK call gets the first response, and changes nothing.
func TestRetries(t *testing.T) {
	t.Parallel()
	c := start(t)
	twice := func(op string, in obj) obj {
		t.Helper()
		retrying := c.as(testkit.Root.As(op + text(in)))
		first := retrying.must(op, in)
		before := c.stored()
		same(t, retrying.must(op, in), first)
		if fmt.Sprint(c.stored()) != fmt.Sprint(before) {
			t.Errorf("the retry of %s changed a parameter", op)
		}
		return first
	}
	c.put("p", "1", "Tier", "Advanced")
	c.label("p", 1, "a")
	twice("UnlabelParameterVersion", obj{"Name": "p", "ParameterVersion": 1, "Labels": list{"b", "a"}})
	id := twice("PutResourcePolicy", obj{"ResourceArn": arnPrefix + "/p", "Policy": shareWithOther("/p")})
	twice("DeleteResourcePolicy", with(id, "ResourceArn", arnPrefix+"/p"))
	c.put("q", "1")
	twice("DeleteParameters", obj{"Names": list{"missing", "?", "q"}})
	twice("DeleteParameter", obj{"Name": "p"})
}

// A node resends a write whose outcome it does not know.
func TestResentWritesApplyOnce(t *testing.T) {
	t.Parallel()
	c := start(t)
	key := c.NewKey(t)
	resent := func(op string, in obj) obj {
		c.Lost = func(fsm.Command) error {
			c.Lost = nil
			return awstypes.ErrOutcomeUnknown
		}
		return c.must(op, in)
	}
	same(t, resent("PutParameter", newString("p", "1", "Type", "SecureString", "KeyId", key)), obj{"Version": 1, "Tier": "Standard"})
	same(t, resent("PutParameter", newString("p", "2", "Overwrite", true, "Tier", "Advanced")), obj{"Version": 2, "Tier": "Advanced"})
	same(t, resent("LabelParameterVersion", obj{"Name": "p", "Labels": list{"a", "1"}}), obj{"ParameterVersion": 2, "InvalidLabels": list{"1"}})
	same(t, resent("ResetServiceSetting", obj{"SettingId": throughput})["ServiceSetting"].(obj)["SettingValue"], "false")
	same(t, c.get("p")["Version"], 2)
}

// The request key is stored unencrypted, so it must depend on a key that a reader of the disk lacks.
func TestRequestKeysAllowNoGuessing(t *testing.T) {
	t.Parallel()
	prefixes := map[[8]byte]bool{}
	for range 2 {
		c := start(t).as(testkit.Root.As("constant"))
		c.Fault = func(cmd fsm.Command) error {
			prefixes[[8]byte(cmd.ReqKey[:])] = true
			return nil
		}
		c.put("p", "a")
	}
	same(t, len(prefixes), 2)
}

// Some programs use one invocation ID for many calls, of which the last must win.
func TestRetriesOfAnSDKAddNoVersion(t *testing.T) {
	t.Parallel()
	c := start(t).as(testkit.Root.As("constant"))
	for range 2 {
		same(t, c.put("p", "a", "Type", "SecureString"), obj{"Version": 1, "Tier": "Standard"})
	}
	for _, who := range []client{c.as(testkit.Root.As("another")), c.user("admin", allow("*", "*"))} {
		who.refused("PutParameter", newString("p", "a", "Type", "SecureString"), "ParameterAlreadyExists")
	}
	for i, value := range []string{"b", "b", "c", "c", "b"} {
		same(t, c.overwrite("p", value, "Type", "String")["Version"], 2+i/2)
	}
	same(t, c.get("p")["Value"], "b")
}

func TestOlderClusterRefuses(t *testing.T) {
	t.Parallel()
	c := client{testkit.StartInVersion(t, 6), t, testkit.Root}
	for _, call := range calls {
		c.refused(call.op, call.in, "ServiceUnavailableException", "The cluster is being upgraded.")
	}
}
