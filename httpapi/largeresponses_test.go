package httpapi_test

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/service"
)

// A client that does not read its response holds the memory of one large response, and gets no other
// meanwhile. A write whose response is dropped must not be reported as not done.
func TestUnreadResponsesAreBounded(t *testing.T) {
	t.Parallel()
	const memoryLimit, size = 4 << 20, 32 << 20 // more than the buffers of a socket take
	large := bytes.Repeat([]byte(" "), size)
	f, registry := newFakeService(t), prometheus.NewRegistry()
	f.do = func(_ context.Context, c *service.Call) ([]byte, error) {
		c.ReadOnly = c.Operation != "EnableKey"
		if c.Operation == "DescribeKey" {
			return large[:100<<10], nil
		}
		return large, nil
	}
	addr := start(t, f, func(c *httpapi.Config) { c.MaxMemory, c.Registerer = memoryLimit, registry })
	held := func() float64 { return gauge(t, registry, "kmsd_http_memory_bytes") }
	stalled := dial(t, addr)
	if _, err := io.WriteString(stalled, signedKMS(t, addr, "ListKeys", `{}`)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the answer is held", func() bool { return held() > size/2 })
	for op, want := range map[string]string{"ListKeys": "503", "EnableKey": "500", "DescribeKey": "200"} {
		if got := send(t, addr, signedKMS(t, addr, op, `{}`)); !strings.HasPrefix(got.status, "HTTP/1.1 "+want) {
			t.Errorf("%s: got %s, want %s", op, got.status, want)
		}
	}
	stalled.Close()
	eventually(t, "nothing is held", func() bool { return held() == 0 })
	if got := send(t, addr, signedKMS(t, addr, "ListKeys", `{}`)); len(got.body) != size {
		t.Errorf("after the memory was released: got %s and %d bytes", got.status, len(got.body))
	}
}
