package httpapi

import (
	"log/slog"
	"net"
	"net/http"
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

// FastPathAfter is how many calls switch a connection to the fast path.
const FastPathAfter = fastPathAfter

// FastPaths counts the connections on the fast path.
func (s *Server) FastPaths() int64 { return s.fastPaths.count.Load() }

// FastPathParser returns the header parser for one connection's requests.
func FastPathParser(host string) func(text []byte) (size int, header http.Header, length int64) {
	h := fastPathHead{host: host, header: http.Header{}}
	return func(text []byte) (int, http.Header, int64) {
		size := h.parse(text)
		return size, h.header, h.length
	}
}
