package httpapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// requestCost is the memory that a request uses besides its body, in bytes: its headers, its
	// goroutine and net/http's buffers.
	requestCost = 24 << 10
	// ordinaryResponse is the size, in bytes, up to which a response is sent even when the memory
	// limit is reached.
	ordinaryResponse = 128 << 10
	// maxFields bounds the number of header fields. Clients send about a dozen.
	maxFields = 100
	// maxRefusals bounds the refusals that one connection is sending at once. A client that
	// does not read them gets no more.
	maxRefusals = 8
)

// errMemoryLimit is returned when the requests in flight have reached their memory limit.
var errMemoryLimit = errors.New("httpapi: memory limit reached")

// enter reserves memory for the request, excluding its body, and checks the number of header
// fields. On failure it sends the response and reports false.
func (x *exchange) enter() bool {
	if !x.take(requestCost) {
		x.refuse()
		return false
	}
	if len(x.r.Header) > maxFields {
		x.skipBody()
		http.Error(x.w, "431 Request Header Fields Too Large", http.StatusRequestHeaderFieldsTooLarge)
		return false
	}
	return true
}

// take reserves n bytes for the request, and reports false if they exceed the limit.
func (x *exchange) take(n int64) bool {
	if !x.conn.take(n, x.r.RemoteAddr, false) {
		return false
	}
	x.held += n
	return true
}

// do runs a call, and drops a large response if the node or the client's address has reached its
// memory limit. Otherwise clients that do not read could hold megabytes on each connection. Only
// ordinaryResponse bytes need to be free, so that a response larger than the whole limit can still
// be sent. The limit can thus be exceeded by about one response.
func (x *exchange) do(ctx context.Context, session Scope, call *service.Call) ([]byte, error) {
	out, err := session.Do(ctx, call)
	if call.Stale {
		x.w.Header()[admin.StaleHeader] = []string{"true"}
	}
	if len(out) <= ordinaryResponse {
		return out, err
	}
	reserved := x.take(ordinaryResponse)
	switch {
	case reserved:
		return out, err
	case call.ReadOnly:
		return nil, awstypes.ErrUnavailable
	}
	return nil, awstypes.ErrOutcomeUnknown
}

// reserveResponse releases the request's body and reserves size bytes for the response, regardless
// of the limit.
func (x *exchange) reserveResponse(size int) {
	x.body, x.route.input = nil, nil
	x.release(requestCost)
	x.conn.take(int64(size), x.r.RemoteAddr, true)
	x.held += int64(size)
}

// release reduces the request's reservation to n bytes.
func (x *exchange) release(n int64) {
	if x.held > n {
		x.conn.give(x.held - n)
		x.held = n
	}
}

// refuse responds with 503 immediately, without reading the body, in the protocol that the headers
// indicate.
func (x *exchange) refuse() {
	defer x.conn.refusals.Add(-1)
	refusals := x.conn.refusals.Add(1)
	if refusals > maxRefusals {
		panic(http.ErrAbortHandler)
	}
	x.skipBody()
	if _, ok := x.r.Header["X-Amz-Target"]; !ok && x.route.protocol != protocolStore {
		x.route.protocol, x.route.service = x.formProtocol()
	}
	e, _ := awstypes.AsError(awstypes.ErrUnavailable)
	x.fail(e)
}

// skipBody makes net/http close the connection after the response instead of reading the rest of
// the body. In HTTP/2 the stream ends with the response.
func (x *exchange) skipBody() {
	if x.r.ProtoMajor == 1 && x.r.Body != http.NoBody {
		x.w.Header()["Connection"] = closing
		_ = http.NewResponseController(x.w).SetReadDeadline(time.Now()) // not supported by some test ResponseWriters
	}
}
