package xksclient_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/service/kmsapi/xksclient"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
)

type rig struct {
	*xksclient.Client
	server   *fakeproxy.Proxy
	proxy    xksclient.Proxy
	limits   limits
	log      bytes.Buffer
	registry *prometheus.Registry
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	r := &rig{server: fakeproxy.Start(t), registry: prometheus.NewRegistry()}
	route := r.server.Route()
	r.proxy = xksclient.Proxy{Store: "cks-1", Account: "111122223333", Region: "us-east-1", Host: route.Name, Path: "/kms/xks/v1",
		Addresses: route.Addresses, Roots: route.Roots, AccessKeyID: fakeproxy.KeyID, Secret: fakeproxy.Secret}
	r.Client = xksclient.New(xksclient.Config{Timeout: r.limits.Timeout, Now: time.Now, Logger: slog.New(slog.NewTextHandler(&r.log, nil)), Registerer: r.registry})
	return r
}

func (r *rig) want(t *testing.T, want error) {
	t.Helper()
	if err := r.Health(t.Context(), &r.proxy, "KmsHealthCheck", "1"); !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

// Once its route is removed, a private server cannot be reached, even over an idle connection.
func TestAddressesAreBounded(t *testing.T) {
	r := newRig(t)
	host, port, _ := net.SplitHostPort(r.proxy.Addresses[0])
	r.SetPort(port)
	r.proxy.Host = host
	r.want(t, nil)
	r.proxy.Addresses = nil
	if err := r.Health(t.Context(), &r.proxy, "a", "1"); !errors.Is(err, xksclient.Unreachable) || !strings.Contains(err.Error(), "xks.routes") {
		t.Errorf("got %v", err)
	}
}

func TestOddAnswers(t *testing.T) {
	r := newRig(t)
	r.server.Set(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != "/health" {
			http.Redirect(w, req, "/health", http.StatusTemporaryRedirect)
		}
		fakeproxy.Manager(w, req)
	})
	r.want(t, xksclient.Malformed)
	r.server.Set(func(w http.ResponseWriter, req *http.Request) {
		fakeproxy.Manager(w, req)
		_, _ = io.WriteString(w, strings.Repeat(" ", 64<<10))
	})
	r.want(t, xksclient.Malformed)
	r.server.Answer(400, `{"errorName":"crowded"}`)
	r.want(t, xksclient.Malformed)
	r.server.Set(func(w http.ResponseWriter, req *http.Request) { // the body never comes
		_ = http.NewResponseController(w).Flush()
		r.limits.Hang(w, req)
	})
	r.want(t, xksclient.TimedOut)
	r.server.Set(func(w http.ResponseWriter, req *http.Request) {
		r.limits.Pass(249 * time.Millisecond)
		fakeproxy.Manager(w, req)
	})
	r.want(t, nil)
}

func TestCertificates(t *testing.T) {
	r := newRig(t)
	r.proxy.Host = "xks.example.org"
	r.want(t, xksclient.BadTLS)
	r.proxy.Host = fakeproxy.Name
	r.want(t, nil)
	r.proxy.Roots = ""
	r.want(t, xksclient.BadTLS)
}

// A connection is kept, and replaced without an error when the proxy has closed it.
func TestConnections(t *testing.T) {
	r := newRig(t)
	r.server.Set(func(w http.ResponseWriter, req *http.Request) {
		if req.Host != fakeproxy.Name || req.TLS.Version < tls.VersionTLS12 || req.Header.Get("Content-Type") != "application/json" ||
			!strings.Contains(req.Header.Get("Authorization"), "/us-east-1/kms-xks-proxy/aws4_request") {
			t.Errorf("got %+v", req)
		}
		fakeproxy.Manager(w, req)
	})
	r.want(t, nil)
	r.server.CloseClientConnections()
	r.want(t, nil)
}

func TestCallsAreBounded(t *testing.T) {
	r := newRig(t)
	fill := func(p xksclient.Proxy) (n int) {
		for r.Enter(&p) {
			n++
		}
		return n
	}
	if n := fill(r.proxy); n != 1800/4 {
		t.Errorf("a store has %d calls at once", n)
	}
	r.want(t, xksclient.Overloaded)
	r.Leave(&r.proxy)
	r.want(t, nil)
	r.want(t, nil)
	for i, want := range []int{16, 16, 16, 16, 0} {
		if n := fill(xksclient.Proxy{Account: strconv.Itoa(i)}); n != want {
			t.Errorf("account %d has %d trials at once, want %d", i, n, want)
		}
	}
	fill(r.proxy)
	r.proxy.Store = "cks-2"
	r.want(t, nil)
}

func TestHealthChecks(t *testing.T) {
	r := newRig(t)
	for _, unhealthy := range []float64{1, 0} {
		r.server.Set(func(w http.ResponseWriter, req *http.Request) {
			if body, _ := io.ReadAll(req.Body); unhealthy == 0 && bytes.Contains(body, []byte(`"kmsOperation":"KmsHealthCheck"`)) {
				fakeproxy.Manager(w, req)
			}
		})
		r.Check(t.Context(), func(yield func(*xksclient.Proxy, error) bool) { yield(&r.proxy, nil) })
		families, err := r.registry.Gather()
		if err != nil || families[0].GetName() != "kmsd_xks_proxies_unhealthy" || families[0].Metric[0].Gauge.GetValue() != unhealthy {
			t.Errorf("got %v, %v, want %v", families, err, unhealthy)
		}
	}
	if got := r.log.String(); strings.Count(got, "store=cks-1") != 1 {
		t.Errorf("the log has %q", got)
	}
}
