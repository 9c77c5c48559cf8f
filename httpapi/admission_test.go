package httpapi_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/service"
)

// endless returns a call whose body never ends, with the first size bytes of that body.
func endless(size int) string {
	return strings.Replace(head, "Encrypt", "Decrypt", 1) + "Transfer-Encoding: chunked\r\n\r\n" + fmt.Sprintf("%x\r\n", size+1) + strings.Repeat("a", size)
}

// gauge returns the value of a metric without labels.
func gauge(t testing.TB, g prometheus.Gatherer, name string) float64 {
	t.Helper()
	families, err := g.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			m := f.GetMetric()[0]
			return m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

// wantNoMemoryHeld checks, once the server is idle, that requests hold no memory.
func wantNoMemoryHeld(t testing.TB, g prometheus.Gatherer) {
	t.Helper()
	synctest.Wait()
	if held := gauge(t, g, "kmsd_http_memory_bytes"); held != 0 {
		t.Errorf("%v bytes are still held", held)
	}
}

// http2Client returns a transport that has one open HTTP/2 connection to l.
func http2Client(t testing.TB, l *pipeListener) *http.Transport {
	tr := &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, // the test made the certificate
		DialContext: func(context.Context, string, string) (net.Conn, error) { return l.connect(t), nil },
	}
	statusOf(t, tr, signedRequest(t, "kms", "POST", "https://kms/", kmsHeader("Encrypt"), "{}", now))
	return tr
}

// statusOf sends r and returns the status of the response.
func statusOf(t testing.TB, tr *http.Transport, r *http.Request) int {
	got, err := tr.RoundTrip(r)
	if err != nil {
		t.Error(err)
		return 0
	}
	defer got.Body.Close()
	return got.StatusCode
}

// heap returns the bytes that this process holds.
func heap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

// TestMemoryLimitOfBodies sends endless bodies over many connections from one address, far beyond the
// memory limit. It measures the heap, and makes calls over new connections while the limit is
// reached. It does not run in parallel, because of the measurement.
func TestMemoryLimitOfBodies(t *testing.T) {
	synctest.Test(t, testMemoryLimitOfBodies)
}

func testMemoryLimitOfBodies(t *testing.T) {
	const (
		memoryLimit = 16 << 20
		connections = 200
		sent        = 512 << 10 // of each body: 100 MiB together
	)
	registry := prometheus.NewRegistry()
	f := newFakeService(t)
	l := startInMemory(t, f, func(c *httpapi.Config) { c.MaxMemory, c.MaxShare, c.Registerer = memoryLimit, 50, registry })
	body := []byte(endless(sent))
	before := heap()
	refused := 0
	answers := make(chan string, connections)
	for range connections {
		c := l.connect(t)
		go func() { _, _ = c.Write(body) }() // the server may refuse before the write finishes
		go func() {
			status, _ := bufio.NewReader(c).ReadString('\n')
			answers <- strings.TrimSpace(status)
		}()
	}
	for refused < connections-memoryLimit/2/sent { // no more than these fit into the share
		if got := <-answers; got != "HTTP/1.1 503 Service Unavailable" {
			t.Fatalf("got %q", got)
		}
		refused++
	}
	synctest.Wait()
	if held := gauge(t, registry, "kmsd_http_memory_bytes"); held > memoryLimit/2 || held == 0 {
		t.Errorf("%v bytes are held beyond the allowances, the address may have %d", held, memoryLimit/2)
	}
	if held := heap() - before; held > memoryLimit/2+connections*64<<10 {
		t.Errorf("the process holds %d bytes more, want at most %d", held, memoryLimit/2+connections*64<<10)
	}
	for range 20 {
		if got := l.send(t, "GET /readyz HTTP/1.1\r\nHost: kms\r\n\r\n"); got.status != "HTTP/1.1 200 OK" {
			t.Fatalf("/readyz: got %s", got.status)
		}
		if got := l.send(t, signedKMS(t, "kms", "Encrypt", `{"KeyId":"`+strings.Repeat("k", 8<<10)+`"}`)); got.status != "HTTP/1.1 200 OK" {
			t.Fatalf("a signed call: got %s %s", got.status, got.body)
		}
	}
}

// TestMemoryLimitOfStreams fills one HTTP/2 connection with requests that never end. An ordinary
// call and /readyz must still succeed on another connection.
func TestMemoryLimitOfStreams(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testMemoryLimitOfStreams)
}

