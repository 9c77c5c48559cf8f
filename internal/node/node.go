package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/nodelogs"
	"github.com/kmsd/kmsd/backup"
	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/delivery"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/service/iamapi"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/service/trailapi"
	"github.com/kmsd/kmsd/trail"
	"github.com/kmsd/kmsd/usage"
	"github.com/kmsd/kmsd/xksclient"
)

const (
	// cachedMaterials limits the number of decrypted key materials that a node caches. They take 60
	// megabytes.
	cachedMaterials = 200_000
	// cachedSigningKeys limits the number of derived SigV4 signing keys that a node caches.
	cachedSigningKeys = 10_000
)

// Node is a running kmsd node: a Raft member, the request pipeline, the audit log and the listeners.
type Node struct {
	cfg       Config
	cluster   *cluster.Node
	auditLog  *audit.Log
	logCopies *nodelogs.Logs     // copies of the other members' audit logs
	senders   []*delivery.Sender // send audit records to the audit targets
	index     *trail.Index       // search index over the records of all nodes
	usage     *usage.Counter     // nil if the usage database could not be opened
	// usageErr is why the usage database could not be opened.
	usageErr  error
	service   *service.Service
	xksClient *xksclient.Client // client for the XKS proxies of custom key stores
	// materials and verifier cache decrypted secrets in memory.
	materials *kmscrypto.MaterialCache
	verifier  *sigv4.Verifier
	apiCerts  *apitls.Source // provides the API certificate; nil for plain HTTP
	// storeSource provides the XKS listener's certificate, if it has its own.
	xksCerts *apitls.Source
	volumes  []monitoredVolume
	api      *httpapi.Server
	metrics  *http.Server
	admin    *net.UnixListener // nil without an admin socket
	tracer   *tracer           // nil without traces

	scheduledTasks []*service.DueWork            // deletion, expiry and rotation of keys
	backupMu       sync.Mutex                    // held while a backup is written for a caller
	coverage       backupCoverage                // which keys the backups lack
	trust          outdatedTrust                 // counts outdated trust policies for a status warning
	backupFailure  atomic.Pointer[backupFailure] // nil if the last attempt worked
	unseal         unsealServer                  // serves the admin socket while the node is sealed
	sealWarnings   atomic.Pointer[[]string]      // warnings about seals that can no longer unseal the node; nil at first

	draining       atomic.Bool // /readyz answers 503, so that load balancers use other nodes
	background     sync.WaitGroup
	stopBackground context.CancelFunc // cancels the background tasks
	failed         chan error         // receives the first fatal error of a listener
}

// Open opens the node in a data directory, and blocks until it is unsealed. The caller then calls
// Serve, and finally Stop. An error that calls for a particular exit code wraps a *cluster.ExitError.
func Open(ctx context.Context, cfg Config) (_ *Node, err error) {
	n := &Node{
		cfg: cfg, failed: make(chan error, 1),
		materials: kmscrypto.NewMaterialCache(cachedMaterials), verifier: sigv4.NewVerifier(cachedSigningKeys),
	}
	registry := cfg.Registry
	if registry == nil {
		registry = prometheus.NewRegistry()
	}
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if cfg.DroppedLogLines != nil {
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "kmsd_log_dropped_lines_total", Help: "Process log lines that were dropped because they could not be written."},
			func() float64 { return float64(cfg.DroppedLogLines()) }))
	}
	if cfg.ReserveDisk {
		n.releaseReserve()
	}
	n.prepareSeals()
	n.cluster, err = cluster.Open(ctx, cluster.Config{
		DataDir: cfg.DataDir, Seal: cfg.Seal, Waiting: n.waitForSeal, Again: n.unseal.retry, Unsealed: n.listen, ListenAddr: cfg.ClusterAddr, Advertise: cfg.Advertise, APIAddress: cfg.APIAddress, Name: cfg.Name,
		Gossip: cfg.Advertise != "", Peers: cfg.Peers, Resolve: cfg.Resolve, Logger: cfg.Log, Registerer: registry, Clock: cfg.Clock,
	})
	err = errors.Join(err, n.unseal.close())
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Stop(ctx))
		}
	}()
	n.auditLog, err = audit.Open(audit.Config{
		Dir: cfg.AuditDir, Node: cfg.Name, Sync: cfg.AuditSync, Logger: cfg.Log, Registerer: registry, Now: cfg.now(), Keep: cfg.AuditRetention, OwnEvent: n.auditEvent,
	})
	if err != nil {
		return nil, fmt.Errorf("opening the audit log: %w", err)
	}
	if err = n.openCopies(registry); err != nil {
		return nil, err
	}
	if err = n.startAuditSenders(ctx, registry); err != nil {
		return nil, err
	}
	n.openUsageCounter()
	if err = n.watchVolumes(registry); err != nil {
		return nil, err
	}
	err = n.openAPI(registry)
	return n, err
}

