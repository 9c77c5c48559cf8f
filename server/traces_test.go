package server

import (
	"encoding/hex"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	spans "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/server/config"
)

// TestTraces exports calls to a collector. Calls whose client does not sample its trace are not
// exported, and nothing is taken from a request except its trace context (W3C: "Trace Context").
func TestTraces(t *testing.T) {
	t.Parallel()
	heard := make(chan *spans.Span, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var told collector.ExportTraceServiceRequest
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = proto.Unmarshal(body, &told)
		}
		if err != nil || r.URL.Path != "/v1/traces" {
			t.Errorf("%s: %v", r.URL.Path, err)
		}
		for _, r := range told.ResourceSpans {
			for _, s := range r.ScopeSpans {
				for _, span := range s.Spans {
					heard <- span
				}
			}
		}
	}))
	defer server.Close()
	endpoint, err := (&config.Traces{Endpoint: server.URL}).URL()
	if err != nil {
		t.Fatal(err)
	}
	tracer, err := newTracer(endpoint, "n1", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	const id, parent = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	began := time.UnixMilli(1_798_000_000_000)
	for _, header := range []string{"00-" + id + "-" + parent + "-01", "00-" + id + "-" + parent + "-00", "nonsense"} {
		tracer.record(&httpapi.Traced{
			Header:    http.Header{"Traceparent": {header}, "Authorization": {"a secret"}},
			RequestID: "r-1", Service: "kms", Operation: "Decrypt", Code: "AccessDeniedException", Began: began,
		})
	}
	tracer.stop(t.Context())
	close(heard)
	got := <-heard
	if got == nil || hex.EncodeToString(got.TraceId) != id || hex.EncodeToString(got.ParentSpanId) != parent || got.Name != "KMS/Decrypt" ||
		got.Status.Code != spans.Status_STATUS_CODE_ERROR || got.StartTimeUnixNano != uint64(began.UnixNano()) {
		t.Fatalf("got %v", got)
	}
	want := map[string]string{"rpc.system": "aws-api", "rpc.service": "KMS", "rpc.method": "Decrypt", "aws.request_id": "r-1", "error.type": "AccessDeniedException"}
	for _, a := range got.Attributes {
		if want[a.Key] != a.Value.GetStringValue() {
			t.Errorf("%s is %q, want %q", a.Key, a.Value.GetStringValue(), want[a.Key])
		}
		delete(want, a.Key)
	}
	if more := <-heard; len(want) > 0 || more != nil {
		t.Errorf("%v are missing; another span: %v", want, more)
	}
}
