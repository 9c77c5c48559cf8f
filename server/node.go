package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/audit/nodelogs"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/sys/directtcp"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/kmipserver"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmsapi/xksclient"
)

const (
	// cachedSymmetricKeys and cachedOtherWeight limit the decrypted key materials that a node caches,
	// to 6 and 60 megabytes.
	cachedSymmetricKeys = 8192
	cachedOtherWeight   = 200_000
	// cachedSigningKeys limits the number of derived SigV4 signing keys that a node caches.
	cachedSigningKeys = 10_000
)

// Server is a running kmsd node: a Raft member, the request pipeline, the audit log and the listeners.
type Server struct {
	cfg     Config
	cluster *cluster.Node

	// The request pipeline, and what its handlers use.
	service        *service.Service
	scheduledTasks []*service.DueWork       // deletion, expiry and rotation of keys
	xksClient      *xksclient.Client        // calls the XKS proxies of custom key stores
	materials      *kmscrypto.MaterialCache // caches decrypted key material
	verifier       *sigv4.Verifier          // caches signing keys

	// The audit log and its readers.
	auditLog  *store.Log
	auditDisk *auditDiskWatch
	logCopies *nodelogs.Logs // copies of the other members' audit logs
	copyGaps  copyGaps
	senders   []*delivery.Sender // send audit records to the audit targets
	index     *search.Index      // search index over the records of all nodes
	usage     *usage.Counter     // nil if the usage database could not be opened
	usageErr  error              // why the usage database could not be opened

	// What the node records about itself.
	invalid        invalidcred.Counter // attempts since the last event
	started        time.Time           // when Serve was called
	startRecorded  bool                // used by recordWhileServing, and then by Stop
	stopRecording  context.CancelFunc  // ends recordWhileServing
	recordingEnded chan struct{}       // closed when that has returned
	hasFailed      atomic.Bool         // Wait has returned a failure

	// The servers.
	api      *httpapi.Server
	metrics  *http.Server
	admin    net.Listener   // nil without an admin socket
	unseal   unsealServer   // serves the admin socket while the node is sealed
	apiCerts *apitls.Source // provides the API certificate; nil for plain HTTP
	xksCerts *apitls.Source // provides the XKS listener's certificate, if it has its own
	tracer   *tracer        // nil without traces

	kmip      *kmipserver.Server
	kmipHosts apitls.Hosts   // in its certificate from the KMIP CA
	kmipCerts *apitls.Source // provides its certificate, unless the KMIP CA does

	// Backups and monitoring.
	backupMu      sync.Mutex                    // held while a backup is written for a caller
	coverage      backupCoverage                // which keys the backups lack
	backupFailure atomic.Pointer[backupFailure] // nil if the last attempt succeeded
	volumes       []monitoredVolume
	trust         outdatedTrust // counts outdated trust policies for a status warning
	deadlines     *deadlineWatch
	traffic       traffic
	probes        probes
	nextStart     *startWatch

	draining       atomic.Bool        // /readyz returns 503, so that load balancers use other nodes
	background     sync.WaitGroup     // the listeners and background tasks that Stop waits for
	stopBackground context.CancelFunc // cancels the background tasks
	failed         chan error         // receives the first fatal error of a listener
}

