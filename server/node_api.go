package server

import (
	"context"
	"net"
	"path/filepath"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/service/kmsapi/xksclient"
)

// openPipeline creates the request pipeline with the operations of all services.
func (n *Server) openPipeline(registry Registry) {
	cfg := &n.cfg
	n.xksClient = n.newXKSClient(registry)
	n.deadlines = newDeadlineWatch(n.cluster, cfg.now, registry)
	n.index = search.NewIndex(filepath.Join(cfg.AuditDir, search.IndexDir), cfg.Log)
	verifier, providerKeys := n.newOIDCVerifier()
	pipeline := operations.Config(operations.Backends{
		KMS: kmsapi.Config{
			Keyring:        n.cluster.Keyring(),
			Materials:      n.materials,
			MayBeTakenOver: n.cluster.MayBeTakenOver,
			Proxies:        n.xksClient,
			Modules:        cfg.HSMs.ByCluster,
			GenerateKey:    cfg.GenerateKey,
		},
		Fleet:          n.xksFleet,
		WebIdentity:    verifier,
		SignOn:         cfg.Console.SignOn(),
		LookupEvents:   n.index.Search,
		SpellOperation: SpellOperation,
		Records:        inventory.Records{Scan: n.index.Scan, Callers: n.index.Callers, Missing: n.missingBetween, Beginning: n.auditBeginning},
		KeyInBackups:   n.keyInBackups,
		Refusals:       &n.deadlines.refusals,
		Admin:          n.adminBackend(),
		SearchAudit:    n.searchAudit,
		Dial:           n.injectedDial(),
		Now:            cfg.now,
		AccountUsage:   n.accountUsage,
		Traffic:        n.clusterTraffic,
	})
	pipeline.Cluster = n.cluster
	pipeline.StaleView, pipeline.Fenced = n.cluster.StaleView, n.cluster.Fenced
	pipeline.WhileUnfenced = func(ctx context.Context, work func(context.Context)) { n.cluster.WhileFenced(ctx, false, work) }
	pipeline.RefusesExpired = cluster.RefusesExpired
	pipeline.SocketCustody = cfg.SocketCustody
	pipeline.Keys = n.cluster.Keyring()
	pipeline.AuditLog = n.auditDestination()
	pipeline.Invalid = &n.invalid
	pipeline.Answer = providerKeys.Answer
	pipeline.Roots = cfg.AttestationRoots
	pipeline.UsageEvery = cfg.LastUseInterval
	pipeline.Drain = cfg.DrainTime
	pipeline.Now = cfg.now
	pipeline.Logger = cfg.Log
	pipeline.Registerer = registry
	if cfg.AdjustPipeline != nil {
		cfg.AdjustPipeline(&pipeline)
	}
	n.scheduledTasks = pipeline.Due
	n.service = service.New(pipeline)
}

func (n *Server) newXKSClient(registry Registry) *xksclient.Client {
	cfg := xksclient.Config{Members: n.memberAddresses, Now: n.cfg.now, Logger: n.cfg.Log, Registerer: registry}
	cfg.DialRoute = n.injectedDial()
	return xksclient.New(cfg)
}

// injectedDial returns the dialer of the injected network, or nil for the host's.
func (n *Server) injectedDial() func(context.Context, string) (net.Conn, error) {
	if network := n.cfg.Host.Network; network != nil {
		return network.Dial
	}
	return nil
}

func (n *Server) adminBackend() adminapi.Node {
	if isTestOnly(n.cfg.DataDir) {
		return testOnlyNode{devNode{adminNode{n}}}
	}
	if n.cfg.InProcess {
		return devNode{adminNode{n}}
	}
	return adminNode{n}
}

// openServers creates the HTTP servers in front of the pipeline, and the one for metrics.
func (n *Server) openServers(registry Registry) (err error) {
	cfg := &n.cfg
	limits := cfg.Limits.forThisProcess()
	api := httpapi.Config{
		Backend:         apiBackend{httpapi.Wrap(n.service), n},
		CannotServe:     n.cannotServe,
		Admin:           httpapi.WrapAdmin(n.service),
		Verifier:        n.verifier,
		Invalid:         &n.invalid,
		ProxyCIDRs:      cfg.TrustedProxies,
		Drain:           cfg.DrainTime,
		MaxConnections:  limits.Connections,
		MaxMemory:       int64(limits.Memory) << 20,
		MaxShare:        limits.Share,
		DisableFastPath: cfg.DisableFastPath,
		EmulatorHealth:  cfg.InProcess,
		Hold:            cfg.Hold,
		Now:             cfg.now,
		Logger:          cfg.Log,
		Registerer:      n.traffic.observe(registry),
	}
	if api.Console, err = n.newConsole(); err != nil {
		return err
	}
	if cfg.ServeTLS {
		if n.apiCerts, err = n.certificates(registry); err != nil {
			return err
		}
		api.TLS = n.apiCerts.TLS()
	}
	if api.StoresTLS, err = n.xksTLSConfig(); err != nil {
		return err
	}
	if cfg.TracesURL != "" {
		if n.tracer, err = newTracer(cfg.TracesURL, cfg.Name, cfg.Log); err != nil {
			return err
		}
		api.Trace = n.tracer.record
	}
	if n.api, err = httpapi.New(api); err != nil {
		return err
	}
	if err = n.openKMIP(registry); err != nil {
		return err
	}
	n.metrics = httpapi.NewMetricsServer(registry, cfg.Log)
	n.metrics.Handler = withReadiness(n.metrics.Handler, n.APIHandler())
	if cfg.AdminSocket != "" {
		n.admin, err = n.listenAdmin()
	}
	return err
}

// listenAdmin creates the admin socket.
func (n *Server) listenAdmin() (net.Listener, error) {
	if network := n.cfg.Host.Network; network != nil {
		return network.Listen(n.cfg.AdminSocket)
	}
	l, err := httpapi.ListenAdmin(n.cfg.AdminSocket)
	if err != nil {
		return nil, err
	}
	return l, nil
}
