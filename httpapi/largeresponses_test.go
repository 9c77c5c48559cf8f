package httpapi_test

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/service"
)

// A client that does not read its response holds the memory of one large response, and gets no other
// meanwhile. A write whose response is dropped must not be reported as not done.
func TestUnreadResponsesAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testUnreadResponsesAreBounded)
}

func testUnreadResponsesAreBounded(t *testing.T) {
	const memoryLimit, size = 4 << 20, 5 << 20
	large := bytes.Repeat([]byte(" "), size)
	f, registry := newFakeService(t), prometheus.NewRegistry()
	f.do = func(_ context.Context, c *service.Call) ([]byte, error) {
		c.ReadOnly = c.Operation != "EnableKey"
		if c.Operation == "DescribeKey" {
			return large[:100<<10], nil
		}
		return large, nil
	}
	l := startInMemory(t, f, func(c *httpapi.Config) { c.MaxMemory, c.Registerer = memoryLimit, registry })
	stalled := l.connect(t)
	if _, err := io.WriteString(stalled, signedKMS(t, "kms", "ListKeys", `{}`)); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	if held := gauge(t, registry, "kmsd_http_memory_bytes"); held < size/2 {
		t.Fatalf("the unread response holds only %v bytes", held)
	}
	for op, want := range map[string]string{"ListKeys": "503", "EnableKey": "500", "DescribeKey": "200"} {
		if got := l.send(t, signedKMS(t, "kms", op, `{}`)); !strings.HasPrefix(got.status, "HTTP/1.1 "+want) {
			t.Errorf("%s: got %s, want %s", op, got.status, want)
		}
	}
	stalled.Close()
	wantNoMemoryHeld(t, registry)
	if got := l.send(t, signedKMS(t, "kms", "ListKeys", `{}`)); len(got.body) != size {
		t.Errorf("after the memory was released: got %s and %d bytes", got.status, len(got.body))
	}
}
