package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/pod"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/sys/harden"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
)

// Server is "kmsd server". It is the only long-running command in production.
type Server struct {
	cli.ConfigFile
	Config config.Config `embed:""`

	sealer seal.Sealer // replaces the configured seals, unless it is nil
	// member is set if the node runs under kmsd kubernetes run.
	member *pod.Member
	parse  func() (*Server, error) // see SetParser; may be nil
}

// Validate checks the configuration.
func (c *Server) Validate() error { return c.Config.Finalize() }

// serverStop is the timeout for a graceful shutdown, in addition to the drain time.
const serverStop = 30 * time.Second

// Run runs the node until ctx is canceled or the node fails.
func (c *Server) Run(ctx context.Context, std *cli.Streams) error {
	stopWatchdog := startWatchdog(std.Getenv)
	defer stopWatchdog()
	c.Config.SetEnvironment(settings.Environment(std))
	std.QueueLog(c.Config.Log.Handler)
	harden.AbortOnPanic()
	std.ControlCollector(func() { tuneGC(std.Getenv) })
	log := c.Config.Log.Logger(std.Err)
	for _, warning := range c.Config.FileWarnings() {
		log.Warn("check the configuration file", "why", warning)
	}
	if err := server.CheckFIPSMode(); err != nil {
		log.Warn("some operations will fail", "why", err)
	}
	if err := c.dropRoot(ctx, log, std); err != nil {
		return err
	}
	m, err := c.open(ctx, log, std)
	switch {
	case ctx.Err() != nil && errors.Is(err, context.Canceled): // interrupted while still sealed
		log.Info("node stopped before it was unsealed")
		return nil
	case err != nil:
		return withPermissionAdvice(&c.Config, err)
	}
	m.Serve(ctx)
	v := version.Current()
	log.Info("node started", "node", m.Cluster().ID(), "cluster", m.Cluster().ClusterID(), "api", addresses(m.Config().APIListeners),
		"cluster_port", m.Cluster().Addr().String(), "metrics", m.Config().MetricsListener.Addr().String(), "name", m.Config().Name,
		"fips_mode", v.FIPSMode, "fips_module", v.FIPSModule)
	running, stopBackground := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { m.ReportReadiness(running) })
	background.Go(func() { std.ControlCollector(debug.FreeOSMemory) }) // loading the state leaves more garbage than state
	background.Go(func() { reloadOnHangup(running, std, m) })
	if c.member != nil {
		background.Go(func() { c.member.Run(running, m, log) })
	}
	err = withExitCode(m.Wait(ctx))
	stopBackground()
	background.Wait()
	limit := c.Config.Drain + serverStop
	m.Notify(fmt.Sprintf("STOPPING=1\nEXTEND_TIMEOUT_USEC=%d", limit.Microseconds()))
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	if err == nil {
		m.Drain(stopping)
	}
	return errors.Join(err, m.Stop(stopping))
}

// open opens the node and its listeners.
func (c *Server) open(ctx context.Context, log *slog.Logger, std *cli.Streams) (_ *server.Server, err error) {
	if config.CheckEmptyDir(c.Config.Data) == nil {
		return nil, noNodeError(c.Config.Data, fmt.Errorf("%s contains no node: run kmsd join to join an existing cluster, or kmsd init to create a new one", c.Config.Data))
	}
	cfg, err := server.NewConfig(ctx, &c.Config, log)
	if err != nil {
		return nil, err
	}
	cfg.ConfigFile = c.ConfigFile.Config
	cfg.ReadSettings = c.settingsReader(std)
	if c.sealer != nil {
		cfg.Seal = c.sealer
	}
	cfg.DroppedLogLines, cfg.Stdout, cfg.NotifySocket = std.Queue.Dropped, std.Raw, std.Getenv("NOTIFY_SOCKET")
	cfg.Host, cfg.Clock = clusterHost(std), std.Clock
	if c.member != nil {
		cfg.Vouch, cfg.RemovedDirs = c.member.Vouch, c.member.RemovedDirs()
		cfg.SealSecret, cfg.CheckSealSecret = c.member.SealSecret(), c.member.CheckSealSecret
	}
	var listeners []net.Listener
	cfg.Listen = func(cfg *server.Config) (err error) {
		listen := func(addr string) (l net.Listener) {
			if addr == "" || err != nil {
				return nil
			}
			if l, err = std.Listen(addr); err == nil {
				listeners = append(listeners, l)
			}
			return l
		}
		for _, addr := range c.Config.API.Listen {
			cfg.APIListeners = append(cfg.APIListeners, listen(addr))
		}
		cfg.MetricsListener = listen(c.Config.Metrics.Listen)
		cfg.XKSListener, cfg.KMIPListener = listen(c.Config.XKS.Listen), listen(c.Config.KMIP.Listen)
		return err
	}
	m, err := server.Open(ctx, cfg)
	if err == nil {
		return m, nil
	}
	err = withExitCode(err)
	for _, l := range listeners {
		if closeErr := l.Close(); !errors.Is(closeErr, net.ErrClosed) { // the node closes its KMIP listener
			err = errors.Join(err, closeErr)
		}
	}
	switch {
	case errors.Is(err, cluster.ErrNoNode):
		err = noNodeError(c.Config.Data, fmt.Errorf("%w. If a node has ever run here, keep the directory and run kmsd doctor. "+
			"If kmsd init was interrupted before that, remove the directory and run kmsd init again", err))
	case errors.Is(err, cluster.ErrJoining), errors.Is(err, cluster.ErrRemoved):
		err = notConfigured(err)
	}
	return nil, err
}

// notConfigured attaches the exit code that means that there is no node to run.
func notConfigured(err error) error { return &cli.ExitError{Code: cli.ExitNotConfigured, Err: err} }

func addresses(listeners []net.Listener) []string {
	var out []string
	for _, l := range listeners {
		out = append(out, l.Addr().String())
	}
	return out
}

// reloadOnHangup reloads the TLS certificates on each SIGHUP.
func reloadOnHangup(ctx context.Context, std *cli.Streams, m *server.Server) {
	hangups := make(chan os.Signal, 1)
	stop := std.NotifyHangup(hangups)
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			m.ReloadCertificates()
		}
	}
}

// withExitCode gives the fatal error of a node its exit code. It returns other errors unchanged.
func withExitCode(err error) error {
	if fatal, ok := errors.AsType[*cluster.ExitError](err); ok {
		return &cli.ExitError{Code: fatal.Code, Err: err}
	}
	return err
}

// clusterHost returns the parts of the machine that a test has replaced.
func clusterHost(std *cli.Streams) cluster.Host {
	return cluster.Host{Network: std.Network, DiskSpace: std.DiskSpace}
}
