package commandtest

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	networkCustody = "--api-custody=network"
)

// By default, each custody command is refused over the network, and the command that it prints works on a node without credentials.
func TestCustodyCommandsMoveToANode(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNamedCluster(t, 3)
		endpoint := " --endpoint https://" + balancerAddress
		c.want(cli.ExitOK, "210987654321", "account create --account-id 210987654321"+endpoint)
		c.nodes[0].examine().want("ok cluster n0: api.custody is socket", "ok cluster n2: api.custody is socket")
		c.want(cli.ExitRefused, "^kmsd: This cluster admits nodes only at a node's admin socket. On a node, run: sudo kmsd token create\n$", "token create"+endpoint)
		c.want(cli.ExitRefused, "run: sudo kmsd token create --uses 2\n$", "token create --endpoint=https://"+balancerAddress+" --uses 2 --ca-bundle "+c.env["AWS_CA_BUNDLE"])
		c.want(cli.ExitUsage, "only at a node's admin socket", "token create --no-sign-request"+endpoint)

		for _, step := range []struct {
			on   int
			line string
		}{
			{1, "token create --ttl 10m"},
			{1, "rotate-recovery --rotate-root --json"},
			{1, "backup recipients " + otherRecipient + " --keep-root --yes"},
			{1, "account reset-root 210987654321 --yes"},
			{1, "account close 210987654321 --yes"},
			{1, "account purge 210987654321 --delete-keys --yes"},
			{2, "leave n2 --force --yes"},
			{0, "remove-peer n1 --force --yes"},
			{0, "root-credential reset --yes"},
		} {
			before := c.nodes[0].ask("members").out
			got := c.run(strings.Fields(step.line + endpoint)...)
			_, printed, _ := strings.Cut(strings.TrimSpace(got.err), ", run: sudo kmsd ")
			if got.code != cli.ExitRefused || got.out != "" || printed != step.line {
				t.Fatalf("%s: got %+v", step.line, got)
			}
			if after := c.nodes[0].ask("members").out; strings.Count(after, "\n") != strings.Count(before, "\n") {
				t.Fatalf("%s has changed the members to:\n%s", step.line, after)
			}
			node := c.nodes[step.on]
			node.withoutCredentials()
			node.wantPrinted(node.ask(strings.Fields(printed)...), cli.ExitOK, "")
			if strings.HasPrefix(printed, "leave") || strings.HasPrefix(printed, "remove-peer") {
				endpoint = " --endpoint https://" + c.balancer.nodes[0]
			}
		}
		c.nodes[0].wantPrinted(c.nodes[0].ask("status", "--json"), cli.ExitOK, otherRecipient)
	})
}

// A pod or a node may have credentials for a bucket, which the cluster does not know.
func TestCustodyCommandIgnoresOtherCredentialsOnRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.wantReady(n.https(n.created.CAFile))
		n.useKey("AKIAAAAAAAAAAAAAAAAA", strings.Repeat("x", 40))
		n.wantPrinted(n.ask("token", "create"), cli.ExitRefused, "add --no-sign-request")
		n.wantPrinted(n.ask("token", "create", "--no-sign-request"), cli.ExitOK, "kmsd1")
		n.asRoot()
		n.wantPrinted(n.ask("token", "create"), cli.ExitOK, "kmsd1")
		tokens := n.ask("token", "list").out
		if strings.Count(tokens, "at an admin socket") != 1 || strings.Count(tokens, ":root") != 1 {
			t.Errorf("want an unsigned and a signed token, got:\n%s", tokens)
		}
	})
}

func TestDoctorWarnsOfNetworkCustody(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for name, test := range map[string]struct{ flags, warned []string }{
		"none": {},
		"some": {[]string{networkCustody}, []string{"n0"}},
		"all":  {[]string{networkCustody, networkCustody}, []string{"n0", "n1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var shown, warned []string
				for _, f := range newNamedCluster(t, 2, test.flags...).nodes[1].examine().Findings {
					if !strings.Contains(f.Text, "api.custody") {
						continue
					}
					shown = append(shown, f.Node)
					if f.Level != "ok" {
						warned = append(warned, f.Node)
					}
				}
				if !slices.Equal(shown, []string{"n0", "n1"}) || !slices.Equal(warned, test.warned) {
					t.Errorf("the setting is shown for %q, with warnings for %q", shown, warned)
				}
			})
		})
	}
}

// A profile that was named may belong to another cluster, so it must not lead to an unsigned change of the local one.
func TestCustodyCommandWithAProfileIsNeverUnsigned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		n.wantReady(n.https(n.created.CAFile))
		n.wantPrinted(n.ask("account", "create", "--account-id", "210987654321"), cli.ExitOK, "")
		n.withoutCredentials()
		n.env["AWS_CONFIG_FILE"] = testtext.WriteFile(t, "[profile empty]\nendpoint_url = https://other.example.com\n"+
			"[profile other]\naws_access_key_id = AKIAAAAAAAAAAAAAAAAA\naws_secret_access_key = x\n")
		closeAccount := func(flags ...string) result {
			return n.ask(append([]string{"account", "close", "210987654321", "--yes"}, flags...)...)
		}
		n.wantPrinted(closeAccount("--profile", "empty"), cli.ExitUsage, "needs credentials")
		n.wantPrinted(closeAccount("--profile", "other"), cli.ExitRefused, "UnrecognizedClientException[^\n]*\n$")
		n.wantPrinted(closeAccount("--profile", "other", "--no-sign-request"), cli.ExitUsage, "not with an endpoint or --profile")
		n.asRoot()
		if list := n.ask("account", "list").out; strings.Count(list, admin.AccountActive) != 2 {
			t.Errorf("an account was closed:\n%s", list)
		}
	})
}

// This is the one custody call that needs credentials on a node, and sudo drops them.
func TestRefusedAccountCreationKeepsTheCredentials(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		n.iam("CreateRole", "RoleName", "shared", "AssumeRolePolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"210987654321"}}}`)
		n.asRoot()
		got := n.run("account", "create", "--account-id", "210987654321", "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile)
		n.wantPrinted(got, cli.ExitRefused, "with your credentials in the environment, run: "+
			"sudo --preserve-env=AWS_ACCESS_KEY_ID,AWS_SECRET_ACCESS_KEY,AWS_SESSION_TOKEN kmsd account create")
		n.wantPrinted(n.ask(lastCommand(got.err)...), cli.ExitOK, "210987654321")
	})
}
