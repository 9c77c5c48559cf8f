package server

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmsapi"
)

// Serve starts the listeners and the background tasks, and returns. They run until Stop is called,
// even if ctx is canceled.
func (n *Server) Serve(ctx context.Context) {
	n.started = n.cfg.now()
	n.cluster.Serve(cluster.Handlers{
		Execute:  n.service.Execute,
		SelfTest: service.SelfTestCall(),
		Lead:     n.service.Lead,
		Erased:   n.evictSecrets,
		Report:   adminNode{n}.report,
		Probe:    adminNode{n}.probe,
		Records:  n.logCopies.Answer,
		Stale:    n.recordStale,
	})
	ctx, n.stopBackground = context.WithCancel(context.WithoutCancel(ctx))
	n.startBackgroundTasks(ctx)
	n.serveListeners()
	n.serveKMIP(ctx)
}

func (n *Server) startBackgroundTasks(ctx context.Context) {
	n.startRecording(ctx)
	n.runVolumes(ctx)
	if len(n.cfg.Seals) > 0 {
		go n.nextStart.run(ctx) // Stop does not wait for it, because a device could hang
		n.background.Go(func() { n.recordSealChanges(ctx) })
	}
	n.background.Go(func() { n.logCopies.Run(ctx) })
	n.background.Go(func() { n.auditDisk.run(ctx) })
	n.background.Go(func() { n.service.GatherUsage(ctx) })
	n.background.Go(func() { n.cluster.WhileFenced(ctx, false, n.runBackupSchedule) })
	n.background.Go(func() { n.cluster.WhileFenced(ctx, true, n.recordFence) })
	n.background.Go(func() { n.watchTrust(ctx) })
	n.background.Go(func() { n.deadlines.run(ctx) })
	n.background.Go(func() { n.traffic.run(ctx, n.cfg.now) })
	n.background.Go(func() { n.xksClient.Watch(ctx, kmsapi.ConnectedProxies(n.cluster.Keyring(), n.cluster.ServedState)) })
	n.followRecords(ctx)
	if n.apiCerts != nil {
		n.background.Go(func() { n.apiCerts.Run(ctx) })
	}
	if n.xksCerts != nil {
		n.background.Go(func() { n.xksCerts.Run(ctx) })
	}
}

func (n *Server) serveListeners() {
	if n.cfg.XKSListener != nil {
		n.background.Go(func() { n.reportFailure(n.api.ServeStores(n.cfg.XKSListener)) })
	}
	if n.admin != nil {
		n.background.Go(func() { n.reportFailure(n.api.ServeAdminListener(n.admin)) })
	}
	for _, l := range n.cfg.APIListeners {
		n.background.Go(func() { n.reportFailure(n.api.Serve(l)) })
	}
	n.background.Go(func() {
		err := n.metrics.Serve(httpapi.ListenMetrics(n.cfg.MetricsListener))
		if !errors.Is(err, http.ErrServerClosed) {
			n.reportFailure(err)
		}
	})
}

// evictSecrets drops the cached secrets of destroyed keys and access keys. If ids is nil, it is not known
// which keys were destroyed, so it drops all cached secrets.
func (n *Server) evictSecrets(ids []string) {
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
func (n *Server) reportFailure(err error) {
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
func (n *Server) Wait(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { n.watchAuditLog(ctx) })
	defer watcher.Wait()
	defer cancel()
	select {
	case <-ctx.Done():
		return nil
	case err := <-n.failed:
		n.hasFailed.Store(true)
		return err
	case <-n.cluster.Fatal():
		code, err := n.cluster.FatalError()
		n.hasFailed.Store(code != 0)
		return &cluster.ExitError{Code: code, Err: err}
	}
}

// watchAuditLog tries to reopen the audit log after a write failure, until ctx is canceled. A node
// that cannot write its audit log can neither serve requests nor be the leader. The process keeps
// running, so that the operator can query the cause, and the node resumes serving once there is
// disk space.
func (n *Server) watchAuditLog(ctx context.Context) {
	tick := time.NewTicker(auditCheckInterval)
	defer tick.Stop()
	var lastAttempt time.Time
	for {
		if n.auditLog.Healthy() != nil && time.Since(lastAttempt) > auditReopenInterval {
			lastAttempt = time.Now()
			attempt, cancel := context.WithTimeout(ctx, auditReopenInterval) // the disk may hang
			_ = n.auditLog.Reopen(attempt)                                   // Healthy reports the outcome
			cancel()
		}
		n.cluster.SetUnhealthy(n.service.Records())
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// Drain makes /readyz return 503 and keeps serving for Config.DrainTime, so that load balancers stop
// sending requests before the node refuses them.
func (n *Server) Drain(ctx context.Context) {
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
func (n *Server) quiesce(ctx context.Context) error {
	n.Drain(ctx)
	if err := n.kmip.Quiesce(ctx); err != nil {
		return err
	}
	return n.api.Quiesce(ctx)
}

// resume undoes quiesce.
func (n *Server) resume() {
	n.api.Resume()
	n.kmip.Resume()
	n.draining.Store(false)
	n.cfg.Log.Info("node resumed serving")
}

// Stop shuts the node down. The order matters: it refuses new requests, waits for those in flight,
// reports the last uses that only this node knows, records the stop while the other members can still
// copy that, and transfers leadership. It then closes the Raft member, and the audit log last, because
// everything else writes to it.
func (n *Server) Stop(ctx context.Context) error {
	var errs []error
	if n.kmip != nil {
		errs = append(errs, n.kmip.Shutdown(ctx))
	}
	if n.api != nil {
		errs = append(errs, n.api.Shutdown(ctx))
		n.tracer.stop(ctx)
		n.service.Flush(ctx)
	}
	if !n.started.IsZero() {
		n.recordStop(ctx)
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
