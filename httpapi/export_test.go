package httpapi

import (
	"log/slog"
	"net"
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"
)

// NewServing is New for a given catalog.
var NewServing = newServing

// NewProxyListener returns only the listener that reads PROXY headers.
func NewProxyListener(l net.Listener, trusted []netip.Prefix) net.Listener {
	headers := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "headers"}, []string{"result"})
	return &proxyListener{Listener: l, trusted: trusted, headers: headers, log: &mismatchLog{log: slog.New(slog.DiscardHandler)}}
}

// FastPaths counts the connections on the fast path.
func (s *Server) FastPaths() int64 { return s.fastPath.Count() }
