package commandtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/aws"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

// TestClusterSettingsDocument compares docs/reference/configuration.md with the settings of
// the cluster.
func TestClusterSettingsDocument(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	for _, s := range admincmd.ClusterSettings {
		b.WriteString("### `" + s.Name + "`\n\n" + linkPages(s.Help) + " Values: " + s.Value + ". Default: `" + s.Default + "`.\n\n")
	}
	wantSection(t, manual.Configuration, "the settings of the cluster", b.String())
}

// TestRequestQuotasDocument compares docs/reference/limits.md with AWS's request quotas.
func TestRequestQuotasDocument(t *testing.T) {
	t.Parallel()
	quotas := map[uint32][]string{}
	var figures []uint32
	for _, r := range service.AWSRates() {
		if quotas[r.Milli] == nil {
			figures = append(figures, r.Milli)
		}
		quotas[r.Milli] = append(quotas[r.Milli], "`"+r.Quota+"`")
	}
	slices.SortFunc(figures, func(a, b uint32) int { return cmp.Compare(b, a) })
	var b strings.Builder
	b.WriteString("| AWS's rate per second | quotas |\n|---|---|\n")
	for _, f := range figures {
		b.WriteString("| " + admin.Rate(f).String() + " | " + strings.Join(quotas[f], ", ") + " |\n")
	}
	wantSection(t, manual.Limits, "the request quotas", b.String())
}

// TestClusterConfig changes the settings of a running node.
func TestClusterConfig(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		table := func(keys, aliases, throttle string) string {
			return regexp.QuoteMeta("quota.keys-per-region  "+keys+"\nquota.aliases-per-key  "+aliases+"\nquota.account-bytes    128MiB\nquota.cluster-bytes    512MiB\nlease.mode             on\nstale-reads            off\nregions                all\nxks.routes             none\nrotation.functions     none\nthrottle               "+throttle) + `\n`
		}
		n.want(cli.ExitOK, table("100000", "50", "off"), "", "config", "get")
		n.want(cli.ExitOK, table("7", "50", "off"), "", "config", "set", "quota.keys-per-region=7")
		n.want(cli.ExitOK, table("7", "60", "aws"), "", "config", "set", "throttle=aws", "quota.aliases-per-key=60")
		n.throttledAt(5)
		rates := n.configJSON("config", "get").Rates
		if len(rates) != 70 || rates["GetParametersForImport"] != 250 || rates["symmetric"] != 10_000_000 {
			t.Errorf("AWS's rates are %v", rates)
		}

		file := testtext.WriteFile(t, "# Requests per second.\nCreateAlias: 2\n\"GenerateDataKeyPair.RSA_4096\": 0.1\nsymmetric: 1000.0\n")
		custom := regexp.MustCompile(` +`).ReplaceAllString(table("7", "60", "custom"), " +") // the rates widen the first column
		custom += regexp.QuoteMeta("  CreateAlias                   2\n  GenerateDataKeyPair.RSA_4096  0.1\n  symmetric                     1000\n")
		n.want(cli.ExitOK, custom, "", "config", "set", "throttle="+file, "--yes")
		n.throttledAt(2)
		n.want(cli.ExitOK, custom, "", "config", "get")
		set := n.configJSON("config", "set", "quota.keys-per-region=100000")
		if set.KeysPerRegion != 100_000 || set.AliasesPerKey != 60 || set.Throttle != "custom" || len(set.Rates) != 3 {
			t.Errorf("config set --json: %+v", set)
		}

		// The rates that --json prints are a valid file of rates.
		text, err := json.Marshal(rates)
		if err != nil {
			t.Fatal(err)
		}
		if got := n.configJSON("config", "set", "throttle="+testtext.WriteFile(t, string(text))).Rates; fmt.Sprint(got) != fmt.Sprint(rates) {
			t.Errorf("got %v, want %v", got, rates)
		}
		n.want(cli.ExitRefused, "", `kmsd: ValidationException: There is no request quota "CreateKeys"\.\n`, "config", "set", "throttle="+testtext.WriteFile(t, "CreateKeys: 5\n"), "--yes")
		n.want(cli.ExitOK, table("100000", "60", "off"), "", "config", "set", "throttle=off")
		if got := n.configJSON("config", "set", "regions=us-east-1,eu-west-1").Regions; !slices.Equal(got, []string{"eu-west-1", "us-east-1"}) {
			t.Errorf("the Regions are %v", got)
		}
		if got := n.configJSON("config", "set", "regions=all").Regions; len(got) != 0 {
			t.Errorf("with regions=all they are %v", got)
		}
		if got := n.configJSON("config", "set", "lease.mode=off").LeaseMode; got != "off" {
			t.Errorf("lease.mode is %q, want off", got)
		}
		n.want(cli.ExitOK, `(?s).*\nLease +off: every read asks the leader\n.*`, "", "status")
		if got := n.configJSON("config", "set", "lease.mode=on").LeaseMode; got != "on" {
			t.Errorf("lease.mode is %q, want on", got)
		}
		n.wantConfigRecords()
	})
}