// listen creates the listeners, unless the caller has provided them.
func (n *Node) listen() (err error) {
	if n.cfg.Listen != nil {
		n.cfg.APIListeners, n.cfg.MetricsListener, n.cfg.XKSListener, err = n.cfg.Listen()
	}
	return err
}

// openAPI creates the request pipeline and the HTTP servers in front of it.
func (n *Node) openAPI(registry Registry) (err error) {
	cfg := &n.cfg
	n.xksClient = xksclient.New(xksclient.Config{Members: n.memberAddresses, Now: cfg.now(), Logger: cfg.Log, Registerer: registry})
	kmsConfig := kmsapi.Config{Keyring: n.cluster.Keyring(), Materials: n.materials, Proxies: n.xksClient, Modules: cfg.HSMs.ByCluster}
	n.index = trail.NewIndex(filepath.Join(cfg.AuditDir, trail.IndexDir), cfg.Log)
	tokens, source := n.newOIDCVerifier()
	rows := slices.Concat(kmsapi.Rows(kmsConfig), kmsapi.StoreRows(kmsConfig, n.xksFleet), iamapi.Rows(iamapi.Config{Keyring: n.cluster.Keyring(), WebIdentity: tokens}), trailapi.Rows(trailapi.Config{Search: n.index.Search}))
	n.scheduledTasks = kmsapi.Due(kmsConfig)
	n.registerNodeMetrics(registry)
	var backend adminapi.Node = adminNode{n}
	if cfg.InProcess {
		backend = devNode{adminNode{n}}
	}
	rows = append(rows, adminapi.Rows(adminapi.Config{
		Node: backend, Keyring: n.cluster.Keyring(), CheckMaterial: func(rec *fsm.Material) error { return kmsapi.CheckMaterial(n.cluster.Keyring(), rec) },
		CheckRecipients: backup.CheckRecipients, SearchAudit: n.searchAudit,
	})...)
	n.service = service.New(service.Config{
		Cluster: n.cluster, Keys: n.cluster.Keyring(), Trail: n.auditDestination(), Rows: rows, Due: n.scheduledTasks, Managed: kmsapi.Managed(kmsConfig), Logger: cfg.Log, Now: cfg.now(),
		UsageEvery: cfg.LastUseInterval, Registerer: registry, Drain: cfg.DrainTime, Roots: cfg.AttestationRoots, Answer: source.Answer,
	})
	var secured *tls.Config
	if cfg.ServeTLS {
		if n.apiCerts, err = n.certificates(registry); err != nil {
			return err
		}
		secured = n.apiCerts.TLS()
	}
	storesTLS, err := n.xksTLSConfig()
	if err != nil {
		return err
	}
	var trace func(*httpapi.Traced)
	if cfg.TracesURL != "" {
		if n.tracer, err = newTracer(cfg.TracesURL, cfg.Name, cfg.Log); err != nil {
			return err
		}
		trace = n.tracer.record
	}
	limits := cfg.Limits.forThisProcess()
	n.api, err = httpapi.New(httpapi.Config{
		Backend: httpapi.Wrap(n.service), Verifier: n.verifier, Logger: cfg.Log, Registerer: registry, Now: cfg.now(),
		Admin: httpapi.WrapAdmin(n.service), TLS: secured, StoresTLS: storesTLS, ProxyCIDRs: cfg.TrustedProxies, Drain: cfg.DrainTime, Trace: trace,
		MaxConnections: limits.Connections, MaxMemory: int64(limits.Memory) << 20, MaxShare: limits.Share,
	})
	if err != nil {
		return err
	}
	n.metrics = httpapi.NewMetricsServer(registry, cfg.Log)
	if cfg.AdminSocket != "" {
		n.admin, err = httpapi.ListenAdmin(cfg.AdminSocket)
	}
	return err
}

