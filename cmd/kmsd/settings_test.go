package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/node/config"
	store "github.com/kmsd/kmsd/internal/test/bucket"
	"github.com/kmsd/kmsd/internal/test/manual"
)

// TestSettingsDocument compares docs/reference/configuration.md with the settings.
func TestSettingsDocument(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	for _, s := range config.Settings() {
		b.WriteString("### `" + s.Key + "`\n\n`--" + s.Flag + "`, `" + s.Env + "`")
		if text := s.Tag.Get("default"); text != "" {
			b.WriteString(". Default: `" + text + "`")
		}
		b.WriteString(".\n\n" + s.Tag.Get("help") + "\n\n")
	}
	wantSection(t, manual.Configuration, "the settings", b.String())
}

// writeFile writes a file of the test and returns its path.
func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kmsd.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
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
seal: file:/nonexistent.key
seal-spare: ""
seal-on-same-disk: true
cluster:
  listen: 192.0.2.1:9500
  advertise: 192.0.2.1:9500
  peers: []
api:
  listen:
  - :9400
  advertise: 192.0.2.1:9400
  name: []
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
	file := writeFile(t, base)
	if diff := cmp.Diff(wantBase, effectiveConfig(t, "--config", file)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	// The output is itself a configuration file with the same meaning.
	if got := effectiveConfig(t, "--config", writeFile(t, wantBase)); got != wantBase {
		t.Errorf("the printed file gives another configuration:\n%s", cmp.Diff(wantBase, got))
	}
	got := effectiveConfig(t, "--json", "--config", file)
	const want = `{"data": "/nonexistent/kmsd", "name": "", "seal": "file:/nonexistent.key", "seal-spare": "", "seal-on-same-disk": true, ` +
		`"cluster": {"listen": "192.0.2.1:9500", "advertise": "192.0.2.1:9500", "peers": []}, ` +
		`"api": {"listen": [":9400"], "advertise": "192.0.2.1:9400", "name": [], "proxy-protocol": [], "connections": 0, "memory": 0, "address-share": 50, "fast-path": true}, ` +
		`"tls": {"cert": "", "key": ""}, "xks": {"listen": "", "cert": "", "key": "", "client-roots": "", "client-name": []}, "metrics": {"listen": "127.0.0.1:9600"}, ` +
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
		m.env["KMSD_CONFIG"] = writeFile(t, text)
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
	t.Parallel()
	caFile, certFile, keyFile := writeServerCertificate(t, t.TempDir())
	syslog := serveSyslog(t, certFile, keyFile, func(string) {})
	storeEnv := serveStore(t)
	other := map[string]string{
		"data": "/nonexistent/other", "name": "other", "seal": "file:/other.key", "seal-spare": "credential:kmsd-seal", "seal-on-same-disk": "true",
		"cluster.listen": "192.0.2.2:1", "cluster.advertise": "other:2", "cluster.peers": "other:6", "api.listen": "192.0.2.2:3", "api.advertise": "other:4",
		"api.name": "other.example", "api.proxy-protocol": "192.0.2.0/24", "api.connections": "123", "api.memory": "456", "api.address-share": "78",
		"api.fast-path": "false", "tls.cert": certFile, "tls.key": keyFile,
		"xks.listen": "192.0.2.2:6", "xks.cert": certFile, "xks.key": keyFile, "xks.client-roots": caFile, "xks.client-name": "cks.kms.eu-west-1.amazonaws.com",
		"metrics.listen": "192.0.2.2:5", "audit.dir": "/nonexistent/audit", "audit.durability": "sync", "audit.keep": "400d",
		"audit.syslog": syslog, "audit.syslog-roots": caFile, "audit.syslog-cert": certFile, "audit.syslog-key": keyFile, "audit.bucket": "s3://" + store.Name + "/trail",
		"audit.digest-key": "arn:aws:kms:us-east-1:123456789012:alias/digests", "audit.stdout": "true", "audit.await": "stdout", "audit.await-limit": "1s", "audit.unsent": "refuse",
		"backup.dir": t.TempDir(), "backup.every": "2h0m0s", "backup.keep": "48h0m0s", "backup.within": "7m0s",
		"usage.prices": "keyMonth=2", "traces.endpoint": "https://collector.example:4318",
		"log.level": "warn", "log.format": "json", "drain": "7s", "attestation.roots": caFile,
		"hsm.clusters":  writeFile(t, oneHSM),
		"oidc.networks": "10.0.0.0/8", "oidc.proxy": "http://proxy.example:3128",
		"oidc.keys": "https://kubernetes.default.svc=" + writeFile(t, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`), // RFC 8037, appendix A.2
	}
	companions := map[string][]string{ // the flags without which a setting is invalid
		"tls.cert":           {"--tls-key", keyFile},
		"tls.key":            {"--tls-cert", certFile},
		"xks.cert":           {"--xks-listen=:443", "--xks-key", keyFile},
		"xks.key":            {"--xks-listen=:443", "--xks-cert", certFile},
		"xks.client-roots":   {"--xks-listen=:443", "--xks-client-name=a"},
		"xks.client-name":    {"--xks-listen=:443", "--xks-client-roots", caFile},
		"audit.syslog":       {"--audit-syslog-roots", caFile},
		"audit.syslog-roots": {"--audit-syslog", syslog},
		"audit.syslog-cert":  {"--audit-syslog", syslog, "--audit-syslog-roots", caFile, "--audit-syslog-key", keyFile},
		"audit.syslog-key":   {"--audit-syslog", syslog, "--audit-syslog-roots", caFile, "--audit-syslog-cert", certFile},
		"audit.await":        {"--audit-stdout"},
	}
	// The check of a syslog server waits for four seconds, so all checks run at once.
	var checks sync.WaitGroup
	for _, s := range config.Settings() {
		args := append([]string{"--config", writeFile(t, base)}, companions[s.Key]...)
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
		got := runCLI(t, "config", "check", "--config", writeFile(t, text))
		if got.code != cli.ExitUsage || got.out != "" || !strings.Contains(got.err, want) {
			t.Errorf("%.40q: got %+v, want exit code 2 and %q", text, got, want)
		}
	}
	if got := runCLI(t, "config", "check", "--config", "/nonexistent.yaml"); got.code != cli.ExitUsage || !strings.Contains(got.err, "/nonexistent.yaml") {
		t.Errorf("no file: got %+v", got)
	}
}

// TestValidate checks every rule between settings, and that each message names its flag.
func TestValidate(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ args, want string }{
		{"", ""},
		{"--data=", "--data must name a directory"},
		{"--seal=", "--seal is required, for example --seal file:/etc/kmsd/seal.key"},
		{"--seal=/etc/kmsd/seal.key", "--seal: it must start with a seal type, for example file:/etc/kmsd/seal.key"},
		{"--seal=file:", "--seal: file: needs a path"},
		{"--seal=passphrase:hunter2", "--seal: passphrase: needs an absolute path to read the passphrase from"},
		{"--seal=password:hunter2", `--seal: unknown seal type "password": this version supports file:PATH, credential:NAME, awskms:KEY, pkcs11:URI, shamir:NUMBERofNUMBER and passphrase:PATH`},
		{"--seal=passphrase:/dev/fd/3", ""},
		{"--seal=shamir:3of5", ""},
		{"--seal=awskms:alias/seals?profile=elsewhere", ""},
		{"--seal=awskms:", "--seal: awskms: needs a key"},
		{"--seal=awskms:?profile=elsewhere", "--seal: awskms: needs a key"},
		{"--seal=awskms:alias/seals?profile=", "--seal: awskms: only ?profile=NAME may follow the key"},
		{"--seal=awskms:alias/seals?region=us-east-1", "--seal: awskms: only ?profile=NAME may follow the key"},
		{"--seal=shamir:3of5people", "--seal: shamir: specify the number of shares required"},
		{"--seal=shamir:1of5", "--seal: shamir: the threshold must be between 2 and the number of shares"},
		{"--seal=pkcs11:object=seal?module-path=/usr/lib/m.so&pin-source=file:/etc/kmsd/pin", ""},
		{"--seal=pkcs11:object=seal?module-path=/usr/lib/m.so&pin-value=hunter2", "--seal: pkcs11: the PIN must not appear in settings"},
		{"--seal-spare=credential:kmsd-seal", ""},
		{"--seal-spare=nonsense", "--seal-spare: it must start with a seal type"},
		{"--seal-spare=file:/nonexistent/kmsd/seal.key", "--seal-spare: the key file must be outside the data directory"},
		{"--seal=credential:a --seal-spare=credential:a", "--seal-spare: credential:a is already the first seal"},
		{"--seal=awskms:", "--seal: awskms: needs a key"},
		{"--seal=awskms:arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab", ""},
		{"--seal=credential:kmsd-seal", ""},
		{"--seal=credential:", "--seal: credential: needs the name of a systemd credential"},
		{"--seal=credential:..", "--seal: credential: needs the name of a systemd credential"},
		{"--seal=credential:a/b", "--seal: credential: needs the name of a systemd credential"},
		{"--seal=file:/nonexistent/kmsd/seal.key", "--seal: the key file must be outside the data directory"},
		{"--seal=file:/nonexistent/kmsd/../kmsd/a/seal.key", "--seal: the key file must be outside the data directory"},
		{"--seal=file:/nonexistent/kmsd2/seal.key", ""},
		{"--seal-on-same-disk=false", "--seal: the key file is on the data directory's file system"},
		{"--cluster-listen=9500", `--cluster-listen: "9500" is not HOST:PORT`},
		{"--cluster-listen=a:70000", `--cluster-listen: "a:70000" is not HOST:PORT`},
		{"--cluster-listen=a_b:1", `--cluster-listen: "a_b:1" is not HOST:PORT`},
		{"--cluster-listen=:9500", "--cluster-advertise is required when --cluster-listen has no specific host or port"},
		{"--cluster-listen=0.0.0.0:9500", "--cluster-advertise is required when --cluster-listen has no specific host or port"},
		{"--cluster-listen=[::]:9500", "--cluster-advertise is required when --cluster-listen has no specific host or port"},
		{"--cluster-listen=192.0.2.1:0", "--cluster-advertise is required when --cluster-listen has no specific host or port"},
		{"--cluster-listen=:9500 --cluster-advertise=node1.example:9500", ""},
		{"--cluster-listen=[2001:db8::1]:9500", ""},
		{"--cluster-advertise=0.0.0.0:9500", `--cluster-advertise: "0.0.0.0:9500" is not an address to connect to`},
		{"--cluster-advertise=node1:0", `--cluster-advertise: "node1:0" is not an address to connect to`},
		{"--cluster-advertise=node1", `--cluster-advertise: "node1" is not HOST:PORT`},
		{"--cluster-peers=node1.example:9500,[2001:db8::1]:9500", ""},
		{"--cluster-peers=node1.example:9500,node2", `--cluster-peers: "node2" is not HOST:PORT`},
		{"--cluster-peers=:9500", `--cluster-peers: ":9500" is not an address to connect to`},
		{"--api-listen=", "--api-listen must name an address"},
		{"--api-listen=:1,x", `--api-listen: "x" is not HOST:PORT`},
		{"--api-listen=:1,:1", "--api-listen lists :1 twice"},
		{"--api-listen=:0", "--api-advertise is required when --api-listen has no specific port"},
		{"--api-listen=:0 --api-advertise=kms.example:443", ""},
		{"--api-advertise=:443", `--api-advertise: ":443" is not an address to connect to`},
		{"--api-name=kms.example,192.0.2.7", ""},
		{"--api-name=kms/a", `--api-name: "kms/a" is neither a DNS name nor an IP address`},
		{"--api-name=a --tls-cert=c --tls-key=k", "--api-name cannot be used with --tls-cert"},
		{"--api-proxy-protocol=10.0.0.1", `--api-proxy-protocol: "10.0.0.1" is not a network such as 10.0.0.0/8`},
		{"--api-proxy-protocol=10.0.0.0/8,2001:db8::/32", ""},
		{"--api-proxy-protocol=0.0.0.0/0", "--api-proxy-protocol: 0.0.0.0/0 would let clients spoof their addresses"},
		{"--api-proxy-protocol=::ffff:10.0.0.0/104", "--api-proxy-protocol: ::ffff:10.0.0.0/104 would let clients spoof"},
		{"--api-connections=-1", "--api-connections and --api-memory must not be negative"},
		{"--api-memory=-1", "--api-connections and --api-memory must not be negative"},
		{"--api-address-share=0", "--api-address-share must be between 1 and 100"},
		{"--api-address-share=101", "--api-address-share must be between 1 and 100"},
		{"--tls-cert=c", "--tls-cert and --tls-key must be set together"},
		{"--tls-key=k", "--tls-cert and --tls-key must be set together"},
		{"--xks-listen=443", `--xks-listen: "443" is not HOST:PORT`},
		{"--xks-listen=:443 --xks-cert=c", "--xks-cert and --xks-key must be set together"},
		{"--xks-listen=:443 --xks-client-roots=r", "--xks-client-roots and --xks-client-name must be set together"},
		{"--xks-listen=:443 --xks-client-name=n", "--xks-client-roots and --xks-client-name must be set together"},
		{"--xks-cert=c --xks-key=k", "--xks-cert and --xks-client-roots require --xks-listen"},
		{"--metrics-listen=localhost", `--metrics-listen: "localhost" is not HOST:PORT`},
		{"--audit-durability=never", "--audit-durability must be one of"},
		{"--audit-keep=400d,50GiB", ""},
		{"--audit-syslog=logs", `--audit-syslog: "logs" is not HOST:PORT`},
		{"--audit-syslog=:6514", `--audit-syslog: ":6514" is not an address to connect to`},
		{"--audit-syslog-roots=ca.pem", "--audit-syslog-roots and --audit-syslog-cert require --audit-syslog"},
		{"--audit-syslog=a:1 --audit-syslog-cert=a", "--audit-syslog-cert and --audit-syslog-key must be set together"},
		{"--audit-bucket=gs://logs", "--audit-bucket: the store's URL must be s3://BUCKET"},
		{"--audit-digest-key=alias/digests", "--audit-digest-key must be a key ARN"},
		{"--audit-await=syslog", `--audit-await: "syslog" is not syslog or stdout, or that target is not configured`},
		{"--audit-await=bucket --audit-bucket=s3://logs", `--audit-await: "bucket" is not`},
		{"--audit-await=stdout --audit-stdout --audit-await-limit=0s", "--audit-await-limit must be more than 0s and at most 10s"},
		{"--audit-await=stdout --audit-stdout --audit-await-limit=11s", "--audit-await-limit must be more than 0s"},
		{"--traces-endpoint=collector:4318", "--traces-endpoint must be a URL such as https://"},
		{"--usage-prices=key=1", "--usage-prices"},
		{"--audit-unsent=drop", "--audit-unsent must be one of"},
		{"--backup-dir=/b --backup-every=59s", "--backup-every must be at least 1m"},
		{"--backup-dir=/b --backup-keep=23h", "--backup-keep must not be shorter than --backup-every"},
		{"--backup-dir=/b --backup-within=59s", "--backup-within must be at least 1m"},
		{"--backup-dir=gs://backups", "--backup-dir: the store's URL must be s3://BUCKET"},
		{"--audit-keep=99999d,99999TiB", ""},
		{"--audit-keep=1MiB", ""},
		{"--audit-keep=0d", `--audit-keep: "0d" is neither an age such as 400d nor a size such as 50GiB`},
		{"--audit-keep=100000d", `--audit-keep: "100000d" is neither`},
		{"--audit-keep=50GB", `--audit-keep: "50GB" is neither`},
		{"--audit-keep=-1d", `--audit-keep: "-1d" is neither`},
		{"--audit-keep=1d,2d", "--audit-keep accepts at most one age and one size"},
		{"--audit-keep=1MiB,2GiB", "--audit-keep accepts at most one age and one size"},
		{"--log-format=xml", "--log-format must be one of"},
		{"--attestation-roots=/nonexistent/roots.pem", "--attestation-roots: open /nonexistent/roots.pem: no such file or directory"},
		{"--attestation-roots=main.go", "--attestation-roots: main.go: no line begins with -----BEGIN"},
		{"--attestation-roots=/dev/zero", "--attestation-roots: /dev/zero: the file is larger than 1048576 bytes"},
		{"--oidc-networks=10.0.0.1", `--oidc-networks: "10.0.0.1" is not a network`},
		{"--oidc-networks=::ffff:10.0.0.0/104", `--oidc-networks: "::ffff:10.0.0.0/104" is not a network`},
		{"--oidc-keys=main.go", `--oidc-keys: "main.go" must have the form https://`},
		{"--oidc-keys=http://a.example=main.go", `--oidc-keys: "http://a.example=main.go" must have the form https://`},
		{"--oidc-keys=https://a.example=/nonexistent/keys.json", "--oidc-keys: open /nonexistent/keys.json: no such file or directory"},
		{"--oidc-keys=https://a.example=main.go", "--oidc-keys: main.go: it is not a JSON Web Key Set"},
		{"--oidc-keys=https://a.example=/dev/zero", "--oidc-keys: /dev/zero: it is longer than 1048576 bytes"},
		{"--oidc-proxy=proxy:3128", "--oidc-proxy must be a URL such as http://"},
		{"--oidc-proxy=https://proxy:3128", "--oidc-proxy must be a URL such as http://"},
		{"--drain=-1s", "--drain must be between 0s and 5m"},
		{"--drain=6m", "--drain must be between 0s and 5m"},
	} {
		got := runCLI(t, append([]string{"config", "check", "--config", writeFile(t, base)}, strings.Fields(tt.args)...)...)
		switch {
		case tt.want == "" && got.code != cli.ExitOK:
			t.Errorf("%s: got %+v, want it accepted", tt.args, got)
		case tt.want != "" && (got.code != cli.ExitUsage || got.out != "" || !strings.Contains(got.err, tt.want)):
			t.Errorf("%s: got %+v, want exit code 2 and %q", tt.args, got, tt.want)
		case strings.Contains(got.err, "hunter2"):
			t.Errorf("%s: the seal's secret is shown: %s", tt.args, got.err)
		}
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
