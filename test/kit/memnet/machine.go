package memnet

import (
	"context"
	"net"
	"slices"
	"strconv"
	"syscall"
)

// backlog is how many connections may wait for Accept.
const backlog = 1024

// A Machine is one machine's access to the network. It implements peernet.Network.
type Machine struct {
	net    *Network
	number int
}

// Machine returns the machine with a number from 0 to 253.
func (n *Network) Machine(number int) Machine { return Machine{n, number} }

// machineIP returns the machineIP address of a machine: 10.0.0.1 for machine 0, and so on.
func machineIP(machine int) net.IP { return net.IPv4(10, 0, 0, byte(1+machine)) }

// Addr returns host:port for a port at a machine's IP address.
func Addr(machine, port int) string { return hostPort(machineIP(machine).String(), port) }

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// split parses host:port, and resolves localhost.
func split(addr string) (host string, port int, err error) {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	number, err := strconv.ParseUint(portText, 10, 16)
	return host, int(number), err
}

// Listen listens on host:port, or on the absolute path of a Unix socket. Port 0 selects a free port.
//
// Any host is accepted, and every machine can dial it, even a loopback address. If the host is a
// name, empty or an unspecified address, the listener is bound to the machine's IP address.
func (m Machine) Listen(addr string) (net.Listener, error) {
	if isSocket(addr) {
		return m.listenSocket(addr)
	}
	host, port, err := split(addr)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	if port == 0 {
		port = m.net.nextPort()
	}
	ip := net.ParseIP(host)
	l := m.newListener()
	if ip == nil && host != "" {
		l.names = append(l.names, hostPort(host, port))
	}
	if ip == nil || ip.IsUnspecified() {
		ip = machineIP(m.number)
	}
	l.addr = &net.TCPAddr{IP: ip, Port: port}
	l.names = append(l.names, l.addr.String())
	if slices.ContainsFunc(l.names, func(name string) bool { return m.net.listeners[name] != nil }) {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: l.addr, Err: syscall.EADDRINUSE}
	}
	for _, name := range l.names {
		m.net.listeners[name] = l
	}
	return l, nil
}

func (m Machine) newListener() *listener {
	return &listener{machine: m, queue: make(chan *conn, backlog), closed: make(chan struct{})}
}

// Dial connects to the listener at an address. It blocks while the route is cut.
func (m Machine) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if isSocket(addr) {
		return m.dialSocket(addr)
	}
	c, err := m.dial(ctx, addr)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return c, nil
}

// DialContext is Dial with the signature that http.Transport needs.
func (m Machine) DialContext(ctx context.Context, _, addr string) (net.Conn, error) {
	return m.Dial(ctx, addr)
}

func (m Machine) dial(ctx context.Context, addr string) (*conn, error) {
	host, port, err := split(addr)
	if err != nil {
		return nil, err
	}
	for ctx.Err() == nil {
		c, healed, err := m.connect(hostPort(host, port))
		if c != nil || err != nil {
			return c, err
		}
		select {
		case <-healed:
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// connect returns, if the route is cut, no connection and a channel that signals when to retry.
func (m Machine) connect(addr string) (c *conn, healed <-chan struct{}, err error) {
	n := m.net
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[addr]
	if l == nil || n.down[m.number] || n.down[l.machine.number] {
		return nil, nil, syscall.ECONNREFUSED
	}
	from, to := m.number, l.machine.number
	_, outbound := n.cutSince(Route{From: from, To: to})
	_, inbound := n.cutSince(Route{From: to, To: from})
	if outbound || inbound {
		return nil, n.healed, nil
	}
	source := &net.TCPAddr{IP: machineIP(from), Port: n.nextPort()}
	if l.addr.IP.IsLoopback() {
		source.IP = l.addr.IP
	}
	client := &conn{net: n, from: from, to: to, addr: source, wake: make(chan struct{}, 1), awaitsHello: true}
	server := &conn{net: n, from: to, to: from, addr: l.addr, wake: make(chan struct{}, 1)}
	client.peer, server.peer = server, client
	select {
	case l.queue <- server:
		n.conns[client], n.conns[server] = struct{}{}, struct{}{}
		return client, nil, nil
	default:
		return nil, nil, syscall.ECONNREFUSED
	}
}

type listener struct {
	machine Machine
	addr    *net.TCPAddr
	names   []string // its keys in Network.listeners
	queue   chan *conn
	closed  chan struct{}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It closes connections that were not accepted.
func (l *listener) Close() error {
	n := l.machine.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[l.names[0]] != l {
		return net.ErrClosed
	}
	for _, name := range l.names {
		delete(n.listeners, name)
	}
	close(l.closed)
	for {
		select {
		case c := <-l.queue:
			c.close()
		default:
			return nil
		}
	}
}

// Addr implements net.Listener. The address is a *net.TCPAddr.
func (l *listener) Addr() net.Addr { return l.addr }
