package httpapi_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/httpapi"
)

// Callers may share an HTTP/2 connection. A body that is aborted or too large fails only its own
// call, and the connection stays open for the others.
func TestBrokenBodyKeepsTheConnectionOpen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testBrokenBodyKeepsTheConnectionOpen)
}

func testBrokenBodyKeepsTheConnectionOpen(t *testing.T) {
	cert := certificate(t)
	registry := prometheus.NewRegistry()
	l := startInMemory(t, newFakeService(t), func(c *httpapi.Config) {
		c.TLS, c.Registerer = &tls.Config{Certificates: []tls.Certificate{cert}}, registry
	})
	shared := http2Client(t, l)
	connections := 1 // http2Client has made the first
	send := func(r *http.Request) (int, error) {
		r = r.WithContext(httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) {
			if !c.Reused {
				connections++
			}
		}}))
		got, err := shared.RoundTrip(r)
		if err != nil {
			return 0, err
		}
		return got.StatusCode, got.Body.Close()
	}
	call := func() {
		t.Helper()
		status, err := send(signedRequest(t, "kms", "POST", "https://kms/", kmsHeader("Encrypt"), "{}", now))
		if status != http.StatusOK || err != nil {
			t.Errorf("a good call: %d, %v", status, err)
		}
	}
	request := func(body io.Reader) *http.Request {
		r, err := http.NewRequest("POST", "https://kms/", body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Amz-Target", "TrentService.Encrypt")
		return r
	}
	call()

	body, end := io.Pipe()
	go func() {
		_, _ = io.WriteString(end, "{")
		end.CloseWithError(errors.New("aborted by the caller"))
	}()
	if status, err := send(request(body)); err == nil {
		t.Errorf("an aborted body: %d", status)
	}
	synctest.Wait()
	if !answered(t, registry, "ServiceUnavailableException") {
		t.Error("the server has not responded to the aborted body")
	}
	call()

	bodiless := request(strings.NewReader("{}"))
	bodiless.Body = io.NopCloser(strings.NewReader("")) // Go's client does this when it retries a request whose body it has closed
	if status, err := send(bodiless); status != http.StatusServiceUnavailable || err != nil {
		t.Errorf("a body that is shorter than announced: %d, %v; want one that clients retry", status, err)
	}
	call()

	if status, err := send(request(strings.NewReader(strings.Repeat(" ", 2<<20)))); err == nil && status != http.StatusRequestEntityTooLarge {
		t.Errorf("a body that is too large: %d", status)
	}
	call()
	if connections != 1 {
		t.Errorf("%d connections were made, want one", connections)
	}
}

// An HTTP/2 body that stalls gets the same time and the same response as in TestSlowClients.
func TestStalledStream(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cert := certificate(t)
		l := startInMemory(t, newFakeService(t), func(c *httpapi.Config) {
			c.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
		})
		shared := http2Client(t, l)
		stalled := signedRequest(t, "kms", "POST", "https://kms/", kmsHeader("Encrypt"), "{}", now)
		body, end := io.Pipe()
		defer end.Close()
		stalled.Body = body
		go func() { _, _ = io.WriteString(end, "{") }()
		began := time.Now()
		if got := statusOf(t, shared, stalled); got != http.StatusServiceUnavailable || time.Since(began) != 10*time.Second {
			t.Errorf("got %d after %v, want 503 after 10 s", got, time.Since(began))
		}
		if got := statusOf(t, shared, signedRequest(t, "kms", "POST", "https://kms/", kmsHeader("Encrypt"), "{}", now)); got != http.StatusOK {
			t.Errorf("the next call: got %d", got)
		}
	})
}

// answered reports whether a request was answered with an error code.
func answered(t *testing.T, registry *prometheus.Registry, code string) bool {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if f.GetName() == "kmsd_http_requests_total" && l.GetValue() == code {
					return true
				}
			}
		}
	}
	return false
}