// Serve starts the listeners and the background tasks, and returns. They run until Stop is called,
// even if ctx is canceled.
func (n *Node) Serve(ctx context.Context) {
	n.cluster.Serve(cluster.Handlers{Execute: n.service.Execute, Lead: n.service.Lead, Erased: n.evictSecrets, Report: adminNode{n}.report, Records: n.logCopies.Answer})
	ctx, n.stopBackground = context.WithCancel(context.WithoutCancel(ctx))
	n.runVolumes(ctx)
	if len(n.cfg.Seals) > 0 {
		go n.checkSeals(ctx) // Stop does not wait for it, because a device could hang
	}
	n.background.Go(func() { n.logCopies.Run(ctx) })
	n.background.Go(func() { n.service.GatherUsage(ctx) })
	n.background.Go(func() { n.runBackupSchedule(ctx) })
	n.background.Go(func() { n.watchTrust(ctx) })
	n.background.Go(func() { n.xksClient.Watch(ctx, kmsapi.ConnectedProxies(n.cluster.Keyring(), n.cluster.State)) })
	n.followRecords(ctx)
	if n.apiCerts != nil {
		n.background.Go(func() { n.apiCerts.Run(ctx) })
	}
	if n.xksCerts != nil {
		n.background.Go(func() { n.xksCerts.Run(ctx) })
	}
	if n.cfg.XKSListener != nil {
		n.background.Go(func() { n.reportFailure(n.api.ServeStores(n.cfg.XKSListener)) })
	}
	if n.admin != nil {
		n.background.Go(func() { n.reportFailure(n.api.ServeAdmin(n.admin)) })
	}
	for _, l := range n.cfg.APIListeners {
		n.background.Go(func() { n.reportFailure(n.api.Serve(l)) })
	}
	n.background.Go(func() {
		if err := n.metrics.Serve(httpapi.ListenMetrics(n.cfg.MetricsListener)); !errors.Is(err, http.ErrServerClosed) {
			n.reportFailure(err)
		}
	})
}

// evictSecrets drops the cached secrets of destroyed keys and access keys. If ids is nil, it is not known
// which keys were destroyed, so it drops all cached secrets.
func (n *Node) evictSecrets(ids []string) {
	if ids == nil {
		n.materials.PurgeAll()
		n.verifier.ForgetAll()
	}
	for _, id := range ids {
		n.materials.Purge(id)
		n.verifier.Forget(id)
	}
}

// reportFailure passes the first non-nil error to Wait.
func (n *Node) reportFailure(err error) {
	if err == nil {
		return
	}
	select {
	case n.failed <- err:
	default:
	}
}

const (
	// auditCheckInterval is how often the audit log's health is checked.
	auditCheckInterval = 500 * time.Millisecond
	// auditReopenInterval is how often a node tries to reopen an audit log that has failed.
	auditReopenInterval = 2 * time.Second
)