func testMemoryLimitOfStreams(t *testing.T) {
	const memoryLimit = 1 << 20
	registry := prometheus.NewRegistry()
	cert := certificate(t)
	l := startInMemory(t, newFakeService(t), func(c *httpapi.Config) {
		c.MaxMemory, c.Registerer = memoryLimit, registry
		c.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	})
	const streams = 90
	greedy := http2Client(t, l)
	answers := make(chan int, streams)
	ends := make([]*io.PipeWriter, streams)
	for i := range ends {
		var body *io.PipeReader
		body, ends[i] = io.Pipe()
		r, err := http.NewRequest("POST", "https://kms/", body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Amz-Target", "TrentService.Encrypt")
		go func() { answers <- statusOf(t, greedy, r) }()
		synctest.Wait() // if many refusals overlap, the server resets streams instead
	}
	// A request costs 24 KiB, plus 4 KiB for its body: two fit into the allowance, and another 18
	// into half a MiB.
	for range streams - 21 {
		if got := <-answers; got != http.StatusServiceUnavailable {
			t.Errorf("got %d, want 503", got)
		}
	}
	synctest.Wait()
	if held := gauge(t, registry, "kmsd_http_memory_bytes"); held > memoryLimit/2 || held < memoryLimit/4 {
		t.Errorf("%v bytes are held beyond the allowance, the address may have %d", held, memoryLimit/2)
	}
	other := http2Client(t, l)
	for range 3 {
		if got := statusOf(t, other, signedRequest(t, "kms", "POST", "https://kms/", kmsHeader("Encrypt"), "{}", now)); got != http.StatusOK {
			t.Errorf("a signed call: got %d", got)
		}
		ready, err := http.NewRequest("GET", "https://kms/readyz", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := statusOf(t, other, ready); got != http.StatusOK {
			t.Errorf("/readyz: got %d", got)
		}
	}
	for _, w := range ends {
		w.Close()
	}
	for range 21 {
		<-answers // a connection with a stream in flight stays open
	}
	wantNoMemoryHeld(t, registry)
}

// TestMemoryLimitOfHeaders sends headers of many short fields that never end: they take
// twenty times the memory of their bytes.
func TestMemoryLimitOfHeaders(t *testing.T) {
	synctest.Test(t, testMemoryLimitOfHeaders)
}

func testMemoryLimitOfHeaders(t *testing.T) {
	const (
		memoryLimit = 4 << 20
		connections = 100
	)
	registry := prometheus.NewRegistry()
	l := startInMemory(t, newFakeService(t), func(c *httpapi.Config) { c.MaxMemory, c.Registerer = memoryLimit, registry })
	var fields strings.Builder
	for i := 0; fields.Len() < 15<<10; i++ {
		fmt.Fprintf(&fields, "%x:\r\n", i)
	}
	request := head + fields.String()
	before := heap()
	ended := make(chan error, connections)
	for range connections {
		c := l.connect(t)
		go func() {
			_, err := io.WriteString(c, request)
			if err == nil {
				_, err = c.Read(make([]byte, 1))
			}
			ended <- err
		}()
	}
	for range connections - memoryLimit/((15-6)<<10*20) {
		if err := <-ended; err == nil {
			t.Error("headers that do not end were answered")
		}
	}
	if held := heap() - before; held > memoryLimit+connections*200<<10 {
		t.Errorf("the process holds %d bytes more, want at most %d", held, memoryLimit+connections*200<<10)
	}
	if got := l.send(t, signedKMS(t, "kms", "Encrypt", "{}")); got.status != "HTTP/1.1 200 OK" {
		t.Errorf("a signed call: got %s %s", got.status, got.body)
	}
	if got := l.send(t, head+fields.String()[:4<<10]+"\r\n"); got.status != "HTTP/1.1 431 Request Header Fields Too Large" {
		t.Errorf("hundreds of fields: got %s", got.status)
	}
}

// TestLongestIdleIsEvicted fills all slots with idle connections. The next client gets the slot of
// the one that has been idle longest.
func TestLongestIdleIsEvicted(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	addr := start(t, newFakeService(t), func(c *httpapi.Config) { c.MaxConnections, c.Registerer = 3, registry })
	var conns []net.Conn
	for range 3 {
		conns = append(conns, dial(t, addr))
		if got := ask(t, conns[len(conns)-1]); got.body != "ok" {
			t.Fatalf("got %s %s", got.status, got.body)
		}
	}
	ask(t, conns[0]) // so that the second one is idle longest
	for _, leaves := range []int{1, 2, 0} {
		c := dial(t, addr)
		if got := ask(t, c); got.body != "ok" || got.closed {
			t.Fatalf("a client that needs a slot: got %s %s", got.status, got.body)
		}
		if n, err := conns[leaves].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Fatalf("connection %d: read %d bytes, %v; want EOF", leaves, n, err)
		}
	}
	if got := gauge(t, registry, "kmsd_http_connections"); got != 3 {
		t.Errorf("%v connections are open, want 3", got)
	}
	if got := gauge(t, registry, "kmsd_http_connections_ended_total"); got != 3 {
		t.Errorf("%v connections were evicted, want 3", got)
	}
}

// TestBusyConnectionsAreNotEvicted checks that a connection is not closed while its call is running,
// and that the next client is served once a call has finished.
func TestBusyConnectionsAreNotEvicted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testBusyConnectionsAreNotEvicted)
}

