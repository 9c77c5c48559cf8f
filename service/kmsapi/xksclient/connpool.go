package xksclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/internal/sys/outbound"
	"github.com/kmsd/kmsd/internal/sys/tlserror"
)

const (
	// dialTimeout limits connection setup. A connection that is too late for its own call is used
	// by the next one.
	dialTimeout = 4 * requestTimeout
	// addressTimeout is how long one address of a route is tried when others remain. The round trip
	// to a proxy should take at most 35 ms.
	addressTimeout = requestTimeout / 3
	// A store keeps up to maxIdleConns idle connections, each for at most idleTimeout.
	maxIdleConns = 64
	idleTimeout  = 50 * time.Second
)

// A connPool holds the connections of one store.
type connPool struct {
	client      *Client
	host, roots string
	addresses   []string
	turn        atomic.Uint64 // counts connections, to pick addresses round-robin
	tls         func() *tls.Config
	transport   *http.Transport
}

// connPool returns the store's pool. The pool is replaced when the host, CAs or addresses change,
// so that no call uses a connection that the settings no longer allow.
func (c *Client) connPool(p *Proxy) *connPool {
	if p.Store == "" {
		return c.newConnPool(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.pools[p.Store]
	if l == nil || l.host != p.Host || l.roots != p.Roots || !slices.Equal(l.addresses, p.Addresses) {
		if l != nil {
			go l.transport.CloseIdleConnections() // writes to the proxy
		}
		l = c.newConnPool(p)
		c.pools[p.Store] = l
	}
	return l
}

func (c *Client) newConnPool(p *Proxy) *connPool {
	l := &connPool{client: c, host: p.Host, roots: p.Roots, addresses: p.Addresses}
	l.tls = sync.OnceValue(func() *tls.Config {
		cfg := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: l.host}
		if l.roots != "" {
			cfg.RootCAs = x509.NewCertPool()
			cfg.RootCAs.AppendCertsFromPEM([]byte(l.roots)) // a pool that stays empty trusts nobody
		}
		return cfg
	})
	l.transport = &http.Transport{
		DialTLSContext: l.connect, DisableKeepAlives: p.Store == "", DisableCompression: true, MaxResponseHeaderBytes: maxResponse,
		MaxConnsPerHost: maxCalls, MaxIdleConnsPerHost: maxIdleConns, IdleConnTimeout: idleTimeout,
	}
	return l
}

// keepOnly closes the pools of all other stores.
func (c *Client) keepOnly(stores map[string]bool) {
	var ended []*connPool
	c.mu.Lock()
	for store, l := range c.pools {
		if !stores[store] {
			delete(c.pools, store)
			ended = append(ended, l)
		}
	}
	c.mu.Unlock()
	for _, l := range ended {
		l.transport.CloseIdleConnections()
	}
}

func (l *connPool) connect(ctx context.Context, _, _ string) (net.Conn, error) {
	ctx, cancel := l.client.cfg.Timeout(ctx, dialTimeout)
	defer cancel()
	plain, err := l.dial(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", Unreachable, err)
	}
	conn := tls.Client(plain, l.tls())
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		_, systemError := errors.AsType[syscall.Errno](err) // also if the system's CAs are unreadable
		cut := systemError && !tlserror.UnknownCA(err)
		if cut || errors.Is(err, io.EOF) || ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w", Unreachable, err)
		}
		return nil, fmt.Errorf("%w: %w", BadTLS, err)
	}
	return conn, nil
}

// dial connects to the first address of the route that answers.
func (l *connPool) dial(ctx context.Context) (net.Conn, error) {
	if len(l.addresses) == 0 {
		return l.dialPublic(ctx)
	}
	dial := l.client.cfg.DialRoute
	first, n := l.turn.Add(1)-1, uint64(len(l.addresses))
	for i := range n - 1 {
		trying, cancel := l.client.cfg.Timeout(ctx, addressTimeout)
		conn, err := dial(trying, l.addresses[(first+i)%n])
		cancel()
		if err == nil {
			return conn, nil
		}
	}
	return dial(ctx, l.addresses[(first+n-1)%n])
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// dialPublic checks each address after name resolution, so that DNS cannot direct a call to an
// internal network.
func (l *connPool) dialPublic(ctx context.Context) (net.Conn, error) {
	var members []netip.Addr
	if l.client.cfg.Members != nil {
		members = l.client.cfg.Members(ctx)
	}
	dialer := net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		if err := outbound.CheckAddress(to.Addr(), nil, members); err != nil {
			return fmt.Errorf("%w. If that address is correct, add the proxy to the setting xks.routes", err)
		}
		return nil
	}}
	return dialer.DialContext(ctx, "tcp", net.JoinHostPort(l.host, l.client.port))
}
