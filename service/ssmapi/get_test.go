package ssmapi_test

import (
	"fmt"
	"testing"
)

func TestSelectors(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("/a/p", "one")
	c.overwrite("/a/p", "two")
	c.label("/a/p", 1, "live")
	for _, selector := range []string{":1", ":01", ":live"} {
		for _, name := range []string{"/a/p", arnPrefix + "/a/p"} {
			p := c.get(name + selector)
			same(t, list{p["Name"], p["Selector"], p["Value"], p["ARN"]}, list{"/a/p", selector, "one", arnPrefix + "/a/p"})
		}
	}
	c.refused("GetParameter", decrypted("/a/p:Live"), "ParameterVersionNotFound", "label, Live")
	for _, version := range []string{"0", "3", "99999999999999999999", "1x"} {
		c.refused("GetParameter", decrypted("/a/p:"+version), "ParameterVersionNotFound",
			"Systems Manager could not find version "+version+" of /a/p. Verify the version and try again.")
	}
	for _, name := range []string{"/a/p:", "/a/p:1:2", "/a/p:a b"} {
		c.refused("GetParameter", decrypted(name), validation,
			"Invalid parameter name. Please use correct syntax for referencing a version/label  <name>:<version/label>")
	}
	c.refused("GetParameter", decrypted("/a/q:1"), "ParameterNotFound")
	c.refused("GetParameter", decrypted("a/p"), validation)
	c.refused("GetParameterHistory", decrypted("/a/p:1"), validation)
	c.refused("GetParameterHistory", decrypted("/a/q"), "ParameterNotFound")
}

func TestGetParameters(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("b", "b1", "Type", "SecureString")
	c.overwrite("b", "b2")
	c.put("a", "a1")
	out := c.must("GetParameters", obj{"Names": list{"z", "b:1", "b", "a", "b", "a:2", "?", "a:"}, "WithDecryption": true})
	same(t, column(out, "Value"), list{"a1", "b2", "b1"})
	same(t, out["InvalidParameters"], list{"?", "a:", "a:2", "z"})
	same(t, c.must("GetParameters", obj{"Names": list{"a"}})["InvalidParameters"], list{})
	c.refused("GetParameters", obj{"Names": list{}}, validation)
	c.refused("GetParameters", obj{"Names": labels(11)}, validation)
}

func labels(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("l", i))
	}
	return names
}

func TestLabels(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "1")
	c.overwrite("p", "2")
	history := func() list { return c.all("GetParameterHistory", obj{"Name": "p"}, "Labels") }
	same(t, c.must("LabelParameterVersion", obj{"Name": "p", "Labels": list{"a", "1a", "AWSa", "ssm", "a b", "B._-9", "a"}}),
		obj{"InvalidLabels": list{"1a", "AWSa", "ssm", "a b"}, "ParameterVersion": 2})
	same(t, c.label("p", 1, "a"), obj{"InvalidLabels": list{}, "ParameterVersion": 1})
	same(t, history(), list{list{"a"}, list{"B._-9"}})

	c.refused("LabelParameterVersion", obj{"Name": "p", "Labels": labels(10)}, "ParameterVersionLabelLimitExceeded")
	same(t, c.must("UnlabelParameterVersion", obj{"Name": "p", "ParameterVersion": 2, "Labels": list{"a", "B._-9", "B._-9"}}),
		obj{"RemovedLabels": list{"B._-9"}, "InvalidLabels": list{"a"}})
	c.label("p", 2, labels(10)...)
	c.label("p", 2, "l0")
	same(t, history(), list{list{"a"}, labels(10)})

	for _, op := range []string{"LabelParameterVersion", "UnlabelParameterVersion"} {
		in := obj{"Name": "p", "ParameterVersion": 1, "Labels": list{"a"}}
		c.refused(op, with(in, "ParameterVersion", 3), "ParameterVersionNotFound")
		c.refused(op, with(in, "ParameterVersion", -1), "ParameterVersionNotFound")
		c.refused(op, with(in, "Name", "q"), "ParameterNotFound")
		c.refused(op, with(in, "Name", arnPrefix+"/p"), validation)
	}
	c.refused("UnlabelParameterVersion", obj{"Name": "p", "Labels": list{"a"}}, validation)
}
