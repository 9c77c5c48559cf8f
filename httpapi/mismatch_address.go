package httpapi

import (
	"net"
	"net/netip"
	"strings"
	"time"
)

// checkClientAddress warns if an authenticated call seems to come through a proxy that hides the
// client's address. Unsigned requests are not checked: health checks have no client, and strangers
// must not be able to raise a warning.
func (x *exchange) checkClientAddress() {
	headerless := x.conn.headerless.Load()
	if headerless {
		x.server.mismatches.warn(mismatchNoHeader, x.conn.RemoteAddr())
	}
	forwarded := x.r.Header["X-Forwarded-For"]
	if len(forwarded) == 0 || x.conn.Conn == nil {
		return
	}
	peer := x.conn.RemoteAddr()
	hasProxyHeader := !headerless && within(x.server.cfg.ProxyCIDRs, peer)
	if !hasProxyHeader && namesAnotherClient(forwarded[0], peer) {
		x.server.mismatches.warn(mismatchForwarded, peer)
	}
}

// namesAnotherClient reports whether X-Forwarded-For begins with an IP address that is not the peer's.
func namesAnotherClient(forwarded string, peer net.Addr) bool {
	first, _, _ := strings.Cut(forwarded, ",")
	first = strings.TrimSpace(first)
	client, err := netip.ParseAddr(first)
	if err != nil {
		withPort, _ := netip.ParseAddrPort(first)
		client = withPort.Addr()
	}
	tcp, isTCP := peer.(*net.TCPAddr)
	return isTCP && client.IsValid() && client.Unmap() != tcp.AddrPort().Addr().Unmap()
}

// HidingProxy returns the address of the last proxy that named its client only in X-Forwarded-For, if
// that was within the given time. It is updated once a minute.
func (s *Server) HidingProxy(within time.Duration) (address string, ok bool) {
	last := s.mismatches.last[mismatchForwarded].Load()
	if last == nil || time.Since(last.at) > within {
		return "", false
	}
	return last.host, true
}
