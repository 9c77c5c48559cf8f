package server

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"time"
)

const (
	// startupPollInterval is how often a starting node checks whether it is ready.
	startupPollInterval = 100 * time.Millisecond
	// startupNotifyInterval is how often a starting node repeats its status to the service manager. Each
	// notification extends the startup timeout by 30 s.
	startupNotifyInterval = 10 * time.Second
	// notifyTimeout is the timeout for one notification, so that a service manager that does not read
	// cannot block the node.
	notifyTimeout = time.Second
)

// awaitReady notifies the service manager when the node is ready. Until then it reports what the node
// is waiting for, so that the service manager does not consider it hung.
func (n *Server) awaitReady(ctx context.Context) {
	tick := time.NewTicker(startupPollInterval)
	defer tick.Stop()
	var lastStatus string
	var lastSent time.Time
	var started bool
	for {
		err := n.ready(ctx)
		if err == nil {
			n.Notify("READY=1\nSTATUS=serving")
			n.cfg.Log.Info("node ready")
			return
		}
		if (n.service.ServesStale() || n.cluster.Fenced() != nil) && !started {
			started = true
			n.ReloadCertificates()
			n.Notify("READY=1")
		}
		if text := err.Error(); text != lastStatus || time.Since(lastSent) > startupNotifyInterval {
			n.Notify("EXTEND_TIMEOUT_USEC=30000000\nSTATUS=" + text)
			lastStatus, lastSent = text, time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// readyCheckInterval is how often a running node checks whether it is still ready.
const readyCheckInterval = 500 * time.Millisecond

// watchReady logs when and why the node stops being ready, and when it is ready again. It also
// notifies the service manager.
func (n *Server) watchReady(ctx context.Context) {
	tick := time.NewTicker(readyCheckInterval)
	defer tick.Stop()
	var since time.Time // zero while the node is ready
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		err := n.ready(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && since.IsZero():
			since = time.Now()
			n.cfg.Log.Warn("node not ready any more", "why", err)
			n.Notify("STATUS=not ready: " + err.Error())
		case err == nil && !since.IsZero():
			n.cfg.Log.Info("node ready again", "after", time.Since(since).Round(time.Millisecond))
			n.Notify("STATUS=serving")
			since = time.Time{}
		}
	}
}

// ready returns nil if the node can serve requests and has an API certificate.
func (n *Server) ready(ctx context.Context) error {
	if err := cmp.Or(n.service.Ready(ctx), n.auditDisk.check()); err != nil {
		if n.servesStale() {
			return fmt.Errorf("serving only stale reads: %w", err)
		}
		return err
	}
	if n.apiCerts != nil && n.apiCerts.NotAfter().IsZero() {
		return n.apiCerts.Reload()
	}
	if n.cfg.Starting != nil {
		return n.cfg.Starting()
	}
	return nil
}

// withReadiness adds the API's /readyz to the metrics port. A node without state has no API certificate,
// so only this port can say why it is not ready.
func withReadiness(metrics, api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics)
	mux.Handle("GET /readyz", api)
	return mux
}

// Notify sends a state to the service manager (sd_notify(3)), if there is one. Errors are only logged,
// because the node can run without it.
func (n *Server) Notify(state string) {
	path := n.cfg.NotifySocket
	if path == "" {
		return
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		n.cfg.Log.Warn("notifying the service manager", "err", err)
		return
	}
	defer conn.Close()
	_ = conn.SetWriteDeadline(time.Now().Add(notifyTimeout)) // cannot fail on an open socket
	if _, err := conn.Write([]byte(state)); err != nil {
		n.cfg.Log.Warn("notifying the service manager", "err", err)
	}
}

// ReportReadiness reports the node's readiness to the log and the service manager until ctx is done.
func (n *Server) ReportReadiness(ctx context.Context) {
	n.awaitReady(ctx)
	n.watchReady(ctx)
}