// wantConfigRecords checks that the audit log has the changes that TestClusterConfig makes.
func (n *testNode) wantConfigRecords() {
	t := n.t
	t.Helper()
	records, err := filepath.Glob(filepath.Join(n.data, "audit", "*.jsonl"))
	if err != nil || len(records) == 0 {
		t.Fatalf("%v, %v", records, err)
	}
	log, err := os.ReadFile(records[0])
	if err != nil || strings.Count(string(log), `"eventName":"SetConfig"`) != 11 || !strings.Contains(string(log), `"rates":{"CreateAlias":"2","GenerateDataKeyPair.RSA_4096":"0.1","symmetric":"1000"}`) {
		t.Errorf("the audit log does not show the changes: %v", err)
	}
}

// configJSON runs a command that prints the settings as JSON.
func (n *testNode) configJSON(args ...string) (s admin.Settings) {
	n.t.Helper()
	got := n.ask(append(args, "--json")...)
	dec := json.NewDecoder(strings.NewReader(got.out))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&s); err != nil || got.code != cli.ExitOK || got.err != "" {
		n.t.Errorf("%q: got %+v, %v", args, got, err)
	}
	return s
}

// throttledAt sends a burst of writes and checks that at least rate of them pass before
// one is throttled.
func (n *testNode) throttledAt(rate int64) {
	n.t.Helper()
	alias, missing := "alias/x", "1234abcd-12ab-34cd-56ef-1234567890ab"
	client := n.kmsOf(aws.NopRetryer{})
	var passed atomic.Int64
	var throttled atomic.Bool
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			for !throttled.Load() && passed.Load() < 1000 {
				_, err := client.CreateAlias(n.t.Context(), &awskms.CreateAliasInput{AliasName: &alias, TargetKeyId: &missing})
				if err != nil && strings.Contains(err.Error(), "ThrottlingException: You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.") {
					throttled.Store(true)
				} else if outcomeOf(err) == denied { // there is no such key
					passed.Add(1)
				}
			}
		})
	}
	all.Wait()
	if got := passed.Load(); !throttled.Load() || got < rate {
		n.t.Errorf("%d calls pass, want %d", got, rate)
	}
}

