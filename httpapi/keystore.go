package httpapi

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/xks"
)

// storeTimeout bounds a request from AWS KMS. AWS KMS gives up after 250 ms, and would then not
// learn what went wrong (External Key Store Proxy API, "KMS Considerations").
const storeTimeout = 200 * time.Millisecond

// maxErrorMessage is the maximum length of an error message, in bytes (ibid., "Error codes").
const maxErrorMessage = 511

// storeOperations maps the last path segment to the key operation.
var storeOperations = map[string]string{"metadata": "GetKeyMetadata", "encrypt": "Encrypt", "decrypt": "Decrypt"}

// storeError is an error as the XKS proxy API reports it.
type storeError struct {
	status int
	name   string
}

var (
	storeUnauthenticated = storeError{http.StatusUnauthorized, "AuthenticationFailedException"}
	storeInvalid         = storeError{http.StatusBadRequest, "ValidationException"}
	storeNotUsable       = storeError{http.StatusBadRequest, "InvalidStateException"}
	storeUnavailable     = storeError{http.StatusServiceUnavailable, "DependencyTimeoutException"}
	storeFailure         = storeError{http.StatusInternalServerError, "InternalException"}

	// storeErrors maps all errors other than the node's own failures.
	storeErrors = map[string]storeError{
		awstypes.CodeMissingAuthentication: storeUnauthenticated, awstypes.CodeIncompleteSignature: storeUnauthenticated,
		awstypes.CodeInvalidSignature: storeUnauthenticated, awstypes.CodeUnrecognizedClient: storeUnauthenticated, awstypes.CodeExpiredToken: storeUnauthenticated,
		awstypes.CodeValidation: storeInvalid, awstypes.CodeSerialization: storeInvalid,
		awstypes.CodeDisabled: storeNotUsable, awstypes.CodeInvalidState: storeNotUsable, awstypes.CodeKeyUnavailable: storeNotUsable,
		awstypes.CodeServiceUnavailable: storeUnavailable, awstypes.CodeDependencyTimeout: storeUnavailable,
		awstypes.CodeInvalidCiphertext:    {http.StatusBadRequest, "InvalidCiphertextException"},
		awstypes.CodeInvalidKeyUsage:      {http.StatusBadRequest, "InvalidKeyUsageException"},
		awstypes.CodeAccessDenied:         {http.StatusForbidden, "AccessDeniedException"},
		awstypes.CodeNotFound:             {http.StatusNotFound, "KeyNotFoundException"},
		awstypes.CodeUnknownOperation:     {http.StatusNotFound, "InvalidUriPathException"},
		awstypes.CodeThrottling:           {http.StatusTooManyRequests, "ThrottlingException"},
		awstypes.CodeUnsupportedOperation: {http.StatusNotImplemented, "UnsupportedOperationException"},
	}
)

// handleStores adds the paths of key stores: /<account>/<name>/kms/xks/v1/….
func (s *Server) handleStores(r *mux.Router) {
	paths := r.PathPrefix("/{account:[0-9]{12}}/{store}" + xks.BasePath + "/")
	paths.Handler(s.exchangeIn(protocolStore, (*exchange).serveStore)).Methods(http.MethodPost, http.MethodGet)
}

// storeRoutes returns the router of a listener that serves only key stores and health checks.
func (s *Server) storeRoutes() http.Handler {
	r := mux.NewRouter().SkipClean(true)
	s.handleStores(r)
	s.handleRest(r)
	r.NotFoundHandler = s.exchangeIn(protocolStore, func(x *exchange) { x.fail(errUnknownOperation) })
	r.MethodNotAllowedHandler = r.NotFoundHandler
	return r
}

// signedForStore reports whether a request is signed for the XKS proxy service. The signature is
// not verified, because the name only selects the error format for a wrong path.
func signedForStore(r *http.Request) bool { return scopeService(r) == xks.ServiceName }

// serveStore handles an XKS request from AWS KMS.
func (x *exchange) serveStore() {
	x.server.metrics.inFlight.Inc()
	defer x.server.metrics.inFlight.Dec()
	x.server.calls.Add(1)
	defer x.server.calls.Add(-1)
	key, ok := x.resolveStore()
	switch {
	case !ok:
		x.skipBody()
		x.fail(errUnknownOperation)
		return
	case x.r.Method != http.MethodPost:
		x.skipBody()
		x.w.Header()["Allow"] = []string{http.MethodPost}
		x.write(http.StatusMethodNotAllowed, typePlainJSON, nil)
		return
	case !x.readBody():
		return
	}
	ctx := newLazyTimeout(x.r.Context(), x.server.cfg.StoreTimeout)
	defer ctx.end()
	out, err := x.runStore(ctx, key)
	if err != nil {
		x.fail(x.clientError(err))
		return
	}
	x.succeed(out)
}

// resolveStore finds the operation and the key ID in the path.
func (x *exchange) resolveStore() (key string, ok bool) {
	_, rest, _ := strings.Cut(x.r.URL.Path, xks.BasePath+"/")
	parts := strings.Split(rest, "/")
	switch {
	case x.r.URL.RawQuery != "":
		return "", false
	case rest == "health":
		x.route.operation = "GetHealthStatus"
	case len(parts) == 3 && parts[0] == "keys":
		key, x.route.operation = parts[1], storeOperations[parts[2]]
	}
	if x.route.operation == "" {
		return "", false
	}
	x.route.service, x.route.label = xks.ServiceName, "Xks"+x.route.operation
	return key, true
}

// runStore runs the call. The path must name the key store whose credential signed the request.
func (x *exchange) runStore(ctx context.Context, key string) ([]byte, error) {
	defer x.conn.call()()
	caller, err := x.authenticate(ctx)
	if err != nil {
		return nil, err
	}
	named, p := mux.Vars(x.r), &caller.principal
	if p.Type == awstypes.PrincipalKeyStore && (named["account"] != p.Account || named["store"] != p.UniqueID) {
		if err := caller.session.Settle(ctx); err != nil {
			return nil, notStarted(err)
		}
		return nil, errUnknownOperation
	}
	return caller.session.Do(ctx, &service.Call{
		Service: x.route.service, Operation: x.route.operation, Body: x.body, Region: caller.region, Principal: caller.principal,
		SessionToken: caller.token, Source: sourceOf(x.r), RequestID: x.id, ExternalKey: key,
	})
}

// failStore sends an error in the format of the XKS proxy API.
func (x *exchange) failStore(e *awstypes.Error) {
	x.observe(e.Code)
	as, ok := storeErrors[e.Code]
	if !ok {
		as = storeFailure
	}
	body := wire.AppendText([]byte{'{'}, "errorName", as.name)
	if e.Message != "" {
		body = wire.AppendText(body, "errorMessage", printable(e.Message))
	}
	x.write(as.status, typePlainJSON, append(body, '}'))
}

// printable truncates text and replaces every byte that is not printable ASCII.
func printable(text string) string {
	b := []byte(text[:min(len(text), maxErrorMessage)])
	for i, c := range b {
		if c < ' ' || c > '~' {
			b[i] = '?'
		}
	}
	return string(b)
}
