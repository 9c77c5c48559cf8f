package server

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/attestation"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// Config is everything that a node needs from its process. NewConfig builds it from the settings.
type Config struct {
	DataDir string
	Name    string // the node's name for operators; may be empty
	Site    string // may be empty
	// ReserveDisk reserves space in the data directory, so that the node can start on a full disk.
	ReserveDisk bool
	// InProcess is set if the whole cluster runs in this process. No node may leave it then.
	InProcess bool
	// NameOf, if set, names the members that have no name in the state, because they advertise no address.
	NameOf func(nodeID string) string
	// Starting, if set, keeps the node from reporting that it is ready while it returns an error. Calls
	// are served meanwhile.
	Starting func() error
	// Hold is httpapi.Config.Hold.
	Hold func(userAgent string) bool
	// DrainTime is how long /readyz returns 503 before the node stops or leaves its cluster.
	DrainTime time.Duration
	// warnings are shown by kmsd status for as long as the node runs.
	warnings []warning
	// auditBlocked and auditProbe replace store.Log's Blocked and Probe in tests.
	auditBlocked func() time.Duration
	auditProbe   func()

	// Seal decrypts the root key.
	Seal seal.Sealer
	// Seals are the settings behind Seal. A running node tests them periodically to find out
	// whether it could start again. They may be empty.
	Seals config.Seals
	// settings are those with which the node has started. They are set if Seals is.
	settings *config.Config
	// ConfigFile is the file that they came from, if any.
	ConfigFile string
	// ReadSettings, if set, returns the finalized settings that the next start would get.
	ReadSettings func() (*config.Config, error)
	// SealSecret, if set, is the Kubernetes Secret of which the first seal's key file is a copy.
	// CheckSealSecret then returns why a new pod could not open the node with it, or nil.
	SealSecret      string
	CheckSealSecret func(context.Context) error

	// APIListeners serve the AWS API, and MetricsListener serves Prometheus.
	APIListeners    []net.Listener
	MetricsListener net.Listener
	// XKSListener serves only the XKS proxy API for AWS KMS, as configured by XKS. It may be nil.
	XKSListener net.Listener
	XKS         config.XKS
	// KMIPListener serves KMIP, as configured by KMIP. It may be nil.
	KMIPListener net.Listener
	KMIP         config.KMIP
	// Listen, if set, creates the listeners above once the node is unsealed, so that connections to
	// a sealed node are refused immediately.
	Listen func(*Config) error
	// AdminSocket is the path of the admin socket, or empty for none.
	AdminSocket string
	// SocketCustody makes the node accept custody calls only there.
	SocketCustody bool
	// ServeTLS selects TLS instead of plain HTTP for the API. Unless TLS names a certificate, the
	// API CA issues one for CertificateHosts.
	ServeTLS         bool
	TLS              config.TLS
	CertificateHosts apitls.Hosts
	// TrustedProxies are the networks whose PROXY protocol headers are accepted.
	TrustedProxies []netip.Prefix
	// Limits apply to API clients. Zero values are derived from the available memory.
	Limits APILimits
	// DisableFastPath makes net/http serve every request, and this process use no raw system calls on sockets.
	DisableFastPath bool
	// Console configures the web console.
	Console config.Console

	// ClusterAddr is the listen address of the cluster port. Advertise and APIAddress are the
	// addresses that the node announces to the other members.
	ClusterAddr, Advertise, APIAddress string
	// Peers are member addresses to try while the node has no contact with a leader.
	Peers []string
	// HoldVersion keeps the cluster version from advancing.
	HoldVersion bool
	// Resolve, if set, finds members' cluster ports in place of the addresses that they announce.
	Resolve func(nodeID string) (addr string, ok bool)
	// RemovedDirs matches the former data directories of removed nodes; see cluster.Config.
	RemovedDirs string
	// Vouch, if set, admits nodes that present a bearer token; see cluster.Config.
	Vouch func(context.Context, cluster.Applicant) (tokenID string, err error)

	// AttestationRoots are the certificates that attestation documents must chain to. It may be nil.
	AttestationRoots *attestation.Roots
	OIDC             config.OIDCOptions
	// HSMs hold the keys of custom key stores. Stop closes them.
	HSMs config.HSMs

	AuditDir       string
	AuditSync      bool // sync each record before the response
	AuditRetention store.Retention
	// AuditTargets says where else audit records are sent.
	AuditTargets config.Audit
	Backups      config.Backup
	Prices       admin.Prices // for kmsd usage
	// LastUseInterval is how often the last uses of keys are reported to the cluster. Zero selects
	// the service's default.
	LastUseInterval time.Duration

	// Clock is the node's clock, or nil for the system's.
	Clock cluster.Clock
	// Host replaces the network and the disk in tests and simulators. Its Network carries the
	// cluster port, the admin socket and the routes to XKS proxies, and turns gossip off unless
	// ListenPackets is set too. Its DiskSpace applies to the audit log's volume too.
	//
	// In a testing/synctest bubble, a node needs a Clock, and must not use real sockets, because
	// waiting on one stops virtual time.
	Host cluster.Host
	// AdjustPipeline, if set, lets a test change the request pipeline before it is created.
	AdjustPipeline func(*service.Config)
	// GenerateKey, if set, replaces the generation of key pairs, which is slow for RSA.
	GenerateKey func(awstypes.KeySpec) (secret, public []byte, err error)

	// Stdout receives the audit records if AuditTargets.Stdout is set.
	Stdout io.Writer
	Log    *slog.Logger
	// DroppedLogLines, if set, returns the number of lines that Log has dropped.
	DroppedLogLines func() uint64
	// Registry receives the metrics. If it is nil, the node creates one.
	Registry  Registry
	TracesURL string // URL of an OpenTelemetry collector; may be empty
	// NotifySocket is the path of the service manager's notification socket, or empty for none.
	NotifySocket string
}