// TestClusterConfigUsage checks the usage errors that are reported before any node is contacted.
func TestClusterConfigUsage(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.useKey("AKIAIOSFODNN7EXAMPLE", "")
	rates := func(text string) string { return "throttle=" + testtext.WriteFile(t, text) }
	const bad = "a rate is a number of requests per second, such as 5 or 0.25, with at most three decimal places"
	for _, tt := range []struct {
		args []string
		want string
	}{
		{nil, `expected "<setting> ..."`},
		{[]string{"quota=5"}, `unknown cluster setting "quota"; the settings are quota.keys-per-region, quota.aliases-per-key, quota.account-bytes, quota.cluster-bytes, lease.mode, stale-reads, regions, xks.routes, rotation.functions, throttle`},
		{[]string{"throttle=aws", "Throttle=off"}, `unknown cluster setting "Throttle"`},
		{[]string{"throttle"}, "throttle needs a value: throttle=VALUE"},
		{[]string{"throttle=off", "throttle=aws"}, "throttle is given twice"},
		{[]string{"quota.keys-per-region=0"}, "quota.keys-per-region: must be a number from 1 to 10000000"},
		{[]string{"quota.keys-per-region=10000001"}, "quota.keys-per-region: must be a number from 1 to 10000000"},
		{[]string{"quota.keys-per-region=many"}, "quota.keys-per-region: must be a number from 1 to 10000000"},
		{[]string{"quota.account-bytes=0"}, "quota.account-bytes: must be a size from 1 byte to 1TiB"},
		{[]string{"quota.account-bytes=5MB"}, "quota.account-bytes: must be a size from 1 byte to 1TiB"},
		{[]string{"quota.cluster-bytes=1025GiB"}, "quota.cluster-bytes: must be a size from 1 byte to 1TiB"},
		{[]string{"lease.mode=maybe"}, "lease.mode: must be on or off"},
		{[]string{"quota.aliases-per-key="}, "quota.aliases-per-key: must be a number from 1 to 100000"},
		{[]string{"quota.aliases-per-key=100001"}, "quota.aliases-per-key: must be a number from 1 to 100000"},
		{[]string{"throttle=on"}, "throttle: must be off, aws or a file of request rates: open on: no such file or directory"},
		{[]string{"throttle="}, "throttle: must be off, aws or a file of request rates: open : no such file or directory"},
		{[]string{rates("")}, "contains no quotas"},
		{[]string{rates("{}")}, "contains no quotas"},
		{[]string{rates("- CreateKey")}, "line 1, column 1: "},
		{[]string{rates("CreateKey: 5\nCreateKey: 6\n")}, "already defined"},
		{[]string{rates("CreateKey: fast")}, "CreateKey: " + bad},
		{[]string{rates("CreateKey: '5'")}, "CreateKey: " + bad},
		{[]string{rates("CreateKey: -5")}, "CreateKey: " + bad},
		{[]string{rates("CreateKey: .inf")}, "CreateKey: " + bad},
		{[]string{rates("CreateKey: .nan")}, "CreateKey: " + bad},
		{[]string{rates("CreateKey: 0.0101")}, "CreateKey: " + bad},
		{[]string{rates("CreateKey:")}, "CreateKey: " + bad},
		{[]string{rates("CreateKey: {rate: 5}")}, "CreateKey: " + bad},
		{[]string{rates("CreateKey: 0.009")}, "CreateKey: must be from 0.01 to 1000000 requests per second"},
		{[]string{rates("CreateKey: 0")}, "CreateKey: must be from 0.01 to 1000000 requests per second"},
		{[]string{rates("CreateKey: 1000001")}, "CreateKey: must be from 0.01 to 1000000 requests per second"},
		{[]string{rates(strings.Repeat("# long\n", 10000))}, "longer than 65536 bytes"},
	} {
		got := m.run(append([]string{"config", "set", "--data", "/nonexistent"}, tt.args...)...)
		if got.code != cli.ExitUsage || got.out != "" || !strings.Contains(got.err, tt.want) {
			t.Errorf("%q: got %+v, want exit code 2 and %q", tt.args, got, tt.want)
		}
	}
	if got := m.run("config", "get", "--data", "/nonexistent"); got.code != cli.ExitFailed || !strings.Contains(got.err, "no server is running in /nonexistent") {
		t.Errorf("no server: got %+v", got)
	}
}

// The bounds are those of the replicated state.
func TestClusterConfigBounds(t *testing.T) {
	t.Parallel()
	if admin.MaxStoredBytes != fsm.MaxStoredBytes || admin.MaxKeysPerRegion != fsm.MaxKeysPerRegion || admin.MaxAliasesPerKey != fsm.MaxAliasesPerKey ||
		admin.MinRate != fsm.MinRate || admin.MaxRate != fsm.MaxRate {
		t.Error("the admin API and the replicated state have different bounds")
	}
}
