package commandtest

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
)

// A fault is what a faultProxy does to one call.
type fault string

const (
	denyCall      fault = "denied"
	loseResponse  fault = "response lost"
	loseResponses fault = "responses to all attempts lost"
	failCall      fault = "server error without effect"
)

// A proxiedCall is one request of a command.
type proxiedCall struct {
	name, body        string
	effect            transport.Effect
	faulty, succeeded bool
}

func (c proxiedCall) writes() bool { return c.effect != transport.Read }

// changes leaves out the lock that kmsd app takes and releases.
func (c proxiedCall) changes() bool { return c.writes() && !strings.Contains(c.body, "app-lock-") }

func (c proxiedCall) repeats(other proxiedCall) bool {
	return c.name == other.name && c.body == other.body
}

var (
	// readingRoutes matches the admin calls that change nothing.
	readingRoutes = regexp.MustCompile(`^GET |/(access|explain|probe|audit|console|events|people)\b|sso/(check|teams)|inventory|activity|dependents|shares(/check)?$`)
	signedService = regexp.MustCompile(`(\w+)/aws4_request`)
)

func readCall(r *http.Request) proxiedCall {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	c := proxiedCall{name: r.Method + " " + r.URL.Path, body: string(body), effect: transport.Write}
	switch {
	case r.URL.Path == "/":
		form, _ := url.ParseQuery(c.body)
		_, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
		c.name = signedService.FindStringSubmatch(r.Header.Get("Authorization"))[1] + ":" + cmp.Or(operation, form.Get("Action"))
		var in kmsclient.Input
		_ = json.Unmarshal(body, &in) // the members of a form do not matter
		encoded, _ := kmsclient.Encode(c.name, in)
		c.effect = encoded.Effect
	case readingRoutes.MatchString(c.name), strings.Contains(c.body, admincmd.ProbeRecipient):
		c.effect = transport.Read
	case r.URL.Path == "/v1/key-shares/change", strings.HasPrefix(r.URL.Path, "/v1/key-materials/"):
		c.effect = transport.DeduplicatedWrite
	case r.URL.Path == "/v1/restore/parts": // a part has a number, and no effect until the restore
		c.effect = transport.Read
	}
	return c
}

// A faultProxy forwards a command's calls to a node, one at a time, and spoils one of them.
type faultProxy struct {
	transport *http.Transport
	turn      chan struct{} // guards the rest; waiting for a mutex would stop virtual time
	node      string
	fault     fault
	at        int
	calls     []proxiedCall
}

func newFaultProxy(m *machine) *faultProxy {
	p := &faultProxy{transport: m.transport(), turn: make(chan struct{}, 1)}
	p.transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	return p
}

// arm prepares for the next command, and returns the calls of the previous one.
func (p *faultProxy) arm(node string, f fault, at int) []proxiedCall {
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	calls := p.calls
	p.node, p.fault, p.at, p.calls = node, f, at, nil
	return calls
}

func (p *faultProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	c := readCall(r)
	if p.isPoll(c) {
		p.forward(w, r)
		return
	}
	defer func() { p.calls = append(p.calls, c) }()
	isRetry := len(p.calls) > p.at && c.repeats(p.calls[p.at])
	c.faulty = p.fault != "" && (len(p.calls) == p.at || (isRetry && p.fault != loseResponse))
	switch {
	case !c.faulty:
		c.succeeded = p.forward(w, r)
	case p.fault == denyCall && strings.Contains(c.body, "Action="):
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
	case p.fault == denyCall:
		http.Error(w, `{"__type":"AccessDeniedException"}`, http.StatusBadRequest)
	case p.fault == failCall:
		http.Error(w, `{"__type":"KMSInternalException"}`, http.StatusInternalServerError)
	default:
		p.forward(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}
}

// isPoll reports whether a call asks for the status that has just been answered. Such a call gets no number, because
// a command that waits for the cluster makes more or fewer of them in each run.
func (p *faultProxy) isPoll(c proxiedCall) bool {
	if len(p.calls) == 0 || c.name != "GET /v1/status" {
		return false
	}
	last := p.calls[len(p.calls)-1]
	return last.succeeded && c.repeats(last)
}

func (p *faultProxy) forward(w http.ResponseWriter, r *http.Request) (succeeded bool) {
	proxy := httputil.ReverseProxy{
		Transport: p.transport,
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "https", p.node },
		ModifyResponse: func(r *http.Response) error {
			succeeded = r.StatusCode == http.StatusOK
			return nil
		},
	}
	proxy.ServeHTTP(w, r)
	return succeeded
}