// Registry collects a node's Prometheus metrics.
type Registry interface {
	prometheus.Registerer
	prometheus.Gatherer
}

// now returns the wall clock time.
func (c *Config) now() time.Time {
	if c.Clock == nil {
		return failpoint.Wall(time.Now())
	}
	return c.Clock.Wall()
}

// currentSettings returns the settings of the next start or, with an error, those of the last one.
func (c *Config) currentSettings() (*config.Config, error) {
	if c.ReadSettings == nil {
		return c.settings, nil
	}
	next, err := c.ReadSettings()
	if err != nil {
		return c.settings, err
	}
	return next, nil
}

// diskSpace measures the volume that holds dir.
func (c *Config) diskSpace(dir string) volume.Room {
	return volume.MeasureWith(c.Host.DiskSpace, dir)
}

// custody returns the setting api.custody.
func (c *Config) custody() string {
	if c.SocketCustody {
		return admin.CustodySocket
	}
	return admin.CustodyNetwork
}

// NewConfig turns validated settings into a node's configuration, and opens the seals and
// files that they name. The caller adds the listeners and streams.
func NewConfig(ctx context.Context, cfg *config.Config, log *slog.Logger) (Config, error) {
	out := Config{
		DataDir:         cfg.Data,
		Name:            cfg.NodeName(),
		Site:            cfg.Site,
		ReserveDisk:     true,
		DrainTime:       cfg.Drain,
		settings:        cfg,
		XKS:             cfg.XKS,
		KMIP:            cfg.KMIP,
		AdminSocket:     filepath.Join(cfg.Data, ownersocket.AdminName),
		SocketCustody:   cfg.API.Custody != admin.CustodyNetwork,
		ServeTLS:        true,
		TLS:             cfg.TLS,
		Limits:          APILimits{Connections: cfg.API.Connections, Memory: cfg.API.Memory, Share: cfg.API.AddressShare},
		DisableFastPath: !cfg.API.FastPath,
		Console:         cfg.Console,
		ClusterAddr:     cfg.Cluster.Listen,
		Advertise:       cfg.Cluster.Advertise,
		APIAddress:      cfg.API.Advertise,
		Peers:           cfg.Cluster.Peers,
		HoldVersion:     cfg.Cluster.HoldVersion,
		AuditDir:        cfg.Audit.Dir,
		AuditSync:       cfg.Audit.Durability == config.DurabilitySync,
		AuditTargets:    cfg.Audit,
		Backups:         cfg.Backup,
		Log:             log,
	}
	check := checkSettings(ctx, cfg, log, out.now())
	out.AttestationRoots = check.roots
	out.HSMs = check.HSMs
	err := check.Err(StartFails)
	if err != nil {
		return out, err
	}
	if out.warnings, err = checkDevOrigin(cfg.Data); err != nil {
		return out, err
	}
	if out.Seal, err = cfg.OpenSeal(ctx, false); err != nil {
		return out, fmt.Errorf("%w. %s", err, cluster.LostSealAdvice)
	}
	if out.Seals, err = cfg.Seals(); err != nil {
		return out, err
	}
	if out.AuditRetention, err = cfg.Audit.Retention(); err != nil {
		return out, err
	}
	if out.TracesURL, err = cfg.Traces.URL(); err != nil {
		return out, err
	}
	if out.Prices, err = cfg.Usage.PriceList(); err != nil {
		return out, err
	}
	if out.TrustedProxies, err = cfg.TrustedProxies(); err != nil {
		return out, err
	}
	if out.OIDC, err = cfg.OIDC.Read(); err != nil {
		return out, err
	}
	hosts := slices.Concat([]string{cfg.API.Advertise}, cfg.API.Name, cfg.API.Listen)
	if out.CertificateHosts, err = apitls.ParseHosts(hosts...); err != nil {
		return out, err
	}
	same, err := cfg.SealOnDataDisk()
	if same {
		out.warnings = append(out.warnings, doctor.WarnSealOnDisk.New(config.SealOnDataDiskWarning))
	}
	return out, err
}
