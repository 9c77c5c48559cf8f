package machine

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Addresses returns the candidates for the name under which other machines reach this one. If
// there is only one, it is very likely right. peer is the address of such a machine, or "".
func (h Host) Addresses(ctx context.Context, peer string) []string {
	own := ownAddresses()
	if from, ok := routeTo(ctx, peer); ok {
		own = []netip.Addr{from}
	}
	if name := h.QualifiedName(ctx); name != "" {
		resolved, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // an unknown name is no candidate
		if slices.ContainsFunc(resolved, func(a netip.Addr) bool { return slices.Contains(own, a.Unmap()) }) {
			return []string{name}
		}
	}
	if slices.ContainsFunc(own, netip.Addr.Is4) { // IPv6 addresses are often temporary
		own = slices.DeleteFunc(own, netip.Addr.Is6)
	}
	var out []string
	for _, a := range own {
		out = append(out, a.String())
	}
	return out
}

// QualifiedName returns the host's name if it includes a domain, and "" otherwise.
func (h Host) QualifiedName(ctx context.Context) string {
	out, err := h.run(ctx, nil, "hostname", "-f")
	if name := strings.TrimSpace(string(out)); err == nil && strings.Contains(name, ".") {
		return name
	}
	return ""
}

// ownAddresses returns the host's addresses, except for loopback and link-local ones.
func ownAddresses() (own []netip.Addr) {
	all, _ := net.InterfaceAddrs() // without any, the operator is asked
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			own = append(own, prefix.Addr())
		}
	}
	return own
}

// routeTo returns the address from which the host would connect to peer. It sends nothing to peer.
func routeTo(ctx context.Context, peer string) (netip.Addr, bool) {
	if peer == "" {
		return netip.Addr{}, false
	}
	conn, err := new(net.Dialer).DialContext(ctx, "udp", peer)
	if err != nil {
		return netip.Addr{}, false
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), true
}
