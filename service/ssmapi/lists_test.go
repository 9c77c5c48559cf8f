package ssmapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// startTree returns a client with a small hierarchy.
func startTree(t *testing.T) client {
	c := start(t)
	c.put("top", "v", "Tags", tags("env", "prod", "team", ""))
	c.put("/a", "v", "Tier", "Advanced")
	c.put("/a/list", "v", "Type", "StringList", "Tags", tags("env", "test"))
	c.put("/a/secret", "old", "Type", "SecureString", "KeyId", c.NewAlias(t, "alias/app", c.NewKey(t)))
	c.label("/a/secret", 1, "live")
	c.overwrite("/a/secret", "new", "KeyId", "alias/aws/ssm")
	c.put("/a/b/image", "ami-01234567", "DataType", "aws:ec2:image")
	c.put("/ab/c", "v")
	c.as(testkit.Other).put("/a/foreign", "v")
	return c
}

func (c client) wantNames(op string, in obj, want string) {
	c.t.Helper()
	for _, size := range []int{1, 10} {
		got := fmt.Sprintln(c.all(op, with(in, "MaxResults", size), "Name")...)
		if strings.TrimSpace(got) != want {
			c.t.Errorf("%s %s in pages of %d: got %q, want %q", op, text(in), size, got, want)
		}
	}
}

func TestGetParametersByPath(t *testing.T) {
	t.Parallel()
	c := startTree(t)
	byPath := func(path string, recursive bool, want string, filters ...obj) {
		t.Helper()
		c.wantNames("GetParametersByPath", with(filtered(filters...), "Path", path, "Recursive", recursive), want)
	}
	byPath("/", false, "/a top")
	byPath("/", true, "/a /a/b/image /a/list /a/secret /ab/c top")
	byPath("/a", false, "/a/list /a/secret")
	byPath("/a/", true, "/a/b/image /a/list /a/secret")
	byPath("/a/list", true, "")
	byPath("/a", true, "/a/b/image /a/secret", filter("Type", "", "SecureString", "String"))
	byPath("/a", true, "/a/b/image /a/list", filter("Type", "BeginsWith", "Str"))
	byPath("/a", true, "/a/secret", filter("KeyId", "Equals", "alias/aws/ssm"))
	byPath("/a", true, "", filter("KeyId", "Equals", "alias/app"))
	byPath("/a", true, "/a/secret", filter("KeyId", "Equals", "alias/app"), filter("Label", "", "live"))
	in := obj{"Path": "/a", "WithDecryption": true}
	same(t, c.all("GetParametersByPath", in, "Value"), list{"v", "new"})
	same(t, c.all("GetParametersByPath", with(in, "ParameterFilters", list{filter("Label", "Equals", "live")}), "Value"), list{"old"})
}

func TestDescribeParameters(t *testing.T) {
	t.Parallel()
	c := startTree(t)
	same(t, c.describe("/a/secret"), obj{"Name": "/a/secret", "ARN": arnPrefix + "/a/secret", "Type": "SecureString", "KeyId": "alias/aws/ssm",
		"LastModifiedDate": began, "LastModifiedUser": rootARN, "Version": 2, "Tier": "Standard", "Policies": list{}, "DataType": "text"})
	describe := func(want string, filters ...obj) {
		t.Helper()
		c.wantNames("DescribeParameters", filtered(filters...), want)
	}
	describe("/a /a/b/image /a/list /a/secret /ab/c top")
	describe("/a /ab/c top", filter("Name", "", "top", "/a", "/top", "/missing", "/ab/c"))
	describe("/a/b/image /a/list /a/secret top", filter("Name", "BeginsWith", "/a/l", "t", "/a/"))
	describe("/a/b/image /ab/c", filter("Name", "Contains", "b/"))
	describe("/a top /a/list /a/secret", filter("Name", "Contains", "/", "t"), filter("Path", "", "/a", "/"), filter("Tier", "", "Standard", "Advanced"))
	describe("/a/b/image /a/list /a/secret", filter("Path", "Recursive", "/a/b", "/a"))
	describe("/a/list", filter("Path", "OneLevel", "/a"), filter("Name", "Equals", "/a/list", "/a/b/image"))
	describe("/a", filter("Tier", "Equals", "Advanced"))
	describe("/a/b/image", filter("DataType", "BeginsWith", "aws:"))
	describe("/a/list top", filter("tag:env", ""))
	describe("top", filter("tag:env", "BeginsWith", "p"), filter("tag:team", ""))
	c.wantNames("DescribeParameters", obj{"Filters": list{filter("Name", "", "/a/"), filter("Type", "", "StringList")}}, "/a/list")
}

