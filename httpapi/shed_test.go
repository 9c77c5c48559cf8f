package httpapi_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// An illNode answers as the body of a call says.
type illNode struct{ cannotServe atomic.Bool }

func (n *illNode) configure(c *httpapi.Config) { c.CannotServe = n.cannotServe.Load }

func (n *illNode) do(ctx context.Context, c *service.Call) ([]byte, error) {
	switch string(c.Body) {
	case "refuse":
		return nil, awstypes.ErrUnavailable
	case "deny":
		return nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "No."}
	case "wait":
		select {
		case <-time.After(10 * time.Second):
		case <-ctx.Done():
			return nil, awstypes.ErrOutcomeUnknown
		}
	}
	return []byte("{}"), nil
}

func TestShedding(t *testing.T) {
	t.Parallel()
	const forever = time.Hour
	for _, tt := range []struct {
		name, body  string
		from, until time.Duration // of the outage, since the call began
		status      string
		took        time.Duration
		closed      bool
	}{
		{"a refusal outlasts the health checks", "refuse", 0, forever, "503 Service Unavailable", 2 * time.Second, true},
		{"a waiting call is refused", "wait", 2950 * time.Millisecond, forever, "500 Internal Server Error", 5 * time.Second, true},
		{"overload closes nothing", "refuse", forever, forever, "503 Service Unavailable", 0, false},
		{"a slow call on a healthy node", "wait", forever, forever, "200 OK", 10 * time.Second, false},
		{"a brief outage cancels nothing", "wait", 0, 1950 * time.Millisecond, "200 OK", 10 * time.Second, false},
		{"a brief outage closes nothing", "refuse", 0, 450 * time.Millisecond, "503 Service Unavailable", 500 * time.Millisecond, false},
		{"a denial is an answer", "deny", 0, forever, "400 Bad Request", 0, false},
		{"so is a success", "{}", 0, forever, "200 OK", 0, false},
	} {
		for _, fastPath := range []bool{false, true} {
			var n illNode
			withFastPathClient(t, false, func(c *fastPathClient) {
				c.fake.do = n.do
				if fastPath {
					c.enterFastPath()
				}
				n.cannotServe.Store(tt.from == 0)
				defer time.AfterFunc(tt.from, func() { n.cannotServe.Store(true) }).Stop()
				defer time.AfterFunc(tt.until, func() { n.cannotServe.Store(false) }).Stop()
				began := time.Now()
				got := c.ask(c.encrypt(tt.body))
				if took := time.Since(began); got.status != "HTTP/1.1 "+tt.status || took != tt.took || got.closed != tt.closed {
					t.Errorf("%s (fast path %v): got %s after %v, closed %v", tt.name, fastPath, got.status, took, got.closed)
				}
			}, n.configure)
		}
	}
}

func startIll(t *testing.T, configure ...func(*httpapi.Config)) (*illNode, *pipeListener) {
	n, f := new(illNode), newFakeService(t)
	f.do = n.do
	return n, startInMemory(t, f, append(configure, n.configure)...)
}

// Once the balancer has had time to notice, a refusal is only paced. Another outage gets that time again.
func TestLaterRefusalsAreQuicker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, l := startIll(t)
		n.cannotServe.Store(true)
		for _, step := range []struct{ pause, want time.Duration }{{0, 2 * time.Second}, {time.Second, time.Second}, {time.Minute, 2 * time.Second}} {
			time.Sleep(step.pause)
			began := time.Now()
			got := l.send(t, signedKMS(t, "kms", "Encrypt", "refuse"))
			if took := time.Since(began); took != step.want || !got.closed {
				t.Errorf("after a pause of %v: refused after %v, closed %v; want %v", step.pause, took, got.closed, step.want)
			}
		}
	})
}

func TestBriefOutagesDoNotAddUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, l := startIll(t)
		for _, at := range []time.Duration{time.Second, 4 * time.Second} {
			time.AfterFunc(at, func() { n.cannotServe.Store(true) })
			time.AfterFunc(at+250*time.Millisecond, func() { n.cannotServe.Store(false) })
		}
		if got := l.send(t, signedKMS(t, "kms", "Encrypt", "wait")); got.status != "HTTP/1.1 200 OK" {
			t.Errorf("got %s", got.status)
		}
	})
}

func TestSheddingClosesIdleConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, l := startIll(t)
		pooled, probe := l.connect(t), l.connect(t)
		if _, err := io.WriteString(pooled, signedKMS(t, "kms", "Encrypt", "{}")); err != nil {
			t.Fatal(err)
		}
		receive(t, bufio.NewReader(pooled), true)
		ask(t, probe)
		time.Sleep(2 * time.Second)

		l.send(t, signedKMS(t, "kms", "Encrypt", "refuse"))
		if !isOpen(pooled) {
			t.Error("overload closed an idle connection")
		}
		n.cannotServe.Store(true)
		l.send(t, signedKMS(t, "kms", "Encrypt", "refuse"))
		if isOpen(pooled) || !isOpen(probe) {
			t.Errorf("the client's connection is open: %v, the health check's: %v", isOpen(pooled), isOpen(probe))
		}
	})
}

func isOpen(c net.Conn) bool {
	_ = c.SetReadDeadline(time.Now().Add(time.Millisecond)) // it fails if the connection is closed
	_, err := c.Read(make([]byte, 1))
	timeout, ok := err.(net.Error)
	return ok && timeout.Timeout()
}

func TestSheddingEndsAnHTTP2Connection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cert := certificate(t)
		n, l := startIll(t, func(c *httpapi.Config) { c.TLS = &tls.Config{Certificates: []tls.Certificate{cert}} })
		client := http2Client(t, l)
		for _, cannotServe := range []bool{false, true} {
			n.cannotServe.Store(cannotServe)
			statusOf(t, client, signedRequest(t, "kms", "POST", "https://kms/", kmsHeader("Encrypt"), "refuse", now))
			synctest.Wait()
			var reused bool
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused }})
			retry := signedRequest(t, "kms", "POST", "https://kms/", kmsHeader("Encrypt"), "{}", now)
			if status := statusOf(t, client, retry.WithContext(ctx)); status != http.StatusOK || reused == cannotServe {
				t.Errorf("cannot serve: %v; the retry got %d, on the same connection: %v", cannotServe, status, reused)
			}
		}
	})
}
