package inventory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func namesOf(t *testing.T, s *testkit.Solo, who testkit.Caller, kind string, in obj) string {
	t.Helper()
	out := call[admin.ListNamesResponse](t, s, who, "List"+kind+"Names", in)
	if out.More {
		return fmt.Sprint(len(out.Names), " and more")
	}
	return strings.Join(out.Names, " ")
}

// The folder has more names than a call looks up, so the answer is complete only if they are skipped.
func TestAFolderIsSkippedOnceItIsFound(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const keys = 1001
	s := testkit.Start(t)
	s.ApplyAll(t, keys, func(i int) fsm.Args { return newKey(keyID(i), "", "") })
	s.ApplyAll(t, 50*keys, func(i int) fsm.Args { return newAlias(fmt.Sprint("prod/pay/c", i), keyID(i%keys)) })
	s.Apply(t, newKey(keyID(keys), "", ""))
	s.Apply(t, newAlias("prod/web", keyID(keys)))
	wantSame(t, "prod/", namesOf(t, s, testkit.Root, "Key", obj{"prefix": "alias/prod/"}), "alias/prod/pay/ alias/prod/web")
	wantSame(t, "prod/pay/", namesOf(t, s, testkit.Root, "Key", obj{"prefix": "alias/prod/pay/"}), "500 and more")
	wantSame(t, "keys below prod/pay/", list(t, s, testkit.Root, obj{"aliasPrefix": "alias/prod/pay/"}).Total, keys)
}

func TestNames(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	do := func(service, op string, in obj) {
		if a := s.Raw(t, testkit.Root, service, op, encode(t, in)); a.Refusal != nil || a.Err != nil {
			t.Fatal(op, a.Refusal, a.Err)
		}
	}
	for _, name := range []string{"a", "a/", "a/b/c", "a/b/d", "a/b0", "gone/x", "half/gone", "half/kept"} {
		do("secretsmanager", "CreateSecret", obj{"Name": name})
		if strings.Contains(name, "gone") {
			do("secretsmanager", "DeleteSecret", obj{"SecretId": name})
		}
	}
	for _, name := range []string{"/p/a", "/p/b/c", "/p/b/d", "plain", "/top"} {
		do("ssm", "PutParameter", obj{"Name": name, "Type": "String", "Value": "v"})
	}
	for _, c := range []struct {
		kind string
		in   obj
		want string
	}{
		{"Key", obj{}, "alias/"},
		{"Key", obj{"prefix": "alias/orders"}, "alias/orders"},
		{"Key", obj{"prefix": "alias/x"}, ""},
		{"Key", obj{"prefix": "\x00"}, ""},
		{"Secret", obj{}, "a a/ half/"},
		{"Secret", obj{"deleted": true}, "a a/ gone/ half/"},
		{"Secret", obj{"prefix": "a/"}, "a/ a/b/ a/b0"},
		{"Parameter", obj{}, "/p/ plain /top"},
		{"Parameter", obj{"prefix": "/p/"}, "/p/a /p/b/"},
	} {
		wantSame(t, c, namesOf(t, s, testkit.Root, c.kind, c.in), c.want)
		wantSame(t, "another account", namesOf(t, s, testkit.Other, c.kind, c.in), "")
		wantSame(t, "another Region", namesOf(t, s, testkit.Root.In("eu-west-1"), c.kind, c.in), "")
	}
	user := newUser(t, s, "bob", allow(`"kms:ListKeys","kms:DescribeKey","secretsmanager:Get*","ssm:Get*"`, everywhere))
	for _, kind := range []string{"Key", "Secret", "Parameter"} {
		wantCode(t, s.Admin(t, user, "List"+kind+"Names", `{}`), "AccessDeniedException")
	}
}
