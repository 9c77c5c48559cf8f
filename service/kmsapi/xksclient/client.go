package xksclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/xks"
)

const (
	// requestTimeout is the timeout for a proxy request, including connection setup ("KMS
	// Considerations").
	requestTimeout = 250 * time.Millisecond
	// maxCalls limits a node's concurrent calls for one store. It equals AWS's 1,800 calls per
	// second if each call takes the full timeout. A faster proxy gets a higher throughput.
	maxCalls = 450
	// maxTrials limits concurrent trial calls per account, and maxAllTrials in total. Each trial
	// belongs to a write, which may hold one of the 128 connections from its node to the leader.
	// This leaves half of them for other writes.
	maxTrials, maxAllTrials = 16, 64
	// maxResponse limits a response's headers and its body, in bytes each.
	maxResponse = 64 << 10
)

// Config configures a Client. Logger and Now are required.
type Config struct {
	// Members returns the addresses of the cluster's members; nil for none.
	Members func(context.Context) []netip.Addr
	// Timeout creates every context with a timeout. The default is context.WithTimeout.
	Timeout func(context.Context, time.Duration) (context.Context, context.CancelFunc)
	// DialRoute connects to one of a Proxy's Addresses. The default is TCP.
	DialRoute func(ctx context.Context, addr string) (net.Conn, error)
	Now       func() time.Time
	Logger    *slog.Logger
	// Registerer gets the metrics. Nil means that they are not registered.
	Registerer prometheus.Registerer
}

// A Proxy holds a store's endpoint and signing credentials.
type Proxy struct {
	// Store is the ID of a connected store. It is empty for a trial call, with which a write
	// validates settings or a key. Trial calls do not reuse connections, and have separate
	// concurrency limits.
	Store, Account, Region string
	Host, Path             string
	// Addresses, if any, are dialed instead of Host. Roots holds the CAs of the proxy's certificate
	// in PEM. If it is empty, the system's CAs are used.
	Addresses   []string
	Roots       string
	AccessKeyID string
	Secret      wire.SensitiveString
}

// Client calls proxies. It is safe for concurrent use.
type Client struct {
	cfg       Config
	port      string // of proxies without a route
	latency   *prometheus.HistogramVec
	unhealthy prometheus.Gauge

	mu    sync.Mutex
	pools map[string]*connPool // guarded by mu; by store
	calls map[string]int       // guarded by mu; calls in flight, by the keys of Proxy.limits
}

// New returns a client without connections.
func New(cfg Config) *Client {
	if cfg.Timeout == nil {
		cfg.Timeout = context.WithTimeout
	}
	if cfg.DialRoute == nil {
		cfg.DialRoute = dialTCP
	}
	c := &Client{cfg: cfg, port: "443", pools: map[string]*connPool{}, calls: map[string]int{}}
	c.latency = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "kmsd_xks_proxy_request_duration_seconds", Buckets: []float64{.005, .01, .025, .05, .1, .175, .25},
		Help: "Latency of requests to the proxies of custom key stores, by operation and outcome.",
	}, []string{"operation", "outcome"})
	c.unhealthy = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "kmsd_xks_proxies_unhealthy",
		Help: "Connected custom key stores whose proxies failed this node's last health check. The log names them.",
	})
	if cfg.Registerer != nil {
		cfg.Registerer.MustRegister(c.latency, c.unhealthy)
	}
	return c
}

// call sends a request, decodes the response into out, and validates it with check.
func (c *Client) call(ctx context.Context, p *Proxy, operation, path string, in *request, out any, check func() error) (err error) {
	defer func(began time.Time) {
		fault, _ := errors.AsType[Fault](err)
		c.latency.WithLabelValues(operation, cmp.Or(string(fault), "ok")).Observe(time.Since(began).Seconds())
	}(time.Now())
	if !c.enter(p) {
		return Overloaded
	}
	defer c.leave(p)
	status, body, err := c.exchange(ctx, p, path, in)
	switch {
	case err != nil:
		return err
	case len(body) > maxResponse:
		return Malformed
	case status != http.StatusOK:
		return parseFault(body)
	case json.Unmarshal(body, out) != nil:
		return Malformed
	}
	return check()
}

// limits returns the counters that a call is charged to, with the concurrency limit of each.
func (p *Proxy) limits() map[string]int {
	if p.Store != "" {
		return map[string]int{p.Store: maxCalls}
	}
	return map[string]int{p.Account: maxTrials, "all trials": maxAllTrials}
}

func (c *Client) enter(p *Proxy) bool {
	limits := p.limits()
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, most := range limits {
		if c.calls[name] >= most {
			return false
		}
	}
	for name := range limits {
		c.calls[name]++
	}
	return true
}

func (c *Client) leave(p *Proxy) {
	limits := p.limits()
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range limits {
		c.calls[name]--
		if c.calls[name] == 0 {
			delete(c.calls, name)
		}
	}
}

// exchange sends a request and returns the response, reading at most maxResponse+1 bytes of the
// body.
func (c *Client) exchange(ctx context.Context, p *Proxy, path string, in *request) (status int, body []byte, err error) {
	ctx, cancel := c.cfg.Timeout(ctx, requestTimeout)
	defer cancel()
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	req, err := c.signed(ctx, p, path, in)
	if err != nil {
		return 0, nil, fmt.Errorf("%w: %w", Unreachable, err)
	}
	res, err := c.connPool(p).transport.RoundTrip(req)
	if err != nil {
		return 0, nil, transportFault(ctx, connected.Load(), err)
	}
	defer res.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(res.Body, maxResponse+1)); err != nil {
		return 0, nil, transportFault(ctx, true, err)
	}
	return res.StatusCode, body, nil
}

// transportFault classifies a failed exchange. It drops net/http's errors, because they can quote
// the response.
func transportFault(ctx context.Context, connected bool, err error) error {
	if _, dialing := errors.AsType[Fault](err); dialing {
		return err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" { // TLS 1.3 refuses a client after the handshake
		return fmt.Errorf("%w: %w", BadTLS, op)
	}
	if connected && ctx.Err() != nil {
		return TimedOut
	}
	return Unreachable
}

func (c *Client) signed(ctx context.Context, p *Proxy, path string, in *request) (*http.Request, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+p.Host+p.Path+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	sum := sha256.Sum256(body)
	// A signer caches derived keys by access key ID, which two stores may share, so each request
	// gets a new signer.
	err = v4.NewSigner().SignHTTP(ctx, aws.Credentials{AccessKeyID: p.AccessKeyID, SecretAccessKey: string(p.Secret)},
		req, hex.EncodeToString(sum[:]), xks.ServiceName, p.Region, c.cfg.Now())
	// A nil header is not sent. It lets net/http retry if the proxy has closed an idle connection.
	req.Header["Idempotency-Key"] = nil
	return req, err
}
