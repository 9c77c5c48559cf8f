package commandtest

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/config"
	store "github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testaudit"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// TestSettingsDocument compares docs/reference/configuration.md with the settings.
func TestSettingsDocument(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	for _, s := range config.Settings() {
		b.WriteString("### `" + s.Key + "`\n\n`--" + s.Flag + "`, `" + s.Env + "`: " + linkPages(s.Tag.Get("help")))
		if text := s.Tag.Get("default"); text != "" {
			b.WriteString(" Default: `" + text + "`.")
		}
		b.WriteString("\n\n")
	}
	wantSection(t, manual.Configuration, "the settings", b.String())
}

var pageInHelp = regexp.MustCompile(`\bdocs/(\w+/[\w-]+\.md)`)

// linkPages turns the paths of pages in a help text into links from a page of the reference.
func linkPages(help string) string {
	return pageInHelp.ReplaceAllString(help, "[$0](../$1)")
}

// effectiveConfig returns the lines of "config check".
func effectiveConfig(t *testing.T, args ...string) string {
	t.Helper()
	return newMachine(t).effectiveConfig(args...)
}

func (m *machine) effectiveConfig(args ...string) string {
	m.t.Helper()
	got := m.run(append([]string{"config", "check"}, args...)...)
	if got.code != cli.ExitOK || got.err != "" {
		m.t.Errorf("config check %q: %+v", args, got)
	}
	return got.out
}

// base is a configuration that omits only settings that have defaults or are derived from others.
const base = "data: /nonexistent/kmsd\nseal: file:/nonexistent.key\nseal-on-same-disk: true\ncluster: {listen: '192.0.2.1:9500'}\n"

const wantBase = `data: /nonexistent/kmsd
name: ""
site: ""
seal: file:/nonexistent.key
seal-spare: ""
seal-on-same-disk: true
seal-in-memory: false
seal-under-own-key: false
cluster:
  listen: 192.0.2.1:9500
  advertise: 192.0.2.1:9500
  peers: []
  hold-version: false
api:
  listen:
  - :9400
  advertise: 192.0.2.1:9400
  name: []
  custody: socket
  proxy-protocol: []
  connections: 0
  memory: 0
  address-share: 50
  fast-path: true
tls:
  cert: ""
  key: ""
xks:
  listen: ""
  cert: ""
  key: ""
  client-roots: ""
  client-name: []
kmip:
  listen: ""
  connections: 1000
  name: []
  cert: ""
  key: ""
console:
  enabled: true
  issuer: ""
  client: ""
  roles: []
  scopes:
  - openid
  - email
  - profile
  origins: []
metrics:
  listen: 127.0.0.1:9600
audit:
  dir: /nonexistent/kmsd/audit
  durability: second
  keep: []
  syslog: ""
  syslog-roots: ""
  syslog-cert: ""
  syslog-key: ""
  bucket: ""
  digest-key: ""
  stdout: false
  await: []
  await-limit: 2s
  unsent: skip
usage:
  prices: []
traces:
  endpoint: ""
backup:
  dir: ""
  every: 24h0m0s
  keep: 720h0m0s
  within: 5m0s
log:
  level: info
  format: text
attestation:
  roots: ""
oidc:
  networks: []
  keys: []
  proxy: ""
hsm:
  clusters: ""
drain: 5s
`

func TestConfigCheckPrintsWhatIsInEffect(t *testing.T) {
	t.Parallel()
	file := testtext.WriteFile(t, base)
	if diff := cmp.Diff(wantBase, effectiveConfig(t, "--config", file)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	// The output is itself a configuration file with the same meaning.
	if got := effectiveConfig(t, "--config", testtext.WriteFile(t, wantBase)); got != wantBase {
		t.Errorf("the printed file gives another configuration:\n%s", cmp.Diff(wantBase, got))
	}
	got := effectiveConfig(t, "--json", "--config", file)
	const want = `{"data": "/nonexistent/kmsd", "name": "", "site": "", "seal": "file:/nonexistent.key", "seal-spare": "", "seal-on-same-disk": true, ` +
		`"seal-in-memory": false, "seal-under-own-key": false, ` +
		`"cluster": {"listen": "192.0.2.1:9500", "advertise": "192.0.2.1:9500", "peers": [], "hold-version": false}, ` +
		`"api": {"listen": [":9400"], "advertise": "192.0.2.1:9400", "name": [], "custody": "socket", "proxy-protocol": [], "connections": 0, "memory": 0, "address-share": 50, "fast-path": true}, ` +
		`"tls": {"cert": "", "key": ""}, "xks": {"listen": "", "cert": "", "key": "", "client-roots": "", "client-name": []}, ` +
		`"kmip": {"listen": "", "connections": 1000, "name": [], "cert": "", "key": ""}, ` +
		`"console": {"enabled": true, "issuer": "", "client": "", "roles": [], "scopes": ["openid", "email", "profile"], "origins": []}, ` +
		`"metrics": {"listen": "127.0.0.1:9600"}, ` +
		`"audit": {"dir": "/nonexistent/kmsd/audit", "durability": "second", "keep": [], "syslog": "", "syslog-roots": "", "syslog-cert": "", "syslog-key": "", ` +
		`"bucket": "", "digest-key": "", "stdout": false, "await": [], "await-limit": "2s", "unsent": "skip"}, "usage": {"prices": []}, "traces": {"endpoint": ""}, "backup": {"dir": "", "every": "24h0m0s", "keep": "720h0m0s", "within": "5m0s"}, "log": {"level": "info", "format": "text"}, "attestation": {"roots": ""}, "oidc": {"networks": [], "keys": [], "proxy": ""}, "hsm": {"clusters": ""}, "drain": "5s"}` + "\n"
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("JSON: -want +got:\n%s", diff)
	}
}

