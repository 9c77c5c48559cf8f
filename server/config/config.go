package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/awss3"
)

// Config holds the settings of one node; cluster settings are replicated instead. Every field is a
// flag, an environment variable and a key in the configuration file, in that order of precedence.
// docs/reference/configuration.md is generated from the help texts.
type Config struct {
	Data           string `env:"KMSD_DATA" default:"/var/lib/kmsd" help:"The node's data directory, created with mode 0700. It must be on a local disk, and only one process can use it at a time."`
	Name           string `env:"KMSD_NAME" placeholder:"NAME" help:"The node's name in kmsd members, kmsd status, metrics, logs and audit records. Commands accept it in place of the member ID. It may contain letters, digits, hyphens, dots and underscores. Default: the hostname."`
	Site           string `env:"KMSD_SITE" placeholder:"NAME" help:"The node's site: a data center, zone or room whose nodes can fail together. Voters are spread over the sites, and kmsd members shows which site's loss would end the quorum. It has the format of --name. Default: the site that the node had before, if any."`
	Seal           string `env:"KMSD_SEAL" placeholder:"KIND:…" help:"The seal that protects the root key on this node's disk. file:PATH is a key file of 32 random bytes with mode 0600, which init and join create if it is missing. Keep it outside the data directory, on a different device: anyone who has both can read every key. credential:NAME is the same kind of key, which systemd decrypts for the service. awskms:KEY is a key in AWS KMS or in another cluster; add ?profile=NAME to use a separate AWS profile. pkcs11:URI is a key in an HSM. passphrase:PATH reads a passphrase from a terminal, pipe or file descriptor at each start. shamir:3of5 unseals the node once three of five people have entered their shares with kmsd unseal. Required."`
	SealSpare      string `env:"KMSD_SEAL_SPARE" placeholder:"KIND:…" help:"A second seal, in the same format as --seal. Either seal can unseal the node, so it can start while one is unavailable. To add one to an existing node, use kmsd seal change."`
	SealOnSameDisk bool   `env:"KMSD_SEAL_ON_SAME_DISK" help:"Allow the seal's key file to be on the same file system as the data directory. Anyone who obtains that disk can then read every key, and kmsd status shows a warning."`

	SealInMemory    bool `env:"KMSD_SEAL_IN_MEMORY" help:"Allow creating the seal's key file in RAM, such as under /run, and do not warn about one. Set it only if something provides the same file at each boot."`
	SealUnderOwnKey bool `env:"KMSD_SEAL_UNDER_OWN_KEY" help:"Allow kmsd seal change to make a key of this cluster the node's only seal. The node then cannot start while the cluster is down, and kmsd status shows a warning."`

	Cluster Cluster `embed:"" prefix:"cluster-" envprefix:"KMSD_CLUSTER_"`
	API     API     `embed:"" prefix:"api-" envprefix:"KMSD_API_"`
	TLS     TLS     `embed:"" prefix:"tls-" envprefix:"KMSD_TLS_"`
	XKS     XKS     `embed:"" prefix:"xks-" envprefix:"KMSD_XKS_"`
	KMIP    KMIP    `embed:"" prefix:"kmip-" envprefix:"KMSD_KMIP_"`
	Console Console `embed:"" prefix:"console-" envprefix:"KMSD_CONSOLE_"`
	Metrics Metrics `embed:"" prefix:"metrics-" envprefix:"KMSD_METRICS_"`
	Audit   Audit   `embed:"" prefix:"audit-" envprefix:"KMSD_AUDIT_"`
	Usage   Usage   `embed:"" prefix:"usage-" envprefix:"KMSD_USAGE_"`
	Traces  Traces  `embed:"" prefix:"traces-" envprefix:"KMSD_TRACES_"`
	Backup  Backup  `embed:"" prefix:"backup-" envprefix:"KMSD_BACKUP_"`
	Log     Log     `embed:"" prefix:"log-" envprefix:"KMSD_LOG_"`

	Attestation Attestation `embed:"" prefix:"attestation-" envprefix:"KMSD_ATTESTATION_"`
	OIDC        OIDC        `embed:"" prefix:"oidc-" envprefix:"KMSD_OIDC_"`
	HSM         HSM         `embed:"" prefix:"hsm-" envprefix:"KMSD_HSM_"`

	Drain time.Duration `env:"KMSD_DRAIN" default:"5s" help:"How long /readyz fails before a node that is stopping or leaving the cluster stops accepting requests. Set it longer than the load balancer's health checks take to mark the node unhealthy. At most 5m."`

	env          *Environment // see SetEnvironment
	fileWarnings []string
}

