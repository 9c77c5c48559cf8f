package httpapi

import (
	"mime"
	"net/http"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis"
)

// protocol is the wire format of a response.
type protocol uint8

const (
	protocolJSON protocol = iota
	protocolQuery
	// protocolNone is for requests that do not call an operation. They get 404.
	protocolNone
	// protocolStore is the XKS proxy API, which AWS KMS uses to call key stores.
	protocolStore
)

// route is the operation that a request asks for.
type route struct {
	protocol  protocol
	service   string
	operation string
	input     []byte // Call.Body
	label     string // the operation for metrics: from a closed set
}

var errUnknownOperation = &awstypes.Error{Code: awstypes.CodeUnknownOperation}

// api returns the description of the request's service. It is empty until the service is known, and
// for the XKS proxy API.
func (x *exchange) api() *apis.Service { return x.server.apis.Describe(x.route.service) }

// target returns what the X-Amz-Target header says about a call before its body is read.
func (s *Server) target(h http.Header) apis.Target {
	values := h["X-Amz-Target"]
	if len(values) != 1 {
		return apis.Target{}
	}
	return s.apis.Target(values[0])
}

// resolve finds the protocol and the operation: by X-Amz-Target; else by the
// service in the credential scope; else by Version and Action, for calls that
// are not signed. A GET that is none of these is answered 404.
func (x *exchange) resolve() error {
	if target, ok := x.r.Header["X-Amz-Target"]; ok && x.r.Method == http.MethodPost {
		return x.resolveTarget(target)
	}
	asked := x.queryParameters(x.body)
	if !asked.query() {
		if x.r.Method == http.MethodGet {
			x.route.protocol = protocolNone
		}
		return errNoCall
	}
	x.route.protocol = protocolQuery
	x.route.service = asked.service.Name
	x.route.operation = asked.action
	if err := asked.check(x.server.cfg.Backend); err != nil {
		return err
	}
	x.route.label = asked.action
	x.route.input = asked.encode()
	return nil
}

// resolveTarget finds the operation in the value of X-Amz-Target. A repeated header is an unknown
// operation.
func (x *exchange) resolveTarget(target []string) error {
	switch {
	case len(target) != 1:
		return errUnknownOperation
	case !jsonType(x.r.Header["Content-Type"]):
		return errContentType
	case !strings.Contains(target[0], "."):
		return errNoService
	}
	service, operation := x.server.apis.SplitTarget(target[0])
	if service == nil || !x.server.cfg.Backend.Knows(service.Name, operation) {
		return errUnknownOperation
	}
	x.route.service, x.route.operation, x.route.label = service.Name, operation, operation
	x.route.input = x.body
	return nil
}

// jsonType reports whether a request with X-Amz-Target may have this Content-Type: awsJson
// 1.1 or 1.0 or plain JSON, with any parameters, or none at all. Other types belong to
// protocols that KMS does not have.
func jsonType(values []string) bool {
	if len(values) == 0 {
		return true
	}
	switch mediaType(values) {
	case "application/x-amz-json-1.1", "application/x-amz-json-1.0", "application/json":
		return true
	}
	return false
}

// mediaType returns the Content-Type in lower case, without parameters. It is empty unless there is
// exactly one valid value.
func mediaType(values []string) string {
	if len(values) != 1 {
		return ""
	}
	if values[0] == typeJSON[0] {
		return values[0]
	}
	t, _, err := mime.ParseMediaType(values[0])
	if err != nil && err != mime.ErrInvalidMediaParameter {
		return ""
	}
	return t
}
