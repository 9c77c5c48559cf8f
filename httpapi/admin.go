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

// Admin opens sessions for callers without a credential. WrapAdmin adapts a service.Service to it.
// It must be safe for concurrent use.
type Admin interface {
	// OpenLocal returns a session even when the node cannot prove that its state is fresh.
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

// An adminRoute is a path of the admin API.
type adminRoute struct {
	method, path, operation string
	// variable is the request field that receives the path's {id}.
	variable string
	// public is set where the caller needs no credential.
	public bool
	// plain is set for routes whose clients are not AWS SDKs and expect application/json.
	plain bool
	// console is set for routes that exist only if the web console is served.
	console bool
}

var adminRoutes = []adminRoute{
	{method: http.MethodGet, path: "/v1/status", operation: "GetStatus"},
	{method: http.MethodGet, path: "/v1/members", operation: "ListMembers"},
	{method: http.MethodDelete, path: "/v1/members/{id}", operation: "RemoveMember", variable: "memberId"},
	{method: http.MethodPost, path: "/v1/tokens", operation: "CreateJoinToken"},
	{method: http.MethodGet, path: "/v1/tokens", operation: "ListJoinTokens"},
	{method: http.MethodDelete, path: "/v1/tokens/{id}", operation: "RevokeJoinToken", variable: "tokenId"},
	{method: http.MethodPost, path: "/v1/leave", operation: "LeaveCluster"},
	{method: http.MethodPost, path: "/v1/accounts", operation: "CreateAccount"},
	{method: http.MethodGet, path: "/v1/accounts", operation: "ListAccounts"},
	{method: http.MethodDelete, path: "/v1/accounts/{id}", operation: "CloseAccount", variable: "accountId"},
	{method: http.MethodGet, path: "/v1/accounts/{id}/values", operation: "PreviewAccountPurge", variable: "accountId"},
	{method: http.MethodDelete, path: "/v1/accounts/{id}/values", operation: "PurgeAccount", variable: "accountId"},
	{method: http.MethodPost, path: "/v1/accounts/{id}/root-credential", operation: "ResetRootCredential", variable: "accountId"},
	{method: http.MethodPost, path: "/v1/key-stores", operation: "CreateKeyStore"},
	{method: http.MethodGet, path: "/v1/key-stores", operation: "ListKeyStores"},
	{method: http.MethodPut, path: "/v1/key-stores", operation: "SetKeyStore"},
	{method: http.MethodDelete, path: "/v1/key-stores/{id}", operation: "DeleteKeyStore", variable: "name"},
	{method: http.MethodPost, path: "/v1/key-stores/{id}/credential", operation: "RotateKeyStore", variable: "name"},
	{method: http.MethodPost, path: "/v1/kmip/objects", operation: "CreateKMIPObject"},
	{method: http.MethodGet, path: "/v1/kmip/objects", operation: "ListKMIPObjects"},
	{method: http.MethodPost, path: "/v1/kmip/clients", operation: "CreateKMIPClient"},
	{method: http.MethodGet, path: "/v1/kmip/clients", operation: "ListKMIPClients"},
	{method: http.MethodPost, path: "/v1/kmip/clients/renewal", operation: "RenewKMIPClient"},
	{method: http.MethodPost, path: "/v1/kmip/clients/revocation", operation: "RevokeKMIPClient"},
	{method: http.MethodGet, path: "/v1/kmip/ca", operation: "GetKMIPAuthority", public: true},
	{method: http.MethodPost, path: "/v1/kmip/ca/rotation", operation: "RotateKMIPAuthority"},
	{method: http.MethodPost, path: "/v1/key-inventory", operation: "ListKeyInventory"},
	{method: http.MethodPost, path: "/v1/key-activity", operation: "GetKeyActivity"},
	{method: http.MethodPost, path: "/v1/key-dependents", operation: "ListKeyDependents"},
	{method: http.MethodPost, path: "/v1/key-shares", operation: "ListKeyShares"},
	{method: http.MethodPost, path: "/v1/key-shares/change", operation: "ChangeKeyShares"},
	{method: http.MethodPost, path: "/v1/key-shares/check", operation: "CheckKeyShares"},
	{method: http.MethodPost, path: "/v1/key-materials/retire", operation: "RetireKeyMaterial"},
	{method: http.MethodPost, path: "/v1/key-materials/reinstate", operation: "ReinstateKeyMaterial"},
	{method: http.MethodGet, path: "/v1/deadlines/keys", operation: "GetKeyDeadlines"},
	{method: http.MethodGet, path: "/v1/deadlines/secrets", operation: "GetSecretDeadlines"},
	{method: http.MethodGet, path: "/v1/deadlines/parameters", operation: "GetParameterDeadlines"},
	{method: http.MethodPost, path: "/v1/events/search", operation: "SearchEvents"},
	{method: http.MethodPost, path: "/v1/people/search", operation: "FindPerson"},
	{method: http.MethodPost, path: "/v1/people/report", operation: "GetDepartureReport"},
	{method: http.MethodPost, path: "/v1/key-policy-resets", operation: "ResetKeyPolicy"},
	{method: http.MethodPost, path: "/v1/key-policy-resets/agreements", operation: "AgreeToResetKeyPolicy"},
	{method: http.MethodPost, path: "/v1/managed-key-rotations", operation: "RotateManagedKeys"},
	{method: http.MethodPost, path: "/v1/value-moves/secrets", operation: "MoveSecrets"},
	{method: http.MethodPost, path: "/v1/value-moves/parameters", operation: "MoveParameters"},
	{method: http.MethodPost, path: "/v1/value-moves/kmip-objects", operation: "MoveKMIPObjects"},
	{method: http.MethodPost, path: "/v1/session-revocations", operation: "RevokeSessions"},
	{method: http.MethodGet, path: "/v1/usage", operation: "GetUsage"},
	{method: http.MethodGet, path: "/v1/account/usage", operation: "GetAccountUsage"},
	{method: http.MethodGet, path: "/v1/traffic", operation: "GetTraffic"},
	{method: http.MethodPost, path: "/v1/probe", operation: "ProbeCluster"},
	{method: http.MethodPost, path: "/v1/audit/search", operation: "SearchAudit"},
	{method: http.MethodGet, path: "/v1/config", operation: "GetConfig"},
	{method: http.MethodPut, path: "/v1/config", operation: "SetConfig"},
	{method: http.MethodPost, path: "/v1/explain", operation: "Explain"},
	{method: http.MethodPost, path: "/v1/explain/allowed", operation: "ExplainAllowed"},
	{method: http.MethodPost, path: "/v1/access/check", operation: "CheckAccess"},
	{method: http.MethodPost, path: "/v1/access/explain", operation: "ExplainAccess"},
	{method: http.MethodPost, path: "/v1/access/who", operation: "ExplainAccessAllowed"},
	{method: http.MethodPost, path: "/v1/access/denial", operation: "ExplainDenial"},
	{method: http.MethodPost, path: "/v1/access/policy-check", operation: "CheckKeyPolicy"},
	{method: http.MethodPost, path: "/v1/access/policy-replay", operation: "ReplayKeyPolicy"},
	{method: http.MethodGet, path: "/v1/access-findings", operation: "ListAccessFindings"},
	{method: http.MethodGet, path: "/v1/backup", operation: "GetBackup"},
	{method: http.MethodPost, path: "/v1/backup/confirmation", operation: "ConfirmBackup"},
	{method: http.MethodPut, path: "/v1/backup/recipients", operation: "SetBackupRecipients"},
	{method: http.MethodPut, path: "/v1/backup/recovery", operation: "SetRecoveryRecipient"},
	{method: http.MethodPost, path: "/v1/root-key", operation: "RotateRootKey"},
	{method: http.MethodPost, path: "/v1/seal", operation: "ChangeSeal"},
	{method: http.MethodPost, path: "/v1/stale-reads", operation: "StartStaleReads"},
	{method: http.MethodDelete, path: "/v1/stale-reads", operation: "StopStaleReads"},
	{method: http.MethodDelete, path: "/v1/fence", operation: "Unfence"},
	{method: http.MethodPost, path: "/v1/keys", operation: "RestoreKey"},
	{method: http.MethodPost, path: "/v1/restore-agreements", operation: "AgreeToRestoreKey"},
	{method: http.MethodPost, path: "/v1/restore/parts", operation: "StageBackup"},
	{method: http.MethodPost, path: "/v1/restore/values", operation: "RestoreValue"},
	{method: http.MethodPost, path: "/v1/restore", operation: "RestoreBackup"},
	{method: http.MethodPost, path: "/v1/resume", operation: "ResumeDue"},
	{method: http.MethodGet, path: "/v1/time/repair", operation: "PreviewTimeRepair"},
	{method: http.MethodPost, path: "/v1/time/repair", operation: "RepairTime"},
	{method: http.MethodPost, path: "/v1/console/links", operation: "CreateConsoleLink", console: true},
	{method: http.MethodPost, path: "/v1/console/login", operation: "ConsoleLogin", public: true, console: true},
	{method: http.MethodGet, path: "/v1/sso", operation: "GetSignOn", public: true},
	{method: http.MethodPut, path: "/v1/sso", operation: "SetSignOn"},
	{method: http.MethodDelete, path: "/v1/sso", operation: "DeleteSignOn"},
	{method: http.MethodPost, path: "/v1/sso/check", operation: "CheckSignOn"},
	{method: http.MethodPost, path: "/v1/sso/teams", operation: "ListOwnTeams", public: true},
	{method: http.MethodPost, path: "/v1/blocked-subjects", operation: "BlockSubject"},
	{method: http.MethodGet, path: "/v1/blocked-subjects", operation: "ListBlockedSubjects"},
	{method: http.MethodPost, path: "/v1/blocked-subjects/removal", operation: "UnblockSubject"},
	{method: http.MethodGet, path: "/v1/ca", operation: "GetAuthority", public: true},
	{method: http.MethodPost, path: "/v1/ca/rotation", operation: "RotateAuthority"},
	{
		method: http.MethodGet, path: admin.IssuersPath + "{id}" + admin.IssuerConfigurationPath,
		operation: "GetIssuer", variable: "accountId", public: true, plain: true,
	},
	{
		method: http.MethodGet, path: admin.IssuersPath + "{id}" + admin.IssuerKeysPath,
		operation: "GetIssuerKeys", variable: "accountId", public: true, plain: true,
	},
}

// handleAdmin adds the routes of the admin API, if there is one.
func (s *Server) handleAdmin(r *mux.Router) {
	if s.cfg.Admin == nil {
		return
	}
	for _, a := range adminRoutes {
		if a.console && s.cfg.Console == nil {
			continue
		}
		r.Handle(a.path, s.exchange(func(x *exchange) { x.serveAdmin(a) })).Methods(a.method)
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
		Service: admin.ServiceName, Operation: a.operation, Body: x.adminInput(a), Region: caller.region,
		Principal: caller.principal, SessionToken: caller.token, Source: source, RequestID: x.id, InvocationID: invocationID(x.r.Header),
		AtSocket: atSocket,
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
func (x *exchange) adminInput(a adminRoute) []byte {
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
func urlMembers(r *http.Request, a adminRoute) ([]byte, bool) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, false
	}
	var b []byte
	if a.variable != "" {
		b = appendMember(b, a.variable, mux.Vars(r)["id"])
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