// Cluster configures the port for traffic between members.
type Cluster struct {
	Listen    string   `env:"LISTEN" default:":9500" help:"Listen address of the cluster port (TCP and UDP). Only members and joining nodes need to reach it."`
	Advertise string   `env:"ADVERTISE" placeholder:"HOST:PORT" help:"The address at which other members reach this node's cluster port. A DNS name is resolved again for each connection. Required if the listen address has no specific host."`
	Peers     []string `env:"PEERS" placeholder:"HOST:PORT" help:"Cluster addresses to try while this node has no contact with a leader. They are needed if no member is at its previous address, for example after all IP addresses have changed. A node that responds must authenticate as a member."`

	HoldVersion bool `env:"HOLD_VERSION" help:"Keep the cluster version from advancing after an upgrade, so that you can still roll back. It never keeps the version below 13. It holds while any member has this setting, and also applies to kmsd init --from-backup and kmsd recover. Prefer the environment variable, because a release refuses flags and keys that it does not know."`
}

// API configures the port for clients.
type API struct {
	Listen        []string `env:"LISTEN" default:":9400" help:"Listen address of the AWS API (TLS). Separate several addresses with commas, or use a list in the configuration file."`
	Advertise     string   `env:"ADVERTISE" placeholder:"HOST:PORT" help:"The address at which clients reach this node's API. It is shown by kmsd members and included in the certificate that the API CA issues. Default: the host of the advertised cluster address with the port of the first API listen address."`
	Name          []string `env:"NAME" placeholder:"NAME" help:"Additional hostnames or IP addresses for the certificate that the API CA issues, such as those of the load balancer. Cannot be used with your own certificate."`
	Custody       string   `env:"CUSTODY" default:"socket" enum:"socket,network" help:"Where this node accepts the custody calls, which admit and remove nodes, change the recipients of backups, reset root credentials, close accounts and delete their keys. With socket on every member, they need a node's admin socket, so no stolen access key can copy the keys or destroy their backups. With network, an operator can also make them at the API, and kmsd doctor warns."`
	ProxyProtocol []string `env:"PROXY_PROTOCOL" placeholder:"CIDR" help:"Networks of the load balancers that are trusted to report the client's address in a PROXY protocol header of version 1 or 2. The header is rejected from all other addresses."`
	Connections   int      `env:"CONNECTIONS" default:"0" help:"Maximum number of open client connections. At the limit, the connection that has been idle longest is closed, so that new clients can always connect. 0 allows one connection per 200 KiB of a quarter of the available memory, up to 10000 and up to half of the open file limit. Available memory is the smallest of the host's memory, the cgroup limit and GOMEMLIMIT."`
	Memory        int      `env:"MEMORY" default:"0" help:"Memory limit in MiB for all requests in flight, in addition to 64 KiB per connection, which is enough for typical calls. Requests that exceed it fail immediately with ServiceUnavailableException (HTTP 503). 0 uses an eighth of the available memory."`
	AddressShare  int      `env:"ADDRESS_SHARE" default:"50" help:"Percentage of --api-memory that requests from one client address may use. Behind a load balancer that is not listed in --api-proxy-protocol, all clients share one address; the default then allows 2,000 concurrent calls per GiB of host memory."`
	FastPath      bool     `env:"FAST_PATH" default:"true" help:"Serve typical HTTP/1.1 requests with kmsd's own parser, and use raw system calls on the API and cluster ports, which saves CPU time. With --api-fast-path=false, Go's standard library handles every request and socket."`
}

// TLS configures the API's certificate.
type TLS struct {
	Cert string `env:"CERT" placeholder:"FILE" help:"PEM file with the API's certificate chain, leaf first. It is reloaded when it changes and on SIGHUP. Without it, the cluster's API CA issues a certificate; kmsd ca prints that CA."`
	Key  string `env:"KEY" placeholder:"FILE" help:"PEM file with the private key for --tls-cert. The two must be set together."`
}

