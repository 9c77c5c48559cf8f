package httpapi_test

import (
	"bufio"
	"context"
	"flag"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"go.uber.org/goleak"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/test/kit/testsign"
	"github.com/kmsd/kmsd/wire/apis"
)

// TestMain raises the default number of parallel tests. Many of them only wait for net/http, which
// lingers for up to a second when it closes a connection.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "16"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

// hangTimeout ends a test that hangs. No test may come close to it, even on a slow machine.
const hangTimeout = 2 * time.Minute

// now is the time at which the example requests were signed. The servers under test use it as their
// clock.
var now = time.Date(2023, 5, 1, 12, 0, 0, 0, time.UTC)

type logWriter struct{ t testing.TB }

func (w logWriter) Write(b []byte) (int, error) {
	w.t.Log(strings.TrimSpace(string(b)))
	return len(b), nil
}

func testLogger(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(logWriter{t}, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// newServer returns a server for f at the time now. Configure changes its Config.
func newServer(t testing.TB, f *fakeService, configure ...func(*httpapi.Config)) *httpapi.Server {
	t.Helper()
	s, err := httpapi.New(testConfig(t, f, configure))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// newServerFor is like newServer, for the services of a catalog.
func newServerFor(t testing.TB, served *apis.Catalog, f *fakeService, configure ...func(*httpapi.Config)) *httpapi.Server {
	t.Helper()
	s, err := httpapi.NewServing(served, testConfig(t, f, configure))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func testConfig(t testing.TB, f *fakeService, configure []func(*httpapi.Config)) httpapi.Config {
	cfg := httpapi.Config{Backend: f, Verifier: sigv4.NewVerifier(16), Logger: testLogger(t), Now: func() time.Time { return now }}
	for _, c := range configure {
		c(&cfg)
	}
	return cfg
}

// start serves f on a loopback port until the test ends and returns the address.
func start(t testing.TB, f *fakeService, configure ...func(*httpapi.Config)) string {
	t.Helper()
	return listen(t, newServer(t, f, configure...))
}

// listen is like start, for an existing server.
func listen(t testing.TB, s *httpapi.Server) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serveUntilCleanup(t, s, l)
	return l.Addr().String()
}

// startInMemory is like start, for a test in fake time. The server's timeouts then cannot expire
// while the test is computing.
func startInMemory(t testing.TB, f *fakeService, configure ...func(*httpapi.Config)) *pipeListener {
	t.Helper()
	l := newPipeListener()
	serveUntilCleanup(t, newServer(t, f, configure...), l)
	return l
}

// connect returns a new connection that is closed when the test ends.
func (l *pipeListener) connect(t testing.TB) net.Conn {
	c := l.dial()
	t.Cleanup(func() { c.Close() })
	return c
}

// send writes raw to a new connection and reads one response.
func (l *pipeListener) send(t testing.TB, raw string) response {
	t.Helper()
	c := l.connect(t)
	go func() { _, _ = io.WriteString(c, raw) }() // the server may refuse before the write finishes
	return receive(t, bufio.NewReader(c), true)
}

func serveUntilCleanup(t testing.TB, s *httpapi.Server, l net.Listener) {
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), hangTimeout)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("Shutdown: %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
}

// dial connects to addr, with a deadline that ends a test that hangs.
func dial(t testing.TB, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(hangTimeout)); err != nil {
		t.Fatal(err)
	}
	return c
}

// response is a response as it appeared on the wire.
type response struct {
	status string            // "HTTP/1.1 200 OK"
	header map[string]string // by the name as written
	body   string
	closed bool // the server closed the connection after it
}

// send writes raw to a new connection and reads one response.
func send(t testing.TB, addr, raw string) response {
	t.Helper()
	c := dial(t, addr)
	if _, err := io.WriteString(c, raw); err != nil {
		t.Logf("sending: %v", err) // the server may have refused before the write finished
	}
	return receive(t, bufio.NewReader(c), !strings.HasPrefix(raw, "HEAD "))
}

// receive reads one response without using net/http.
func receive(t testing.TB, r *bufio.Reader, hasBody bool) response {
	t.Helper()
	out := response{header: map[string]string{}}
	line := func() string {
		s, err := r.ReadString('\n')
		if err != nil {
			t.Fatalf("reading an answer: %v (so far %+v)", err, out)
		}
		return strings.TrimSuffix(s, "\r\n")
	}
	out.status = line()
	for {
		l := line()
		if l == "" {
			break
		}
		name, value, _ := strings.Cut(l, ": ")
		if _, twice := out.header[name]; twice {
			t.Errorf("header %s is repeated", name)
		}
		out.header[name] = value
	}
	if out.header["Connection"] == "close" {
		rest, err := io.ReadAll(r)
		out.closed = err == nil
		out.body = string(rest)
		return out
	}
	if n := out.header["Content-Length"]; hasBody && n != "" {
		size := 0
		for _, d := range n {
			size = size*10 + int(d-'0')
		}
		b := make([]byte, size)
		if _, err := io.ReadFull(r, b); err != nil {
			t.Fatal(err)
		}
		out.body = string(b)
	}
	return out
}

// signedRequest returns a request signed for service in us-east-1 at the time at.
func signedRequest(t testing.TB, service, method, url string, header map[string]string, body string, at time.Time) *http.Request {
	t.Helper()
	return signedFor(t, service, "us-east-1", method, url, header, body, at)
}

// signedFor is signedRequest for any Region.
func signedFor(t testing.TB, service, region, method, url string, header map[string]string, body string, at time.Time) *http.Request {
	t.Helper()
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for k, v := range header {
		r.Header.Set(k, v)
		if k == "Host" {
			r.Host = v
		}
	}
	r.Header.Del("Host")
	creds := aws.Credentials{AccessKeyID: accessKey, SecretAccessKey: secretKey}
	if err := testsign.Sign(r, body, creds, service, region, at); err != nil {
		t.Fatal(err)
	}
	return r
}

// raw renders a request as bytes.
func raw(t testing.TB, r *http.Request) string {
	t.Helper()
	var b strings.Builder
	if err := r.Write(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// signedKMS is a signed call of a KMS operation, as bytes for addr.
func signedKMS(t testing.TB, addr, operation, body string) string {
	t.Helper()
	return raw(t, signedRequest(t, "kms", http.MethodPost, "http://"+addr+"/", kmsHeader(operation), body, now))
}

func kmsHeader(operation string) map[string]string {
	return map[string]string{"X-Amz-Target": "TrentService." + operation, "Content-Type": "application/x-amz-json-1.1"}
}
