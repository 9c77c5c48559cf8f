package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// validationCases are flags to add to the base configuration, with the error that they cause.
var validationCases = []struct{ args, want string }{
	{"", ""},
	{"--data=", "--data must name a directory"},
	{"--seal=", "--seal is required, for example --seal file:/media/kmsd-seal/seal.key"},
	{"--seal=/etc/kmsd/seal.key", "--seal: it must start with a seal type, for example file:/media/kmsd-seal/seal.key"},
	{"--api-name=https://kms.example.com", "--api-name takes a name such as kms.example.com, not a URL"},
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
	{"--kmip-listen=5696", `--kmip-listen: "5696" is not HOST:PORT`},
	{"--kmip-listen=:5696 --kmip-connections=0", "--kmip-connections must be at least 1"},
	{"--kmip-listen=:5696 --kmip-key=k", "--kmip-cert and --kmip-key must be set together"},
	{"--kmip-name=a/b", `--kmip-name: "a/b" is neither a DNS name nor an IP address`},
	{"--kmip-cert=c --kmip-key=k", "--kmip-cert requires --kmip-listen"},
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
	{"--attestation-roots=doc.go", "--attestation-roots: doc.go: no line begins with -----BEGIN"},
	{"--attestation-roots=/dev/zero", "--attestation-roots: /dev/zero: it is longer than 1048576 bytes"},
	{"--oidc-networks=10.0.0.1", `--oidc-networks: "10.0.0.1" is not a network`},
	{"--oidc-networks=::ffff:10.0.0.0/104", `--oidc-networks: "::ffff:10.0.0.0/104" is not a network`},
	{"--oidc-keys=doc.go", `--oidc-keys: "doc.go" must have the form https://`},
	{"--oidc-keys=http://a.example=doc.go", `--oidc-keys: "http://a.example=doc.go" must have the form https://`},
	{"--oidc-keys=https://a.example=/nonexistent/keys.json", "--oidc-keys: open /nonexistent/keys.json: no such file or directory"},
	{"--oidc-keys=https://a.example=doc.go", "--oidc-keys: doc.go: it is not a JSON Web Key Set"},
	{"--oidc-keys=https://a.example=/dev/zero", "--oidc-keys: /dev/zero: it is longer than 1048576 bytes"},
	{"--oidc-proxy=proxy:3128", "--oidc-proxy must be a URL such as http://"},
	{"--oidc-proxy=https://proxy:3128", "--oidc-proxy must be a URL such as http://"},
	{"--drain=-1s", "--drain must be between 0s and 5m"},
	{"--drain=6m", "--drain must be between 0s and 5m"},
}

// TestValidate checks every rule between settings, and that each message names its flag.
func TestValidate(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	file := testtext.WriteFile(t, base)
	for _, tt := range validationCases {
		got := runCLI(t, append([]string{"config", "check", "--config", file}, strings.Fields(tt.args)...)...)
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

func TestEmptySectionsAreAccepted(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "backup:\n  # dir: /backups\naudit:\n")
	n.init()
}