// Metrics configures the port that Prometheus scrapes.
type Metrics struct {
	Listen string `env:"LISTEN" default:"127.0.0.1:9600" help:"Listen address for /metrics and /readyz, which are served over plain HTTP without authentication. Metrics contain operation names and numbers, but no secrets."`
}

// Audit configures the node's audit log and its targets.
type Audit struct {
	Dir        string   `env:"DIR" placeholder:"DIR" help:"The audit log directory, readable only by its owner. It may be on a separate volume. Default: the audit subdirectory of the data directory."`
	Durability string   `env:"DURABILITY" default:"second" enum:"second,sync" help:"When audit records are synced to disk. With second, a record is written before the response and synced within a second, so only a power failure can lose it. With sync, it is synced before the response."`
	Keep       []string `env:"KEEP" placeholder:"AGE|SIZE" help:"Audit log retention on this node: a maximum age such as 400d, a maximum size on disk such as 50GiB, or one of each. When either limit is exceeded, the oldest files are deleted; the newest two are always kept. The limits also apply to each copy of another node's log, and copies are kept for at most 90 days. Units are d, MiB, GiB and TiB. Default: keep everything."`

	Syslog      string        `env:"SYSLOG" placeholder:"HOST:PORT" help:"A syslog server to send all of this node's audit records to, over TLS (RFC 5424 and 5425)."`
	SyslogRoots string        `env:"SYSLOG_ROOTS" placeholder:"FILE" help:"PEM file with the CA certificates for verifying the syslog server. Default: the system's trusted CAs."`
	SyslogCert  string        `env:"SYSLOG_CERT" placeholder:"FILE" help:"PEM file with this node's client certificate chain, if the syslog server requires one."`
	SyslogKey   string        `env:"SYSLOG_KEY" placeholder:"FILE" help:"PEM file with the private key for --audit-syslog-cert."`
	Bucket      string        `env:"BUCKET" placeholder:"s3://BUCKET/PREFIX" help:"An S3 or S3-compatible bucket that receives every audit record within about five minutes, in CloudTrail's file format. The endpoint and credentials come from the same environment variables as for backup.dir, or from ?profile=NAME."`
	DigestKey   string        `env:"DIGEST_KEY" placeholder:"ARN" help:"ARN of an RSA signing key in the operator account, or of its alias. The key signs hourly digest files in the audit bucket, which kmsd audit verify uses to detect changed or removed files. Without it, no digests are written."`
	Stdout      bool          `env:"STDOUT" help:"Also write every audit record to standard output, one JSON object per line."`
	Await       []string      `env:"AWAIT" placeholder:"TARGET" help:"Audit targets that must receive a record before the response is sent: syslog, stdout or both. Default: none; only this node's audit log is required."`
	AwaitLimit  time.Duration `env:"AWAIT_LIMIT" default:"2s" help:"Timeout for the targets in --audit-await. After a target times out, responses do not wait for it until it has caught up. At most 10s."`
	Unsent      string        `env:"UNSENT" default:"skip" enum:"skip,refuse" help:"What to do when audit targets do not accept records. With skip, calls are still served, and unsent records are deleted if they exceed audit.keep and the volume has less than 10% and less than 10 GiB free. With refuse, calls are rejected while a target in audit.await is behind, and unsent records are never deleted."`

	env *Environment // see Config.SetEnvironment
}

// Usage configures kmsd usage.
type Usage struct {
	Prices []string `env:"PRICES" placeholder:"WHAT=PRICE" help:"The prices that kmsd usage charges to accounts, in any currency. keyMonth, secretMonth and parameterMonth are the monthly prices of a key, a secret and an advanced parameter; plain, rsa2048, asymmetric, dataKeyPairEcc, dataKeyPairRsa, secrets and parameters are prices per 10,000 requests of that class. Omitted prices default to those of AWS in us-east-1: keyMonth=1, secretMonth=0.4, parameterMonth=0.05, plain=0.03, rsa2048=0.03, asymmetric=0.15, dataKeyPairEcc=0.1, dataKeyPairRsa=12, secrets=0.05 and parameters=0.05."`
}

// Traces configures the export of traces.
type Traces struct {
	Endpoint string `env:"ENDPOINT" placeholder:"URL" help:"URL (http:// or https://) of an OpenTelemetry collector that receives, over OTLP/HTTP, spans for the calls that clients trace. The standard OpenTelemetry environment variables for headers, certificates and timeouts apply. Default: none."`
}