func TestListRefusals(t *testing.T) {
	t.Parallel()
	c := startTree(t)
	const byPath, describe = "GetParametersByPath", "DescribeParameters"
	for _, bad := range []struct {
		op, code string
		filter   obj
	}{
		{byPath, "InvalidFilterKey", filter("Name", "", "a")},
		{byPath, "InvalidFilterKey", filter("tag:env", "", "a")},
		{byPath, "InvalidFilterOption", filter("Label", "BeginsWith", "a")},
		{byPath, "InvalidFilterValue", filter("Label", "", "a", "b")},
		{describe, "InvalidFilterKey", filter("Label", "", "a")},
		{describe, "InvalidFilterOption", filter("Type", "Contains", "S")},
		{describe, "InvalidFilterOption", filter("Path", "Equals", "/a")},
		{describe, "InvalidFilterValue", filter("Type", "Equals", "Number")},
		{describe, "InvalidFilterValue", filter("Name", "Equals")},
		{describe, validation, filter("Path", "", "a")},
		{describe, validation, filter("Color", "", "a")},
	} {
		c.refused(bad.op, with(filtered(bad.filter), "Path", "/"), bad.code)
	}
	c.refused(describe, filtered(filter("Name", "", "a"), filter("Name", "", "b")), "InvalidFilterKey", "duplicated")
	c.refused(describe, with(filtered(filter("Name", "", "a")), "Filters", list{filter("Name", "", "a")}), validation)
	c.refused(byPath, obj{"Path": "/", "MaxResults": 11}, validation)
	for _, path := range []string{"a", "//", "/a//b", "/a*", arnPrefix + "/a", strings.Repeat("/a", 16)} {
		c.refused(byPath, obj{"Path": path}, validation)
	}
	token := c.must(byPath, obj{"Path": "/a", "MaxResults": 1})["NextToken"]
	c.refused(byPath, obj{"Path": "/a", "Recursive": true, "NextToken": token}, "InvalidNextToken")
	c.refused(byPath, obj{"Path": "/ab", "NextToken": token}, "InvalidNextToken")
	c.refused(describe, obj{"NextToken": token}, "InvalidNextToken")
	c.refused("GetParameterHistory", obj{"Name": "top", "NextToken": "x"}, "InvalidNextToken")
}

func TestFilteredPagesCanBeEmpty(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.fill(250, func(i int) string { return fmt.Sprint("a/", i) })
	c.put("/a/z", "v", "Type", "StringList")
	in := with(filtered(filter("Type", "", "StringList")), "Path", "/a")
	if first := c.must("GetParametersByPath", in); len(column(first, "Name")) > 0 || first["NextToken"] == nil {
		t.Errorf("the first page is %v", first)
	}
	c.wantNames("GetParametersByPath", in, "/a/z")
}

// BenchmarkPageByPath shows that a page costs the same with 100 and with 100,000 parameters.
func BenchmarkPageByPath(b *testing.B) {
	for _, n := range []int{100, 100_000} {
		c := start(b)
		c.fill(n, func(i int) string { return fmt.Sprintf("app/sub%06d/p", i) })
		for i := range 10 {
			c.put(fmt.Sprint("/app/z", i), "v", "Tier", "Advanced")
		}
		for _, query := range []struct{ name, body string }{
			{"recursive", `{"Path":"/app","Recursive":true}`},
			{"one level", `{"Path":"/app"}`},
			{"no match", `{"Path":"/app","Recursive":true,"ParameterFilters":[{"Key":"Type","Values":["StringList"]}]}`},
		} {
			b.Run(fmt.Sprint(query.name, "/", n), func(b *testing.B) {
				for b.Loop() {
					if a := c.Raw(b, testkit.Root, "ssm", "GetParametersByPath", query.body); a.Raw == nil {
						b.Fatal(a.Refusal, a.Err)
					}
				}
			})
		}
	}
}
