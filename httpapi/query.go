package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/apis"
)

// maxEcho bounds how many bytes of a client-supplied name an error message echoes.
const maxEcho = 128

// typeXML is the Content-Type of the query protocol's responses.
var typeXML = []string{"text/xml"}

// formType is the Content-Type of the query protocol's requests.
const formType = "application/x-www-form-urlencoded"

// defaultQueryService answers query requests whose service cannot be determined.
var defaultQueryService = apis.STS

// parameters is a request parsed as a query protocol call.
type parameters struct {
	service *apis.Service // nil if the request is not for a query service
	action  string
	version string
	values  url.Values
	broken  bool // the encoding is invalid, or there are too many parameters
}

// queryParameters reads the URL's query and, for a POST, the form. A body is a form if its
// Content-Type says so, or if the credential scope names a query service.
func (x *exchange) queryParameters(body []byte) *parameters {
	p := &parameters{}
	scope := scopeService(x.r)
	if signedFor := x.server.apis.Describe(scope); signedFor.Protocol == apis.Query {
		p.service = signedFor
	}
	raw := x.r.URL.RawQuery
	if x.r.Method == http.MethodPost && (p.query() || mediaType(x.r.Header["Content-Type"]) == formType) {
		raw = joinParameters(raw, string(body))
	}
	p.parse(raw)
	p.action, p.version = p.values.Get("Action"), p.values.Get("Version")
	if scope == "" && (p.values.Has("Action") || p.values.Has("Version")) {
		p.service = cmp.Or(x.server.apis.QueryService(p.version), defaultQueryService)
	}
	return p
}

// formProtocol finds the protocol and the service of a request without X-Amz-Target whose body is
// not read.
func (x *exchange) formProtocol() (protocol, string) {
	asked := x.queryParameters(nil)
	switch {
	case asked.query():
		return protocolQuery, asked.service.Name
	case mediaType(x.r.Header["Content-Type"]) == formType:
		return protocolQuery, defaultQueryService.Name
	}
	return protocolJSON, ""
}

func joinParameters(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "&" + b
}

func (p *parameters) parse(raw string) {
	if strings.Count(raw, "&") >= wire.MaxParameters {
		p.broken = true
		return
	}
	var err error
	p.values, err = url.ParseQuery(raw)
	p.broken = err != nil
}

// query reports whether the request is meant for a query service.
func (p *parameters) query() bool { return p.service != nil }

// check finds the operation, or says why there is none.
func (p *parameters) check(b Backend) error {
	switch {
	case p.broken:
		return &awstypes.Error{Code: awstypes.CodeQueryMalformedInput, Message: wire.MessageEncoding}
	case p.action == "":
		return &awstypes.Error{Code: awstypes.CodeQueryMissingAction, Message: "The request is missing an action or a required parameter."}
	case len(p.values["Action"]) > 1 || p.version != p.service.Version || !b.Knows(p.service.Name, p.action):
		version := p.version
		if version == "" {
			version = "NO_VERSION_SPECIFIED"
		}
		return &awstypes.Error{Code: awstypes.CodeQueryInvalidAction, Message: "Could not find operation " + clip(p.action) + " for version " + clip(version)}
	}
	return nil
}

// encode serializes the parameters for the service, sorted by name. It omits those of a presigned
// URL, which include the session token.
func (p *parameters) encode() []byte {
	for name := range p.values {
		if len(name) >= 6 && strings.EqualFold(name[:6], "X-Amz-") {
			delete(p.values, name)
		}
	}
	return []byte(p.values.Encode())
}

func clip(s string) string {
	if len(s) > maxEcho {
		return s[:maxEcho]
	}
	return s
}

// scopeService is the service that the credential scope names, in the header or the URL;
// empty if there is none. The signature is not checked: the name only decides the protocol.
func scopeService(r *http.Request) string {
	credential := r.URL.Query().Get("X-Amz-Credential")
	if header := r.Header.Get("Authorization"); header != "" {
		_, credential, _ = strings.Cut(header, "Credential=")
		credential, _, _ = strings.Cut(credential, ",")
	}
	parts := strings.Split(strings.TrimSpace(credential), "/")
	if len(parts) < 5 {
		return ""
	}
	return parts[len(parts)-2]
}

// queryResult wraps the result element that the service made, which may be
// empty.
func queryResult(api *apis.Service, operation, id string, result []byte) []byte {
	b := make([]byte, 0, len(result)+256)
	return wire.AppendQueryResponse(b, operation, api.XMLNamespace, id, result)
}

// queryFailure is the body of an error.
func queryFailure(api *apis.Service, id string, e *awstypes.Error) []byte {
	fault := "Sender"
	if api.ErrorInfo(e.Code).Fault == awstypes.FaultServer {
		fault = "Receiver"
	}
	b := []byte(`<ErrorResponse xmlns="` + api.XMLNamespace + `"><Error>`)
	b = wire.AppendElement(b, "Type", &fault)
	b = wire.AppendElement(b, "Code", &e.Code)
	if e.Message != "" {
		b = wire.AppendElement(b, "Message", &e.Message)
	}
	b = wire.AppendEnd(b, "Error")
	b = wire.AppendElement(b, "RequestId", &id)
	return wire.AppendEnd(b, "ErrorResponse")
}
