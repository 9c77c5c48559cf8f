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
	// Routed returns the operations that have a Route.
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

// An adminRoute is what the listener needs to know about an operation of the admin API.
type adminRoute struct {
	operation string
	// public is set where the caller needs no credential.
	public bool
	// plain is set for routes whose clients are not AWS SDKs and expect application/json.
	plain bool
}

// handleAdmin adds the routes of the admin API, if there is one.
func (s *Server) handleAdmin(r *mux.Router) {
	if s.cfg.Admin == nil {
		return
	}
	for _, op := range s.cfg.Admin.Routed() {
		method, path, _ := strings.Cut(op.Route, " ")
		if strings.HasPrefix(path, consolePaths) && s.cfg.Console == nil {
			continue
		}
		a := adminRoute{operation: op.Name, public: op.Public || op.Unsigned(), plain: strings.HasPrefix(path, admin.IssuersPath)}
		r.Handle(path, s.exchange(func(x *exchange) { x.serveAdmin(a) })).Methods(method)
	}
}

func (x *exchange) serveAdmin(a adminRoute) {
	x.route = route{protocol: protocolJSON, service: admin.ServiceName, operation: a.operation, label: a.operation}
	x.server.metrics.inFlight.Inc()
	defer x.server.metrics.inFlight.Dec()
	if !x.readBody() {
		return
	}
	if isHealthCheck := a.operation == "GetStatus"; !isHealthCheck && !x.awaitRelease() {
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
	case a.plain:
		x.observe(labelOK)
		x.write(http.StatusOK, typePlainJSON, out)
	default:
		x.succeed(out)
	}
}

// runAdmin returns the response body, or a function that streams it.
func (x *exchange) runAdmin(ctx context.Context, a adminRoute) (out []byte, stream func(io.Writer) error, err error) {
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
		Service: admin.ServiceName, Operation: a.operation, Body: x.adminInput(), Region: caller.region,
		Principal: caller.principal, SessionToken: caller.token, Source: source, RequestID: x.id, InvocationID: invocationID(x.r.Header),
		AttemptID: x.r.Header.Get(attemptHeader), AttemptNumber: attemptNumber(x.r.Header), Client: x, AtSocket: atSocket,
	}
	out, err = x.do(ctx, caller.session, call)
	return out, call.Stream, err
}

// admit identifies the caller by the request's signature. An unsigned request over the admin socket
// comes from the local operator. The service decides which operations a local operator may run.
func (x *exchange) admit(ctx context.Context, a adminRoute) (*caller, error) {
	if a.public {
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
func (x *exchange) adminInput() []byte {
	b, ok := urlMembers(x.r)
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
func urlMembers(r *http.Request) ([]byte, bool) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, false
	}
	var b []byte
	for name, value := range mux.Vars(r) { // at most one
		b = appendMember(b, name, value)
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if len(name) >= 6 && strings.EqualFold(name[:6], "X-Amz-") {
			continue // part of a presigned URL
		}
		for _, v := range values[name] {
			b = appendMember(b, name, v)
		}
	}
	if b == nil {
		return nil, true
	}
	return append(b, '}'), true
}

// booleanMembers are the admin API's boolean request fields. In all others, "true" is a string.
var booleanMembers = []string{
	"bypassPolicyLockoutSafetyCheck", "cancel", "confirm", "descending", "finish", "force", "keepNewer", "multiRegion", "refused",
	"remove", "reset", "rotationEnabled", "temporary", "withoutOwner",
}

// appendMember appends a field to a JSON object that has no closing brace yet.
func appendMember(b []byte, name, value string) []byte {
	separator := byte(',')
	if b == nil {
		separator = '{'
	}
	b = append(wire.AppendString(append(b, separator), name), ':')
	if (value == "true" || value == "false") && slices.Contains(booleanMembers, name) {
		return append(b, value...)
	}
	return wire.AppendString(b, value)
}
