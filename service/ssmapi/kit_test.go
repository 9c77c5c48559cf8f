package ssmapi_test

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

type (
	obj  = testkit.JSON
	list = []any
)

const (
	arnPrefix = "arn:aws:ssm:us-east-1:111122223333:parameter"
	rootARN   = "arn:aws:iam::111122223333:root"
	// began is testkit.Began as the API shows it.
	began = 1795521600.345
)

// A client calls Parameter Store as one caller.
type client struct {
	*testkit.Solo
	t   testing.TB
	who testkit.Caller
}

func start(t testing.TB) client { return client{testkit.Start(t), t, testkit.Root} }

func (c client) as(who testkit.Caller) client { return client{c.Solo, c.t, who} }

// user returns the client of a new user with the given statements.
func (c client) user(name string, statements ...obj) client {
	who, _ := c.NewUser(c.t, testkit.Account, name, policy(statements...))
	return c.as(who)
}

func policy(statements ...obj) string {
	return text(obj{"Version": "2012-10-17", "Statement": statements})
}

func allow(action, resource any) obj {
	return obj{"Effect": "Allow", "Action": action, "Resource": resource}
}

func deny(action, resource any) obj { return with(allow(action, resource), "Effect", "Deny") }

func when(statement obj, operator, key string, value any) obj {
	return with(statement, "Condition", obj{operator: obj{key: value}})
}

// with returns a copy of an object with further members, given as names and values.
func with(base obj, members ...any) obj {
	out := obj{}
	maps.Copy(out, base)
	for i := 0; i < len(members); i += 2 {
		out[members[i].(string)] = members[i+1]
	}
	return out
}

func text(value any) string {
	encoded, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(encoded)
}

func (c client) callService(service, op string, in obj) testkit.Answer {
	c.t.Helper()
	a := c.Raw(c.t, c.who, service, op, text(in))
	if a.Err == nil && a.Refusal == nil {
		a.Err = json.Unmarshal(a.Raw, &a.Body)
	}
	if a.Err != nil {
		c.t.Fatalf("%s: %v", op, a.Err)
	}
	return a
}

func (c client) call(op string, in obj) testkit.Answer {
	c.t.Helper()
	return c.callService("ssm", op, in)
}

func (c client) must(op string, in obj) obj {
	c.t.Helper()
	a := c.call(op, in)
	if a.Refusal != nil {
		c.t.Fatalf("%s %.300s: %v", op, text(in), a.Refusal)
	}
	return a.Body
}

// refused checks that a call fails with a code, changes no parameter, and has the given parts in its
// message.
func (c client) refused(op string, in obj, code string, parts ...string) testkit.Answer {
	c.t.Helper()
	before := c.stored()
	a := c.call(op, in)
	if a.Refusal == nil || a.Refusal.Code != code {
		c.t.Errorf("%s %.300s: got %.300s %v, want %s", op, text(in), a.Raw, a.Refusal, code)
		return a
	}
	for _, part := range parts {
		if !strings.Contains(a.Refusal.Message, part) {
			c.t.Errorf("%s %.300s: the message %q lacks %q", op, text(in), a.Refusal.Message, part)
		}
	}
	if diff := cmp.Diff(c.stored(), before); diff != "" {
		c.t.Errorf("%s %.300s: a refusal changed parameters: -got+want:\n%s", op, text(in), diff)
	}
	return a
}

// stored returns the log index of each parameter's last change.
func (c client) stored() map[fsm.ParameterID]uint64 {
	indexes := map[fsm.ParameterID]uint64{}
	for p := range c.Machine.Snapshot().EachParameter() {
		indexes[p.ParameterID] = p.ModIndex
	}
	return indexes
}

func newString(name, value string, members ...any) obj {
	return with(obj{"Name": name, "Value": value, "Type": "String"}, members...)
}

// put creates a String, unless the members say otherwise.
func (c client) put(name, value string, members ...any) obj {
	c.t.Helper()
	return c.must("PutParameter", newString(name, value, members...))
}

func (c client) overwrite(name, value string, members ...any) obj {
	c.t.Helper()
	return c.must("PutParameter", with(obj{"Name": name, "Value": value, "Overwrite": true}, members...))
}

func decrypted(name string) obj { return obj{"Name": name, "WithDecryption": true} }

func (c client) get(name string) obj {
	c.t.Helper()
	return c.must("GetParameter", decrypted(name))["Parameter"].(obj)
}

func (c client) describe(name string) obj {
	c.t.Helper()
	return c.must("DescribeParameters", filtered(filter("Name", "Equals", name)))["Parameters"].(list)[0].(obj)
}

func (c client) label(name string, version int, labels ...string) obj {
	c.t.Helper()
	return c.must("LabelParameterVersion", obj{"Name": name, "ParameterVersion": version, "Labels": labels})
}

func filter(key, option string, values ...string) obj {
	f := obj{"Key": key}
	if option != "" {
		f["Option"] = option
	}
	if values != nil {
		f["Values"] = values
	}
	return f
}

func filtered(filters ...obj) obj { return obj{"ParameterFilters": filters} }

// column returns one member of each parameter in a response.
func column(out obj, member string) list {
	values := list{}
	for _, p := range out["Parameters"].(list) {
		values = append(values, p.(obj)[member])
	}
	return values
}

// all returns one member of each parameter on all pages.
func (c client) all(op string, in obj, member string) list {
	c.t.Helper()
	out := c.must(op, in)
	if token, more := out["NextToken"]; more {
		return append(column(out, member), c.all(op, with(in, "NextToken", token), member)...)
	}
	return column(out, member)
}

// same compares two values as JSON.
func same(t testing.TB, got, want any) {
	t.Helper()
	if got, want := text(got), text(want); got != want {
		t.Errorf("got  %.2000s\nwant %.2000s", got, want)
	}
}
