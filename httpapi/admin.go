package httpapi

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/admin"
)

// Admin is what the admin API needs from the service layer, besides Backend. WrapAdmin adapts a
// service.Service to it. It must be safe for concurrent use.
type Admin interface {
	// Routed returns the operations of the admin API.
	Routed() []*service.Operation
	// OpenLocal returns a scope for a caller without a credential, even when the node cannot prove that its state is fresh.
	OpenLocal(ctx context.Context) Scope
}

// WrapAdmin adapts s to the Admin interface.
func WrapAdmin(s *service.Service) Admin { return wrappedAdmin{s} }

type wrappedAdmin struct{ *service.Service }

func (w wrappedAdmin) OpenLocal(ctx context.Context) Scope { return w.Service.OpenLocal(ctx) }

const (
	// adminSocketName replaces the client address for requests over the admin socket.
	adminSocketName = "admin.sock"
	// adminTimeout bounds an admin request from the last byte of its body to the last byte of its
	// response. Config.Drain is added to it. The slowest operation is leaving the cluster.
	adminTimeout = 60 * time.Second
)

// consolePaths is the prefix of the routes that exist only if the web console is served.
const consolePaths = "/v1/console/"

// handleAdmin adds the routes of the admin API, if there is one.
func (s *Server) handleAdmin(r *mux.Router) {
	if s.cfg.Admin == nil {
		return
	}
	for _, op := range s.cfg.Admin.Routed() {
		a := op.Declared
		if strings.HasPrefix(a.Path, consolePaths) && s.cfg.Console == nil {
			continue
		}
		r.Handle(a.Path, s.exchange(func(x *exchange) { x.serveAdmin(a) })).Methods(a.Method)
	}
}

func (x *exchange) serveAdmin(a *admin.Declaration) {
	x.route = route{protocol: protocolJSON, service: admin.ServiceName, operation: a.Name, label: a.Name}
	x.server.metrics.inFlight.Inc()
	defer x.server.metrics.inFlight.Dec()
	if !x.readBody() {
		return
	}
	if isHealthCheck := a == admin.GetStatus.Declaration; !isHealthCheck && !x.awaitRelease() {
		return
	}
	_ = http.NewResponseController(x.w).SetWriteDeadline(time.Now().Add(adminTimeout + x.server.cfg.Drain)) // not supported by some test ResponseWriters
	ctx, cancel := context.WithTimeout(x.r.Context(), x.server.cfg.Timeout)
	defer cancel()
	out, stream, err := x.runAdmin(ctx, a)
	switch {
	case err != nil:
		x.fail(x.clientError(err))
	case stream != nil:
		x.sendStream(stream)
	case strings.HasPrefix(a.Path, admin.IssuersPath): // their clients are not AWS SDKs
		x.observe(labelOK)
		x.write(http.StatusOK, typePlainJSON, out)
	default:
		x.succeed(out)
	}
}

// runAdmin returns the response body, or a function that streams it.
func (x *exchange) runAdmin(ctx context.Context, a *admin.Declaration) (out []byte, stream func(io.Writer) error, err error) {
	defer x.conn.call()()
	caller, err := x.admit(ctx, a)
	if err != nil {
		return nil, nil, err
	}
	source := sourceOf(x.r)
	_, atSocket := peerOf(x.r.Context())
	if atSocket {
		source.IP = adminSocketName
	}
	call := &service.Call{
		Service: admin.ServiceName, Operation: a.Name, Body: x.adminInput(a), Region: caller.region,
		Principal: caller.principal, SessionToken: caller.token, Source: source, RequestID: x.id, InvocationID: invocationID(x.r.Header),
		AttemptID: x.r.Header.Get(attemptHeader), AttemptNumber: attemptNumber(x.r.Header), Client: x, AtSocket: atSocket,
	}
	out, err = x.do(ctx, caller.session, call)
	return out, call.Stream, err
}

// admit identifies the caller by the request's signature. An unsigned request over the admin socket
// comes from the local operator. The service decides which operations a local operator may run.
func (x *exchange) admit(ctx context.Context, a *admin.Declaration) (*caller, error) {
	if a.Callers == admin.Public || a.Callers == admin.WithToken {
		return &caller{session: x.server.cfg.Admin.OpenLocal(ctx), region: globalRegion}, nil
	}
	if uid, local := peerOf(x.r.Context()); local && !claimsSignature(x.r) {
		return &caller{session: x.server.cfg.Admin.OpenLocal(ctx), principal: awstypes.LocalOperator(uid), region: globalRegion}, nil
	}
	return x.authenticate(ctx)
}

// claimsSignature reports whether a request has any part of a signature, so that a malformed
// signature is refused instead of being treated as absent.
func claimsSignature(r *http.Request) bool {
	if _, ok := r.Header["Authorization"]; ok {
		return true
	}
	return strings.Contains(strings.ToLower(r.URL.RawQuery), "x-amz-")
}

// malformed is a body that every decoder refuses. It is passed to the service in place of invalid
// input, so that the refusal is audited like any other.
var malformed = []byte("?")

// adminInput is the request as JSON: the body, or the parameters of the URL. A request that
// has both is malformed, unless its body is an empty object.
func (x *exchange) adminInput(a *admin.Declaration) []byte {
	b, ok := urlMembers(x.r, a)
	body := bytes.TrimSpace(x.body)
	switch {
	case !ok:
		return malformed
	case b == nil:
		return x.body
	case len(body) > 0 && string(body) != "{}":
		return malformed
	}
	return b
}

// urlMembers builds a JSON object from the path variable and the query parameters, or returns nil
// if there are none. The decoder refuses unknown and repeated parameters.
func urlMembers(r *http.Request, a *admin.Declaration) ([]byte, bool) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, false
	}
	var b []byte
	for name, value := range mux.Vars(r) { // at most one
		b = appendMember(b, a, name, value)
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if len(name) >= 6 && strings.EqualFold(name[:6], "X-Amz-") {
			continue // part of a presigned URL
		}
		for _, v := range values[name] {
			b = appendMember(b, a, name, v)
		}
	}
	if b == nil {
		return nil, true
	}
	return append(b, '}'), true
}

// appendMember appends a field to a JSON object that has no closing brace yet.
func appendMember(b []byte, a *admin.Declaration, name, value string) []byte {
	separator := byte(',')
	if b == nil {
		separator = '{'
	}
	b = append(wire.AppendString(append(b, separator), name), ':')
	if (value == "true" || value == "false") && a.IsBoolean(name) {
		return append(b, value...)
	}
	return wire.AppendString(b, value)
}
