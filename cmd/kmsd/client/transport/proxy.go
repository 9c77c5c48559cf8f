package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
)

// A proxyError is the failure of an attempt that HTTPS_PROXY or HTTP_PROXY has not connected to the endpoint.
type proxyError struct {
	Address string // host and port, without credentials
	Err     error
}

func (e *proxyError) Unwrap() error { return e.Err }

func (e *proxyError) Error() string {
	if status := Status(e.Err); status != 0 { // without a tunnel, it may have passed the request on
		return "the proxy " + e.Address + " answered: " + http.StatusText(status)
	}
	return "the proxy " + e.Address + " did not connect: " + causeOf(e.Err)
}

// ProxyFailed reports whether err's tree has a *proxyError.
func ProxyFailed(err error) bool {
	_, failed := errors.AsType[*proxyError](err)
	return failed
}

// proxyRefusals are how a proxy refuses a call to an http:// endpoint, for which it opens no tunnel.
var proxyRefusals = []int{http.StatusForbidden, http.StatusProxyAuthRequired, http.StatusBadGateway}

// NamingProxy returns an attempt whose error is a *proxyError if the proxy is its cause. net/http's own errors
// do not tell a missing tunnel from a failure of the server.
func NamingProxy[T any](attempt func(context.Context, string) (T, error)) func(context.Context, string) (T, error) {
	return func(ctx context.Context, endpoint string) (T, error) {
		var c connection
		out, err := attempt(httptrace.WithClientTrace(ctx, c.trace()), endpoint)
		if err == nil || ProxyFailed(err) {
			return out, err
		}
		address := c.address.Load()
		if address != nil && c.endedAtFirstHop(endpoint, err) && isProxyOf(endpoint, *address) {
			err = &proxyError{Address: *address, Err: err}
		}
		return out, err
	}
}

// A connection records how far an attempt has come.
type connection struct {
	address                  atomic.Pointer[string] // of the proxy if there is one, and otherwise of the endpoint
	inHandshake, established atomic.Bool
}

func (c *connection) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		GetConn: func(address string) {
			c.address.Store(&address)
			c.established.Store(false)
		},
		TLSHandshakeStart: func() { c.inHandshake.Store(true) },
		TLSHandshakeDone:  func(_ tls.ConnectionState, err error) { c.inHandshake.Store(err != nil) },
		GotConn:           func(httptrace.GotConnInfo) { c.established.Store(true) },
	}
}

// endedAtFirstHop reports whether a failed attempt has not come past its proxy, if it had one.
func (c *connection) endedAtFirstHop(endpoint string, err error) bool {
	if c.established.Load() {
		return strings.HasPrefix(endpoint, "http://") && Code(err) == "" && slices.Contains(proxyRefusals, Status(err))
	}
	return !c.inHandshake.Load() || isProxyConnect(err) // an https:// proxy has its own handshake
}

func isProxyConnect(err error) bool {
	operation, ok := errors.AsType[*net.OpError](err)
	return ok && operation.Op == "proxyconnect"
}

// isProxyOf reports whether an address is that of an endpoint's proxy. The admin socket ignores the variables.
func isProxyOf(endpoint, address string) bool {
	target, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: target}) // nil after an error
	return proxy != nil && strings.HasPrefix(address+":", proxy.Host+":")
}
