package httpapi

import (
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/httpapi/internal/fastpath"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire"
)

// exchange is one request and its response. One goroutine owns it.
type exchange struct {
	server *Server
	conn   *connection
	held   int64 // bytes reserved on conn
	w      http.ResponseWriter
	r      *http.Request
	id     string
	start  time.Time
	body   []byte
	route  route
	sent   bool

	isAWSCall bool
}

// These header values are shared by all responses. net/http only reads them.
var (
	cacheControl = []string{"no-cache, no-store, must-revalidate, private"}
	expires      = []string{"0"}
	pragma       = []string{"no-cache"}
	closing      = []string{"close"}
)

// exchange adapts serve to net/http: it assigns the request ID, sets the headers common to all
// responses, and turns a panic into an internal error.
func (s *Server) exchange(serve func(*exchange)) http.Handler {
	return s.exchangeIn(protocolJSON, serve)
}

// exchangeIn is like exchange, but responds in protocol p until the request's own protocol is
// known.
func (s *Server) exchangeIn(p protocol, serve func(*exchange)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := &exchange{server: s, conn: s.connectionOf(r), w: w, r: r, id: newRequestID(), start: time.Now(), route: route{protocol: p, label: labelUnknown}}
		x.conn.begin(r)
		defer x.conn.end()
		defer x.release(0)
		h := w.Header()
		h["x-amzn-RequestId"] = []string{x.id}
		h["Cache-Control"], h["Expires"], h["Pragma"] = cacheControl, expires, pragma
		if fromBrowser(r) {
			allowAnyOrigin(h)
		}
		if s.draining.Load() {
			h["Connection"] = closing
		}
		defer x.recover()
		if x.enter() {
			serve(x)
		}
	})
}

// recover turns a panic into an internal error and logs it with its stack, which contains addresses
// but no data. http.ErrAbortHandler is passed on.
func (x *exchange) recover() {
	v := recover()
	if v == nil {
		return
	}
	if v == http.ErrAbortHandler {
		panic(v)
	}
	x.server.cfg.Logger.Error("a request panicked", "request_id", x.id, "operation", x.route.label, "panic", v, "stack", string(debug.Stack()))
	if x.sent {
		panic(http.ErrAbortHandler)
	}
	e, _ := awstypes.AsError(errors.New("panic"))
	x.fail(e)
}

// serveCall runs the AWS call that the request asks for.
func (x *exchange) serveCall() {
	x.server.metrics.inFlight.Inc()
	defer x.server.metrics.inFlight.Dec()
	x.server.calls.Add(1)
	defer x.server.calls.Add(-1)
	if !x.readBody() || !x.awaitRelease() {
		return
	}
	x.isAWSCall = true
	ctx := newLazyTimeout(x.r.Context(), x.server.cfg.Timeout)
	ctx.shedder = x.server.shedder
	defer ctx.end()
	out, err := x.run(ctx)
	if err != nil {
		x.fail(x.clientError(err))
		return
	}
	x.succeed(out)
}

// serveUnknown handles paths and methods that match no operation.
func (x *exchange) serveUnknown() {
	x.server.metrics.inFlight.Inc()
	defer x.server.metrics.inFlight.Dec()
	if x.r.Method != http.MethodPost {
		x.route.protocol = protocolNone
	}
	x.fail(errUnknownOperation)
}

func (x *exchange) run(ctx context.Context) ([]byte, error) {
	defer x.conn.call()()
	if err := x.resolve(); err != nil {
		return nil, err
	}
	authenticate := x.authenticate
	if x.server.cfg.Backend.Unsigned(x.route.service, x.route.operation) {
		authenticate = x.acceptUnsigned
	}
	caller, err := authenticate(ctx)
	if err != nil {
		return nil, err
	}
	return x.do(ctx, caller.session, &service.Call{
		Service:       x.route.service,
		Operation:     x.route.operation,
		Body:          x.route.input,
		Region:        caller.region,
		Principal:     caller.principal,
		SessionToken:  caller.token,
		Source:        sourceOf(x.r),
		RequestID:     x.id,
		InvocationID:  invocationID(x.r.Header),
		AttemptID:     x.r.Header.Get(attemptHeader),
		AttemptNumber: attemptNumber(x.r.Header),
		Client:        x,
	})
}

// IsGone implements service.Client.
func (x *exchange) IsGone() bool { return fastpath.IsClientGone(x.w, x.r) }

// succeed sends the service's output in the protocol of the request.
func (x *exchange) succeed(out []byte) {
	x.observe(labelOK)
	switch x.route.protocol {
	case protocolQuery:
		x.writeQuery(http.StatusOK, queryResult(x.api(), x.route.operation, x.id, out))
	case protocolStore:
		x.write(http.StatusOK, typePlainJSON, out)
	default:
		x.write(http.StatusOK, typeJSON, out)
	}
}

// fail sends an error in the protocol of the request.
func (x *exchange) fail(e *awstypes.Error) {
	if x.route.protocol == protocolStore || e.Code == awstypes.CodeUnknownOperation && signedForStore(x.r) {
		x.failStore(e)
		return
	}
	if e.Code == awstypes.CodeUnknownOperation {
		if service := x.foreignService(); service != "" {
			x.refuseForeign(service)
			return
		}
	}
	api := x.api()
	e = api.RenameError(e)
	x.observe(e.Code)
	x.w.Header()["x-amzn-ErrorType"] = []string{e.Code}
	status := api.ErrorInfo(e.Code).Status
	switch x.route.protocol {
	case protocolQuery:
		x.writeQuery(status, queryFailure(api, x.id, e))
	case protocolNone:
		x.write(http.StatusNotFound, typeXML, notAnOperation(e))
	default:
		x.write(status, typeJSON, jsonFailure(api, x.withCurlAdvice(e)))
	}
}

// notAnOperation returns the body for a request outside all protocols.
func notAnOperation(e *awstypes.Error) []byte {
	if e.Message == "" {
		return []byte("<UnknownOperationException/>")
	}
	body := wire.AppendElement([]byte("<UnknownOperationException>"), "Message", &e.Message)
	return append(body, "</UnknownOperationException>"...)
}

// write sends the whole response. Write errors are ignored, since they mean that the client has
// disconnected.
func (x *exchange) write(status int, contentType []string, body []byte) {
	x.reserveResponse(len(body))
	if status >= http.StatusInternalServerError && x.r.URL.Path != readyPath && x.r.URL.Path != emulatorHealthPath {
		x.shed()
	}
	h := x.w.Header()
	h["Content-Type"] = contentType
	h["Content-Length"] = []string{strconv.Itoa(len(body))}
	x.sent = true
	x.w.WriteHeader(status)
	if len(body) > 0 {
		_, _ = x.w.Write(body)
	}
}

func (x *exchange) observe(code string) {
	x.server.metrics.observe(x.route.label, code, time.Since(x.start))
	if x.server.cfg.Trace != nil && x.r.Header["Traceparent"] != nil {
		x.server.cfg.Trace(&Traced{Header: x.r.Header, RequestID: x.id, Service: x.route.service, Operation: x.route.label, Code: code, Began: x.start})
	}
}

// Traced describes a call whose client sent a trace context (W3C: "Trace Context").
type Traced struct {
	Header    http.Header // the request's headers, which contain secrets
	RequestID string
	// Service is the AWS name of the service, or empty. Operation is a served operation or
	// "unknown". Code is "OK" or an error code.
	Service, Operation, Code string
	Began                    time.Time
}
