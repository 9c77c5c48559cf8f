package commandtest

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestClientCallsEveryProtocol(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newServedNode(t)
		c, ctx := n.api(), t.Context()
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		type input = kmsclient.Input
		for _, name := range []string{"a", "b"} {
			check(c.Call(ctx, "iam:CreateUser", input{"UserName": name, "Tags": []input{{"Key": "k", "Value": "v"}}}, nil))
			check(c.Call(ctx, "ssm:PutParameter", input{"Name": name, "Value": "x", "Type": "String"}, nil))
		}
		var names []string
		type users struct {
			Names []string `xml:"Users>member>UserName"`
		}
		for page, err := range kmsclient.Pages[users](ctx, c, "iam:ListUsers", input{"MaxItems": 1}) {
			check(err)
			names = append(names, page.Names...)
		}
		type parameters struct{ Parameters []struct{ Name string } }
		for page, err := range kmsclient.Pages[parameters](ctx, c, "ssm:DescribeParameters", input{"MaxResults": 1}) {
			check(err)
			for _, p := range page.Parameters {
				names = append(names, p.Name)
			}
		}
		if !slices.Equal(names, []string{"a", "b", "a", "b"}) {
			t.Errorf("the pages have %q", names)
		}
		for _, action := range []string{"kms:ListKeys", "secretsmanager:ListSecrets", "cloudtrail:LookupEvents"} {
			check(c.Call(ctx, action, nil, nil))
		}
		check(errorOf(c.Do(ctx, admin.ListKeyInventory, nil)))
		if caller, err := c.Caller(ctx); caller.Account != n.created.Account {
			t.Errorf("the caller is %v, %v", caller, err)
		}
		err := c.Call(ctx, "iam:CreateUser", input{"UserName": "a"}, nil)
		if kmsclient.Code(err) != "EntityAlreadyExists" || cli.ExitCode(err) != cli.ExitRefused {
			t.Errorf("got %v with exit code %d", err, cli.ExitCode(err))
		}
	})
}

func TestClientRepeatsOnlyWhatTheServerDeduplicates(t *testing.T) {
	t.Parallel()
	repeated := 0
	for _, op := range servedOperations() {
		action := op.Service + ":" + op.Name
		r, err := kmsclient.Encode(action, kmsclient.Input{"Overwrite": true})
		if err != nil || r.Effect == transport.Write || !op.Write {
			continue
		}
		repeated++
		if !op.Once {
			t.Errorf("the client repeats %s, which the server would apply again", action)
		}
	}
	if repeated == 0 {
		t.Error("the client repeats no write")
	}
}