// Backup configures automatic backups.
type Backup struct {
	Dir    string        `env:"DIR" placeholder:"DIR|s3://BUCKET/PREFIX" help:"Where this node writes automatic backups while it is the leader. Use an existing directory, preferably on a network file system that all nodes mount, or s3://BUCKET/PREFIX for S3 or an S3-compatible store; ?profile=NAME selects an AWS profile. Without it, automatic backups are disabled."`
	Every  time.Duration `env:"EVERY" default:"24h" help:"Interval between regular automatic backups, measured from the newest one in backup.dir. At least 1m."`
	Keep   time.Duration `env:"KEEP" default:"720h" help:"Retention period of automatic backups. The cluster's three newest good regular backups are always kept."`
	Within time.Duration `env:"WITHIN" default:"5m" help:"Maximum time until a change by a client, such as a new key or a revocation, is in an automatic backup. The leader makes an extra backup for it, and the last extra backup of each hour stays for a day. kmsd status warns if that fails, or is late for a new key or value. At least 1m."`

	env *Environment // see Config.SetEnvironment
}

// Log configures the process log on standard error.
type Log struct {
	Level  string `env:"LEVEL" default:"info" enum:"debug,info,warn,error" help:"Minimum log level: debug, info, warn or error."`
	Format string `env:"FORMAT" default:"text" enum:"text,json" help:"Log format: text or json."`
}

// DurabilitySync is the value of audit.durability that syncs each record before the response.
const DurabilitySync = "sync"

// MaxDrain is the longest allowed drain time. Service managers kill a process that takes longer to
// stop.
const MaxDrain = 5 * time.Minute

// NodeName returns the node's name. The default is the hostname, or "" if that is not a valid node
// name.
func (c *Config) NodeName() string {
	if c.Name != "" {
		return c.Name
	}
	if host, err := os.Hostname(); err == nil && fsm.ValidNodeName(host) {
		return host
	}
	return ""
}

// Finalize checks the rules that involve several settings or a parsed value, and fills in the settings
// that are derived from others. It is not named Validate, because kong would then call it in addition
// to the commands.
func (c *Config) Finalize() error {
	if c.Data == "" {
		return errors.New("--data must name a directory")
	}
	if c.Name != "" && !fsm.ValidNodeName(c.Name) {
		return errors.New("--name may contain up to 253 letters, digits, hyphens, dots and underscores")
	}
	if c.Site != "" && !fsm.ValidNodeName(c.Site) {
		return errors.New("--site may contain up to 253 letters, digits, hyphens, dots and underscores")
	}
	if c.Drain < 0 || c.Drain > MaxDrain {
		return errors.New("--drain must be between 0s and 5m")
	}
	if (c.TLS.Cert == "") != (c.TLS.Key == "") {
		return errors.New("--tls-cert and --tls-key must be set together")
	}
	if c.TLS.Cert != "" && len(c.API.Name) > 0 {
		return errors.New("--api-name cannot be used with --tls-cert: it applies only to the certificate that the API CA issues")
	}
	if cluster.IsRehearsal(c.Data) {
		c.IsolateRehearsal()
	}
	checks := []func() error{
		c.validateSeal, c.validateCluster, c.validateAPI, c.validateProxies, c.validateXKS, c.validateKMIP,
		c.validateAudit, c.validateUsage, c.validateTraces, c.validateBackup, c.validateOIDC, c.Console.Check,
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return c.withFileWarnings(err)
		}
	}
	if c.Audit.Dir == "" {
		c.Audit.Dir = filepath.Join(c.Data, "audit")
	}
	_, _, err := hostPort("--metrics-listen", c.Metrics.Listen)
	return err
}

func (c *Config) validateBackup() error {
	if c.Backup.Dir == "" {
		return nil
	}
	if c.Backup.Every < time.Minute || c.Backup.Keep < c.Backup.Every {
		return errors.New("--backup-every must be at least 1m, and --backup-keep must not be shorter than --backup-every")
	}
	if c.Backup.Within < time.Minute {
		return errors.New("--backup-within must be at least 1m")
	}
	if !strings.Contains(c.Backup.Dir, "://") {
		return nil
	}
	if err := awss3.CheckURL(c.Backup.Dir); err != nil {
		return fmt.Errorf("--backup-dir: %w", err)
	}
	return nil
}

