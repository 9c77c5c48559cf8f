package peernet

import (
	"net"
	"slices"
)

// A route is what authenticated connections have revealed about a member's address. It keeps the member
// reachable while its name does not resolve, or resolves to a former address.
type route struct {
	host   string // the remote IP address of the last connection, in either direction
	dialed string // the address of the last successful dial
}

// noteHost records where a connection's peer is. The caller holds p.mu.
func (p *Port) noteHost(c *conn) {
	if host, _, err := net.SplitHostPort(c.RemoteAddr().String()); err == nil && c.peer.NodeID != "" {
		p.routes[c.peer.NodeID] = route{host, p.routes[c.peer.NodeID].dialed}
	}
}

func (p *Port) noteDialed(nodeID, addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.routes[nodeID] = route{p.routes[nodeID].host, addr}
}

// addresses returns a member's addresses from Config.Resolve, and their ports on the host where it was
// last seen. The one that worked last comes first, so that a stale address delays only one dial.
func (p *Port) addresses(nodeID string) []string {
	addrs := slices.Clone(p.cfg.Resolve(nodeID))
	p.mu.Lock()
	r := p.routes[nodeID]
	p.mu.Unlock()
	for _, addr := range addrs {
		_, port, err := net.SplitHostPort(addr)
		if seen := net.JoinHostPort(r.host, port); err == nil && r.host != "" && !slices.Contains(addrs, seen) {
			addrs = append(addrs, seen)
		}
	}
	if i := slices.Index(addrs, r.dialed); i > 0 {
		addrs[0], addrs[i] = addrs[i], addrs[0]
	}
	return addrs
}
