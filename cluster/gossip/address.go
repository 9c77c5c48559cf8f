package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// maxIPs limits how many addresses of one DNS name are tried.
const maxIPs = 8

// lookup resolves host:port. IPv4 addresses come first.
func lookup(ctx context.Context, addr string) ([]netip.AddrPort, error) {
	if ap, err := netip.ParseAddrPort(addr); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	number, err := net.DefaultResolver.LookupPort(ctx, "udp", port)
	if err != nil {
		return nil, err
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	return addrPorts(ips, uint16(number)), nil
}

func addrPorts(ips []netip.Addr, port uint16) []netip.AddrPort {
	var v4, v6 []netip.AddrPort
	for _, ip := range ips {
		ip = ip.Unmap()
		switch {
		case !validIP(ip):
		case ip.Is4():
			v4 = append(v4, netip.AddrPortFrom(ip, port))
		default:
			v6 = append(v6, netip.AddrPortFrom(ip, port))
		}
	}
	all := slices.Concat(v4, v6)
	return all[:min(len(all), maxIPs)]
}

// advertised returns the UDP address and the cluster address that this node advertises.
func advertised(ctx context.Context, cfg *Config, bound netip.AddrPort) (netip.AddrPort, string, error) {
	if cfg.Advertise == "" {
		if !validIP(bound.Addr()) {
			return netip.AddrPort{}, "", errors.New("gossip: neither an advertise address nor a bind address is set")
		}
		return bound, bound.String(), nil
	}
	found, err := lookup(ctx, cfg.Advertise)
	if err == nil && len(found) > 0 {
		return found[0], cfg.Advertise, nil
	}
	// The node must start even if DNS is unavailable. Streams, and the address hints on other
	// nodes, use the name.
	guess := localAddr(bound)
	cfg.Logger.Warn("gossip: cannot resolve the advertised address", "address", cfg.Advertise, "instead", guess.String(), "err", err)
	return guess, cfg.Advertise, nil
}

// localAddr guesses the address of this machine.
func localAddr(bound netip.AddrPort) netip.AddrPort {
	if validIP(bound.Addr()) {
		return bound
	}
	found, _ := net.InterfaceAddrs()
	for _, a := range found {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			return netip.AddrPortFrom(p.Addr().Unmap(), bound.Port())
		}
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), bound.Port())
}

// A PacketConn is the part of a *net.UDPConn that gossip uses.
type PacketConn interface {
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	LocalAddr() net.Addr
	Close() error
}

// A ListenFunc opens a socket for packets, and returns the address that it is bound to.
type ListenFunc func(bind string) (PacketConn, netip.AddrPort, error)

func listenUDP(bind string) (PacketConn, netip.AddrPort, error) {
	addr, err := net.ResolveUDPAddr("udp", bind)
	if err != nil {
		return nil, netip.AddrPort{}, fmt.Errorf("gossip: resolving the address to bind: %w", err)
	}
	c, err := net.ListenUDP("udp", addr)
	if err != nil {
		return nil, netip.AddrPort{}, fmt.Errorf("gossip: %w", err)
	}
	bound := c.LocalAddr().(*net.UDPAddr).AddrPort()
	return c, netip.AddrPortFrom(bound.Addr().Unmap(), bound.Port()), nil
}
