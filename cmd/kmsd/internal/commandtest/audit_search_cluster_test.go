package commandtest

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testaudit"
)

// A search for an unknown name says so, because empty output would suggest that no such call was
// made.
func TestAuditSearchReportsUnknownNames(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	data := t.TempDir()
	dir, config := filepath.Join(data, "audit"), filepath.Join(data, "kmsd.yaml")
	testaudit.WriteLog(t, dir, testaudit.Record("1", "Decrypt", "bob", 1, false, testaudit.Key), testaudit.Record("2", "DeleteAlias", "ann", 2, false, testaudit.Alias, testaudit.Key),
		testaudit.Record("3", "OfAnotherRelease", "ann", 3, false))
	if err := os.WriteFile(config, []byte("data: /nowhere\naudit: {dir: "+dir+"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args     []string
		code     int
		ids, err string
	}{
		{[]string{data}, cli.ExitFailed, "", "contains no audit log, but " + dir + " does"},
		{[]string{t.TempDir()}, cli.ExitFailed, "", "contains no audit log"},
		{[]string{dir, "--operation=Decrpt"}, cli.ExitUsage, "", `no operation "Decrpt"`},
		{[]string{dir, "--key=alias/ordres"}, cli.ExitUsage, "", `"alias/ordres"`},
		{[]string{dir, "--endpoint=https://localhost"}, cli.ExitUsage, "", "not both"},
		{[]string{dir, "--principal=bbo", "--account=111111111111"}, cli.ExitOK, "", "No audit record mentions the principal \"bbo\".\n"},
		{[]string{dir, "--account=222222222222"}, cli.ExitOK, "", "No audit record mentions the account \"222222222222\".\n"},
		{[]string{dir, "--key=1234abcd", "--principal=bob"}, cli.ExitOK, "", "No audit record mentions the key \"1234abcd\".\n"},
		{[]string{dir, "--key", testaudit.Key, "--principal=bob", "--account=111111111111", "--refused"}, cli.ExitOK, "", ""},
		{[]string{dir, "--principal=bob", "--until=1999-01-01"}, cli.ExitOK, "", ""},
		{[]string{dir, "--key=alias/orders"}, cli.ExitOK, "2 1", ""},
		{[]string{dir, "--operation=OfAnotherRelease"}, cli.ExitOK, "3", ""},
		{[]string{dir, "--operation=rotatekey"}, cli.ExitOK, "", ""},
		{[]string{dir, "--operation=RestoreBackup"}, cli.ExitOK, "", ""},
		{[]string{"--data", data}, cli.ExitOK, "3 2 1", ""},
		{[]string{"--config", config}, cli.ExitOK, "3 2 1", ""},
	} {
		got := runCLI(t, append([]string{"audit", "search"}, tt.args...)...)
		if got.code != tt.code || testaudit.EventIDs(got.out) != tt.ids || !strings.Contains(got.err, tt.err) || tt.err == "" && got.err != "" {
			t.Errorf("%q: got %+v", tt.args, got)
		}
	}
}

// One node answers for all nodes, and each command reports the node that is down.
func TestAuditCommandsCoverAllNodes(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		lead := c.leader()
		asked, dead := c.Nodes[lead], c.except(lead)[0]
		ask := func(what string, ok func(result) bool, args ...string) (got result) {
			t.Helper()
			until(t, what, func() bool {
				got = c.run(append(args, "--endpoint", "http://"+asked.Config().APIListeners[0].Addr().String())...)
				return ok(got)
			})
			return got
		}
		key := c.newKey(asked)
		if _, err := c.retryingClient(asked).CreateAlias(t.Context(), &awskms.CreateAliasInput{AliasName: new("alias/orders"), TargetKeyId: &key}); err != nil {
			t.Fatal(err)
		}
		for _, m := range c.Nodes {
			c.encrypt(m, key)
		}
		search := []string{"audit", "search", "--key=alias/orders", "--operation=encrypt", "--since=-1h"}
		remote := ask("the records of all nodes", func(r result) bool { return r.err == "" && strings.Count(r.out, "\n") >= 3 }, search...)
		// Within one second, records are ordered by the name of their log, and a directory does not
		// know its own log's name.
		sorted := func(r result) result {
			r.out = strings.Join(slices.Sorted(strings.Lines(r.out)), "")
			return r
		}
		if local := runCLI(t, append(search, asked.Config().AuditDir)...); sorted(local) != sorted(remote) {
			t.Errorf("from the directory: %+v\nfrom the node: %+v", local, remote)
		}
		for _, wrong := range []string{"--operation=Decrpt", "--key=alias/ordres"} {
			_, name, _ := strings.Cut(wrong, "=")
			ask("the refusal of "+wrong, func(r result) bool { return r.code == cli.ExitRefused && strings.Contains(r.err, name) }, "audit", "search", wrong)
		}
		ask("the hint about a principal", func(r result) bool {
			return r.code == cli.ExitOK && r.out == "" && strings.Contains(r.err, `No audit record mentions the principal "nobody".`)
		}, "audit", "search", "--principal=nobody")
		ask("complete usage", func(r result) bool { return r.code == cli.ExitOK && !strings.Contains(r.out, "Not counted") }, "usage")
		reads := []string{"audit", "search", "--values-read", "--user=bob"}
		isComplete := func(r result) bool { return r.code == cli.ExitOK && !strings.Contains(r.out, "Not searched") }
		ask("a complete list of reads", isComplete, reads...)
		if err := dead.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		names := func(label string) func(result) bool {
			return func(r result) bool {
				_, line, _ := strings.Cut(r.out+r.err, label)
				return r.code == cli.ExitOK && (strings.Contains(line, dead.Cluster().ID()) || dead.Config().Name != "" && strings.Contains(line, dead.Config().Name))
			}
		}
		ask("search to name the dead node", names("Not searched"), search...)
		ask("usage to name the dead node", names("Not counted"), "usage")
		ask("verify to name the dead node", names("Not compared"), "audit", "verify", "--members", asked.Config().AuditDir)

		tenant := ask("a new account", func(r result) bool { return r.code == cli.ExitOK }, "account", "create", "--json").out
		c.useKey(firstValue(tenant, "accessKeyId"), firstValue(tenant, "secretAccessKey"))
		ask("an account's search to be marked as partial", func(r result) bool {
			return r.code == cli.ExitOK && strings.Contains(r.err, "Not searched: records of this period")
		}, "audit", "search")
		ask("a partial list of reads", func(r result) bool { return strings.Contains(r.out, "Search again when all nodes run") }, reads...)
		c.stop()
		restarted, err := server.StartDev(t.Context(), c.cmd, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		c.DevCluster = restarted
		asked = c.Nodes[0]
		ask("a complete list once all nodes run", isComplete, reads...)
	})
}

// After kmsd recover the survivor's records are counted and found once.
func TestRecordsAfterRecover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		if _, err := n.kms().GenerateRandom(t.Context(), &awskms.GenerateRandomInput{NumberOfBytes: new(int32(1))}); err != nil {
			t.Fatal(err)
		}
		look := func() string {
			search := runCLI(t, "audit", "search", "--config", n.config, "--operation=GenerateRandom")
			return n.ask("usage", "--csv").out + search.out
		}
		before := look()
		n.stop()
		if got := n.run("recover", "--yes", "--config", n.config); got.code != cli.ExitOK {
			t.Fatalf("recover: %+v", got)
		}
		n.serve()
		if after := look(); after != before || strings.Count(before, "\n") < 3 {
			t.Errorf("before:\n%s\nafter:\n%s", before, after)
		}
	})
}