func testBusyConnectionsAreNotEvicted(t *testing.T) {
	f := newFakeService(t)
	entered, release := make(chan struct{}), make(chan struct{})
	f.do = func(context.Context, *service.Call) ([]byte, error) {
		entered <- struct{}{}
		<-release
		return []byte("{}"), nil
	}
	l := startInMemory(t, f, func(c *httpapi.Config) { c.MaxConnections = 2 })
	var busy []net.Conn
	for range 2 {
		busy = append(busy, l.connect(t))
		if _, err := io.WriteString(busy[len(busy)-1], handSigned(t, "Content-Length: 2", "{}", "{}")); err != nil {
			t.Fatal(err)
		}
		<-entered
	}
	next := l.connect(t)
	go func() { _, _ = io.WriteString(next, "GET /livez HTTP/1.1\r\nHost: kms\r\n\r\n") }() // blocks until it has a slot
	synctest.Wait()
	close(release)
	for _, c := range busy {
		if got := receive(t, bufio.NewReader(c), true); got.status != "HTTP/1.1 200 OK" || got.body != "{}" {
			t.Errorf("got %s %s", got.status, got.body)
		}
	}
	if got := receive(t, bufio.NewReader(next), true); got.body != "ok" {
		t.Errorf("got %s %s", got.status, got.body)
	}
}

// TestMetricsListener fills a metrics listener with idle connections: the next scraper
// gets in.
func TestMetricsListener(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := httpapi.NewMetricsServer(prometheus.NewRegistry(), testLogger(t))
	served := make(chan error, 1)
	go func() { served <- s.Serve(httpapi.ListenMetrics(l)) }()
	for range 100 {
		dial(t, l.Addr().String())
	}
	scraper := &http.Transport{}
	defer scraper.CloseIdleConnections()
	r, err := http.NewRequest("GET", "http://"+l.Addr().String()+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := scraper.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	if got.StatusCode != http.StatusOK {
		t.Errorf("got %s", got.Status)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		t.Error(err)
	}
}

// BenchmarkCallUnderLoad makes an ordinary call over a new connection while other connections send
// endless bodies: a typical number, ten times as many, and as many as there are slots. It reports
// the memory used for them.
func BenchmarkCallUnderLoad(b *testing.B) {
	const slots = 1000
	for _, part := range []struct {
		name   string
		others int
	}{{"usual", 20}, {"ten_times", 200}, {"limit", slots}} {
		b.Run(part.name, func(b *testing.B) {
			f := newFakeService(b)
			addr := start(b, f, func(c *httpapi.Config) {
				c.MaxConnections, c.MaxMemory, c.Logger = slots, 16<<20, slog.New(slog.DiscardHandler)
			})
			body := endless(100 << 10)
			before := heap()
			sent := make(chan struct{}, part.others)
			for range part.others {
				c := dial(b, addr)
				if err := c.SetDeadline(time.Time{}); err != nil {
					b.Fatal(err)
				}
				go func() {
					_, _ = io.WriteString(c, body) // the server may refuse before the write finishes
					sent <- struct{}{}
				}()
			}
			for range part.others {
				<-sent
			}
			held := heap() - before
			call := signedKMS(b, addr, "Encrypt", "{}")
			for b.Loop() {
				c, err := net.Dial("tcp", addr)
				if err != nil {
					b.Fatal(err)
				}
				_, err = io.WriteString(c, call)
				got := receive(b, bufio.NewReader(c), true)
				if err = errors.Join(err, c.Close()); err != nil || got.status != "HTTP/1.1 200 OK" {
					b.Fatal(got.status, err)
				}
			}
			b.ReportMetric(float64(held), "held-B")
		})
	}
}