// Open opens the node in a data directory, and blocks until it is unsealed. The caller then calls
// Serve, and finally Stop. An error that calls for a particular exit code wraps a *cluster.ExitError.
func Open(ctx context.Context, cfg Config) (_ *Server, err error) {
	n := &Server{
		cfg:       cfg,
		failed:    make(chan error, 1),
		materials: kmscrypto.NewMaterialCache(cachedSymmetricKeys, cachedOtherWeight),
		verifier:  sigv4.NewVerifier(cachedSigningKeys),
	}
	registry := cfg.Registry
	if registry == nil {
		registry = prometheus.NewRegistry()
	}
	n.registerProcessMetrics(registry)
	if cfg.ReserveDisk {
		n.releaseReserve()
	}
	if err = n.openCluster(ctx, registry); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Stop(ctx))
		}
	}()
	if err = n.checkRehearsalMarked(); err != nil {
		return nil, err
	}
	if err = n.openAuditLog(registry); err != nil {
		return nil, err
	}
	if err = n.openCopies(registry); err != nil {
		return nil, err
	}
	n.auditDisk = n.newAuditDiskWatch()
	if err = n.startAuditSenders(ctx, registry); err != nil {
		return nil, err
	}
	n.openUsageCounter()
	if err = n.watchVolumes(registry); err != nil {
		return nil, err
	}
	n.nextStart = newStartWatch(&n.cfg, n.cluster, registry)
	n.registerNodeMetrics(registry)
	n.openPipeline(registry)
	err = n.openServers(registry)
	return n, err
}

// openCluster opens the Raft member, and blocks until it is unsealed.
func (n *Server) openCluster(ctx context.Context, registry Registry) (err error) {
	cfg := &n.cfg
	n.prepareSeals()
	if cfg.DisableFastPath {
		directtcp.Disable()
	}
	n.cluster, err = cluster.Open(ctx, cluster.Config{
		DataDir:     cfg.DataDir,
		Name:        cfg.Name,
		Site:        cfg.Site,
		Seal:        cfg.Seal,
		WrapRoot:    backup.WrapRoot,
		Waiting:     n.waitForSeal,
		Again:       n.unseal.retry,
		Unsealed:    n.listen,
		ListenAddr:  cfg.ClusterAddr,
		Advertise:   cfg.Advertise,
		APIAddress:  cfg.APIAddress,
		Gossip:      cfg.Advertise != "" && (cfg.Host.Network == nil || cfg.Host.ListenPackets != nil),
		Peers:       cfg.Peers,
		Resolve:     cfg.Resolve,
		Vouch:       cfg.Vouch,
		Invalid:     &n.invalid,
		RemovedDirs: cfg.RemovedDirs,
		Logger:      cfg.Log,
		Registerer:  registry,
		Clock:       cfg.Clock,
		Host:        cfg.Host,

		HoldVersion: cfg.HoldVersion,
	})
	return errors.Join(err, n.unseal.close())
}

func (n *Server) openAuditLog(registry Registry) (err error) {
	cfg := &n.cfg
	n.auditLog, err = store.Open(store.Config{
		Dir:           cfg.AuditDir,
		StateDir:      n.auditStateDir(),
		OnRestore:     n.discardSearchIndex,
		Node:          cfg.Name,
		Sync:          cfg.AuditSync,
		Retention:     cfg.AuditRetention,
		RetentionTime: n.retentionTime,
		LatestTime:    func() time.Time { return latestTime(n.cluster.Clocks()) },
		OwnEvent:      n.auditEvent,
		Room:          cfg.diskSpace,
		Now:           cfg.now,
		Logger:        cfg.Log,
		Registerer:    registry,
	})
	if err != nil {
		return fmt.Errorf("opening the audit log: %w", err)
	}
	if cfg.auditBlocked == nil {
		cfg.auditBlocked = n.auditLog.Blocked
		cfg.auditProbe = n.auditLog.Probe
	}
	return nil
}

// listen creates the listeners, unless the caller has provided them.
func (n *Server) listen() (err error) {
	if n.cfg.Listen != nil {
		err = n.cfg.Listen(&n.cfg)
	}
	return err
}

// Config returns the node's configuration, with the listeners that it has opened.
func (n *Server) Config() Config { return n.cfg }

// Cluster returns the node's Raft member.
func (n *Server) Cluster() *cluster.Node { return n.cluster }

// Service returns the node's request pipeline.
func (n *Server) Service() *service.Service { return n.service }

// APIHandler returns the handler that serves the API listeners.
func (n *Server) APIHandler() http.Handler { return n.api.Handler() }

// MetricsHandler returns the handler that serves the metrics listener.
func (n *Server) MetricsHandler() http.Handler { return n.metrics.Handler }