// Wait blocks until ctx is done and returns nil, or until the node fails and returns the cause. A
// fatal error of the Raft member is a *cluster.ExitError. While it waits, it reopens an audit log that
// has failed.
func (n *Node) Wait(ctx context.Context) error {
	ctx, end := context.WithCancel(ctx)
	var beside sync.WaitGroup
	beside.Go(func() { n.watchAuditLog(ctx) })
	defer beside.Wait()
	defer end()
	select {
	case <-ctx.Done():
		return nil
	case err := <-n.failed:
		return err
	case <-n.cluster.Fatal():
		code, err := n.cluster.FatalError()
		return &cluster.ExitError{Code: code, Err: err}
	}
}

// watchAuditLog tries to reopen the audit log after a write failure, until ctx is canceled. A node
// that cannot write its audit log can neither serve requests nor be the leader. The process keeps
// running, so that the operator can query the cause, and the node resumes serving once there is
// disk space.
func (n *Node) watchAuditLog(ctx context.Context) {
	tick := time.NewTicker(auditCheckInterval)
	defer tick.Stop()
	var tried time.Time
	for {
		if n.auditLog.Healthy() != nil && time.Since(tried) > auditReopenInterval {
			tried = time.Now()
			trying, cancel := context.WithTimeout(ctx, auditReopenInterval) // the disk may hang
			_ = n.auditLog.Reopen(trying)                                   // Healthy reports the outcome
			cancel()
		}
		n.cluster.Ail(n.service.Records())
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// Drain makes /readyz return 503 and keeps serving for Config.DrainTime, so that load balancers stop
// sending requests before the node refuses them.
func (n *Node) Drain(ctx context.Context) {
	n.draining.Store(true)
	n.cfg.Log.Info("node draining", "duration", n.cfg.DrainTime)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // stop draining if the node fails, since it then serves no calls
		select {
		case <-n.cluster.Fatal():
			cancel()
		case <-ctx.Done():
		}
	}()
	n.api.Drain(ctx)
}

// quiesce drains the node and returns when no call is in flight. Call resume to serve again.
func (n *Node) quiesce(ctx context.Context) error {
	n.Drain(ctx)
	return n.api.Quiesce(ctx)
}

// resume undoes quiesce.
func (n *Node) resume() {
	n.api.Resume()
	n.draining.Store(false)
	n.cfg.Log.Info("node resumed serving")
}

// Stop shuts the node down. The order matters: it refuses new requests, waits for those in flight,
// reports the last uses that only this node knows, and transfers leadership. It then closes the Raft
// member, and the audit log last, because everything else writes to it.
func (n *Node) Stop(ctx context.Context) error {
	var errs []error
	if n.api != nil {
		errs = append(errs, n.api.Shutdown(ctx))
		n.tracer.stop(ctx)
		n.service.HandOver(ctx)
	}
	errs = append(errs, n.cluster.Close(ctx))
	if n.metrics != nil {
		errs = append(errs, n.metrics.Close())
	}
	if n.stopBackground != nil {
		n.stopBackground()
	}
	n.background.Wait()
	n.cfg.HSMs.Close()
	if n.logCopies != nil {
		errs = append(errs, n.logCopies.Close())
	}
	n.stopAuditSenders(ctx)
	if n.usage != nil {
		errs = append(errs, n.usage.Close())
	}
	if n.auditLog != nil {
		errs = append(errs, n.auditLog.Close())
	}
	return errors.Join(errs...)
}

// Config returns the node's configuration, with the listeners that it has opened.
func (n *Node) Config() Config { return n.cfg }

// Cluster returns the node's Raft member.
func (n *Node) Cluster() *cluster.Node { return n.cluster }

// Service returns the node's request pipeline.
func (n *Node) Service() *service.Service { return n.service }

// APIHandler returns the handler that serves the API listeners.
func (n *Node) APIHandler() http.Handler { return n.api.Handler() }

// MetricsHandler returns the handler that serves the metrics listener.
func (n *Node) MetricsHandler() http.Handler { return n.metrics.Handler }
