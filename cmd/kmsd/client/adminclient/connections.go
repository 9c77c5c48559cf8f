package adminclient

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/wire/admin"
)

// idleTimeout is how long a connection waits for the next read. It is enough for the pages of a list, while a
// caller that polls once a second, or waits for its user, lets a load balancer choose a node again.
const idleTimeout = 750 * time.Millisecond

func withoutRedirects(network *http.Transport) *http.Client {
	return &http.Client{Transport: network, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// reusing returns a transport like network that keeps its connections.
func reusing(network *http.Transport) *http.Transport {
	t := network.Clone()
	t.DisableKeepAlives = false
	t.IdleConnTimeout = idleTimeout
	return t
}

// exchange sends a request. A change gets its own connection, because a reused one may be closing, which would
// make the outcome unknown. Reads share one until an attempt fails or an answer is stale: a load balancer can
// choose another node only for a new connection.
func (c *Client) exchange(ctx context.Context, r *transport.Request) (body []byte, unknown bool, err error) {
	if r.Effect != transport.Read || c.shared == nil {
		return transport.Send(ctx, c.separate, c.endpoints, r)
	}
	read := &sharedRead{client: c.shared}
	body, unknown, err = transport.Send(ctx, read, c.endpoints, r)
	if err != nil || read.stale.Load() {
		c.shared.CloseIdleConnections()
	}
	return body, unknown, err
}

// A sharedRead is the HTTP client for the attempts of one read.
type sharedRead struct {
	client       *http.Client
	tried, stale atomic.Bool
}

// Do makes one attempt. Only the first may reuse a connection.
func (r *sharedRead) Do(request *http.Request) (*http.Response, error) {
	isRetry := r.tried.Swap(true)
	if isRetry {
		r.client.CloseIdleConnections()
	}
	response, err := r.client.Do(request)
	r.stale.Store(err == nil && response.Header.Get(admin.StaleHeader) != "")
	return response, err
}