// TestPrecedence sets one setting in every combination of flag, environment variable and file.
func TestPrecedence(t *testing.T) {
	t.Parallel()
	for bits := range 8 {
		args, want := []string{}, "drain: 5s\n"
		text := base
		if bits&1 != 0 {
			text, want = text+"drain: 1s\n", "drain: 1s\n"
		}
		m := newMachine(t)
		m.env["KMSD_CONFIG"] = testtext.WriteFile(t, text)
		if bits&2 != 0 {
			m.env["KMSD_DRAIN"] = "2s"
			want = "drain: 2s\n"
		}
		if bits&4 != 0 {
			args, want = append(args, "--drain", "3s"), "drain: 3s\n"
		}
		if got := m.effectiveConfig(args...); !strings.HasSuffix(got, want) {
			t.Errorf("file %t, environment %t, flag %t: got %q, want %q", bits&1 != 0, bits&2 != 0, bits&4 != 0, got, want)
		}
	}
}

// TestEverySettingIsInAllThreePlaces sets each setting individually, by each of its names.
func TestEverySettingIsInAllThreePlaces(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	caFile, certFile, keyFile := testkit.WriteServerCertificate(t, t.TempDir())
	syslog := testaudit.ServeSyslog(t, certFile, keyFile, func(string) {})
	storeEnv := serveStore(t)
	const issuer, role = "https://login.example", "arn:aws:iam::123456789012:role/auditor"
	other := map[string]string{
		"data": "/nonexistent/other", "name": "other", "site": "east", "seal": "file:/other.key", "seal-spare": "credential:kmsd-seal", "seal-on-same-disk": "true",
		"seal-in-memory": "true", "seal-under-own-key": "true",
		"cluster.listen": "192.0.2.2:1", "cluster.advertise": "other:2", "cluster.peers": "other:6", "api.listen": "192.0.2.2:3", "api.advertise": "other:4",
		"api.name": "other.example", "api.custody": "network", "api.proxy-protocol": "192.0.2.0/24", "api.connections": "123", "api.memory": "456", "api.address-share": "78",
		"api.fast-path": "false", "cluster.hold-version": "true", "tls.cert": certFile, "tls.key": keyFile,
		"xks.listen": "192.0.2.2:6", "xks.cert": certFile, "xks.key": keyFile, "xks.client-roots": caFile, "xks.client-name": "cks.kms.eu-west-1.amazonaws.com",
		"kmip.listen": "192.0.2.2:7", "kmip.connections": "12", "kmip.name": "kmip.example", "kmip.cert": certFile, "kmip.key": keyFile,
		"metrics.listen": "192.0.2.2:5", "audit.dir": "/nonexistent/audit", "audit.durability": "sync", "audit.keep": "400d",
		"audit.syslog": syslog, "audit.syslog-roots": caFile, "audit.syslog-cert": certFile, "audit.syslog-key": keyFile, "audit.bucket": "s3://" + store.Name + "/trail",
		"audit.digest-key": "arn:aws:kms:us-east-1:123456789012:alias/digests", "audit.stdout": "true", "audit.await": "stdout", "audit.await-limit": "1s", "audit.unsent": "refuse",
		"backup.dir": t.TempDir(), "backup.every": "2h0m0s", "backup.keep": "48h0m0s", "backup.within": "7m0s",
		"usage.prices": "keyMonth=2", "traces.endpoint": "https://collector.example:4318",
		"log.level": "warn", "log.format": "json", "drain": "7s", "attestation.roots": caFile,
		"console.enabled": "false", "console.issuer": issuer, "console.client": "kmsd-console", "console.roles": role,
		"console.scopes": "openid", "console.origins": "https://tokens.example",
		"hsm.clusters":  testtext.WriteFile(t, oneHSM),
		"oidc.networks": "10.0.0.0/8", "oidc.proxy": "http://proxy.example:3128",
		"oidc.keys": "https://kubernetes.default.svc=" + testtext.WriteFile(t, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`), // RFC 8037, appendix A.2
	}
	companions := map[string][]string{ // the flags without which a setting is invalid
		"tls.cert":           {"--tls-key", keyFile},
		"tls.key":            {"--tls-cert", certFile},
		"xks.cert":           {"--xks-listen=:443", "--xks-key", keyFile},
		"xks.key":            {"--xks-listen=:443", "--xks-cert", certFile},
		"kmip.cert":          {"--kmip-listen=:5696", "--kmip-key", keyFile},
		"kmip.key":           {"--kmip-listen=:5696", "--kmip-cert", certFile},
		"xks.client-roots":   {"--xks-listen=:443", "--xks-client-name=a"},
		"xks.client-name":    {"--xks-listen=:443", "--xks-client-roots", caFile},
		"audit.syslog":       {"--audit-syslog-roots", caFile},
		"audit.syslog-roots": {"--audit-syslog", syslog},
		"audit.syslog-cert":  {"--audit-syslog", syslog, "--audit-syslog-roots", caFile, "--audit-syslog-key", keyFile},
		"audit.syslog-key":   {"--audit-syslog", syslog, "--audit-syslog-roots", caFile, "--audit-syslog-cert", certFile},
		"audit.await":        {"--audit-stdout"},
		"console.issuer":     {"--console-client=c", "--console-roles", role},
		"console.client":     {"--console-issuer", issuer, "--console-roles", role},
		"console.roles":      {"--console-issuer", issuer, "--console-client=c"},
		"console.origins":    {"--console-issuer", issuer, "--console-client=c", "--console-roles", role},
	}
	// The check of a syslog server waits for four seconds, so all checks run at once.
	var checks sync.WaitGroup
	for _, s := range config.Settings() {
		args := append([]string{"--config", testtext.WriteFile(t, base)}, companions[s.Key]...)
		checks.Go(func() { wantFlagAndVariable(t, s, other[s.Key], storeEnv, args) })
	}
	checks.Wait()
}

// wantFlagAndVariable checks that a setting's flag has an effect, and that its variable has the same.
func wantFlagAndVariable(t *testing.T, s config.Setting, value string, env map[string]string, args []string) {
	if value == "" {
		t.Errorf("the test has no value for %s", s.Key)
		return
	}
	withFlag, withVariable := newMachine(t), newMachine(t)
	withFlag.env, withVariable.env = env, maps.Clone(env)
	withVariable.env[s.Env] = value
	asVariable := make(chan string, 1)
	go func() { asVariable <- withVariable.effectiveConfig(args...) }()
	asFlag := withFlag.effectiveConfig(append(slices.Clone(args), "--"+s.Flag+"="+value)...)
	if !strings.Contains(asFlag, value) {
		t.Errorf("--%s has no effect:\n%s", s.Flag, asFlag)
	}
	if diff := cmp.Diff(asFlag, <-asVariable); diff != "" {
		t.Errorf("%s has another effect than the flag:\n%s", s.Env, diff)
	}
}

// TestFileRefuses checks that invalid configuration files are rejected.
func TestFileRefuses(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"nonsense: 1":                     `there is no setting "nonsense"`,
		"cluster: {lisen: ':1'}":          `there is no setting "cluster.lisen"`,
		"cluster-listen: ':1'":            `there is no setting "cluster-listen"`,
		"'cluster.listen.port': 1":        `there is no setting "cluster.listen.port"`,
		"cluster: ':1'":                   `there is no setting "cluster"`,
		"cluster.listen: {host: a}":       `the value of cluster.listen has the wrong type`,
		"cluster: {listen: [':1', ':2']}": `the value of cluster.listen has the wrong type`,
		"cluster: {listen: }":             `the value of cluster.listen has the wrong type`,
		"api: {listen: [[':1']]}":         `the value of api.listen has the wrong type`,
		"data: a\ndata: b":                "already defined",
		"data: [":                         "reading the configuration",
		"- data":                          "reading the configuration",
		"drain: soon":                     "--drain",
		"log: {level: loud}":              "--log-level must be one of",
		"seal-on-same-disk: perhaps":      "--seal-on-same-disk",
		strings.Repeat("# long\n", 10000): "longer than 65536 bytes",
	} {
		got := runCLI(t, "config", "check", "--config", testtext.WriteFile(t, text))
		if got.code != cli.ExitUsage || got.out != "" || !strings.Contains(got.err, want) {
			t.Errorf("%.40q: got %+v, want exit code 2 and %q", text, got, want)
		}
	}
	if got := runCLI(t, "config", "check", "--config", "/nonexistent.yaml"); got.code != cli.ExitUsage || !strings.Contains(got.err, "/nonexistent.yaml") {
		t.Errorf("no file: got %+v", got)
	}
}

// TestDevIgnoresTheServersSettings checks that none of the server's environment variables affects
// "kmsd dev".
func TestDevIgnoresTheServersSettings(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	for _, s := range config.Settings() {
		m.env[s.Env] = "nonsense"
	}
	m.env["KMSD_CONFIG"] = "/nonexistent"
	got := m.run("dev", "--nodes", "2")
	if got.code != cli.ExitUsage || !strings.Contains(got.err, "--nodes must be 1, 3 or 5") {
		t.Errorf("got %+v", got)
	}
}
