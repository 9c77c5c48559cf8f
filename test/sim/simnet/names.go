package simnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"
)

const (
	nameFormat = "node%d.test"
	// lookupTimeout is how long a resolver waits for a server that does not answer.
	lookupTimeout = 10 * time.Second
)

// Name returns the DNS name of a host.
func Name(host int) string { return fmt.Sprintf(nameFormat, host) }

// An Answer is a wrong result of a DNS lookup. The zero Answer says that the name does not exist.
type Answer struct {
	IP     netip.Addr
	Silent bool // the lookup times out
}

// SetAnswer sets what one host finds when it looks up the name of another, until Repair.
func (n *Network) SetAnswer(asker, host int, a Answer) { n.answers[[2]int{asker, host}] = a }

// IP returns the current address of a host.
func (n *Network) IP(host int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, n.moves[host], byte(host + 1)})
}

// Move gives a host without sockets a new address. Nothing answers at the old one.
func (n *Network) Move(host int) { n.moves[host]++ }

// Lookup resolves a name, or parses an IP address.
func (e *Endpoint) Lookup(ctx context.Context, name string) (netip.Addr, error) {
	if ip, err := netip.ParseAddr(name); err == nil {
		return ip, nil
	}
	switch a := e.answer(name); {
	case a.IP.IsValid():
		return a.IP, nil
	case !a.Silent:
		return netip.Addr{}, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	select {
	case <-ctx.Done():
	case <-time.After(lookupTimeout):
	}
	return netip.Addr{}, &net.DNSError{Err: "i/o timeout", Name: name, IsTimeout: true}
}

func (e *Endpoint) answer(name string) Answer {
	var host int
	if _, err := fmt.Sscanf(name, nameFormat, &host); err != nil || name != Name(host) {
		return Answer{}
	}
	if wrong, ok := e.net.answers[[2]int{e.host, host}]; ok {
		return wrong
	}
	return Answer{IP: e.net.IP(host)}
}

func (e *Endpoint) resolve(ctx context.Context, addr string) (netip.AddrPort, error) {
	name, port, err := net.SplitHostPort(addr)
	if err != nil {
		return netip.AddrPort{}, err
	}
	ip, err := e.Lookup(ctx, name)
	if err != nil {
		return netip.AddrPort{}, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return netip.ParseAddrPort(net.JoinHostPort(ip.String(), port))
}