func (c *Config) validateCluster() error {
	host, port, err := hostPort("--cluster-listen", c.Cluster.Listen)
	if err != nil {
		return err
	}
	if c.Cluster.Advertise == "" {
		if isUnspecified(host) || port == 0 {
			return errors.New("--cluster-advertise is required when --cluster-listen has no specific host or port")
		}
		c.Cluster.Advertise = c.Cluster.Listen
	}
	for _, addr := range c.Cluster.Peers {
		if err := CheckAdvertised("--cluster-peers", addr); err != nil {
			return err
		}
	}
	return CheckAdvertised("--cluster-advertise", c.Cluster.Advertise)
}

func (c *Config) validateAPI() error {
	if len(c.API.Listen) == 0 {
		return errors.New("--api-listen must name an address")
	}
	var first int
	for i, addr := range slices.Backward(c.API.Listen) {
		_, port, err := hostPort("--api-listen", addr)
		if err != nil {
			return err
		}
		if slices.Contains(c.API.Listen[:i], addr) {
			return fmt.Errorf("--api-listen lists %s twice", addr)
		}
		first = port
	}
	if c.API.Advertise == "" {
		if first == 0 {
			return errors.New("--api-advertise is required when --api-listen has no specific port")
		}
		host, _, _ := net.SplitHostPort(c.Cluster.Advertise)
		c.API.Advertise = net.JoinHostPort(host, strconv.Itoa(first))
	}
	if c.API.Connections < 0 || c.API.Memory < 0 {
		return errors.New("--api-connections and --api-memory must not be negative")
	}
	if c.API.AddressShare < 1 || c.API.AddressShare > 100 {
		return errors.New("--api-address-share must be between 1 and 100")
	}
	if slices.ContainsFunc(c.API.Name, func(name string) bool { return strings.Contains(name, "://") }) {
		return errors.New("--api-name takes a name such as kms.example.com, not a URL")
	}
	if _, err := apitls.ParseHosts(c.API.Name...); err != nil {
		return fmt.Errorf("--api-name: %w", err)
	}
	return CheckAdvertised("--api-advertise", c.API.Advertise)
}

func (c *Config) validateAudit() error {
	_, err := c.Audit.Retention()
	return cmp.Or(err, c.Audit.validateTargets())
}

func (c *Config) validateProxies() error {
	_, err := c.TrustedProxies()
	return err
}

// TrustedProxies returns the networks whose PROXY protocol headers are accepted.
func (c *Config) TrustedProxies() ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, text := range c.API.ProxyProtocol {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("--api-proxy-protocol: %q is not a network such as 10.0.0.0/8", text)
		}
		if prefix.Bits() == 0 || prefix.Addr().Is4In6() {
			return nil, fmt.Errorf("--api-proxy-protocol: %s would let clients spoof their addresses: list only the load balancers' networks", text)
		}
		out = append(out, prefix)
	}
	return out, nil
}

// hostPort parses an address to listen on.
func hostPort(flag, addr string) (host string, port int, err error) {
	if strings.Contains(addr, "@") { // do not echo the value: it may contain a password
		return "", 0, fmt.Errorf("%s: the value is not HOST:PORT: it must not contain a user name or password", flag)
	}
	host, text, err := net.SplitHostPort(addr)
	n, portErr := strconv.ParseUint(text, 10, 16)
	if err != nil || portErr != nil || (host != "" && !validHost(host)) {
		return "", 0, fmt.Errorf("%s: %q is not HOST:PORT", flag, addr)
	}
	return host, int(n), nil
}

// CheckAdvertised checks that addr, the value of flag, is an address that others can connect to.
func CheckAdvertised(flag, addr string) error {
	host, port, err := hostPort(flag, addr)
	if err == nil && (isUnspecified(host) || port == 0) {
		err = fmt.Errorf("%s: %q is not an address to connect to: it needs a specific host and port", flag, addr)
	}
	return err
}

// isUnspecified reports whether host is a wildcard address.
func isUnspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}

// validHost reports whether s is an IP address or a DNS name (RFC 1123, section 2.1).
func validHost(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	if len(s) > 253 {
		return false
	}
	for label := range strings.SplitSeq(s, ".") {
		const word = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-"
		if label == "" || len(label) > 63 || strings.Trim(label, word) != "" || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
	}
	return true
}
