package server

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/kmsd/kmsd/httpapi"
)

// A tracer exports spans of calls to a collector. It never blocks: while the collector accepts
// nothing, the oldest 2,048 spans are queued and later ones are dropped.
type tracer struct {
	provider *sdktrace.TracerProvider
	spans    trace.Tracer
}

// newTracer returns a tracer, without connecting to the collector yet.
func newTracer(endpoint, node string, log *slog.Logger) (*tracer, error) {
	exporter, err := otlptracehttp.New(context.Background(), otlptracehttp.WithEndpointURL(endpoint))
	if err != nil {
		return nil, fmt.Errorf("preparing traces: %w", err)
	}
	var lastError atomic.Pointer[string]
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		text := err.Error()
		if last := lastError.Swap(&text); last == nil || *last != text {
			log.Warn("exporting traces to the collector failed", "err", err)
		}
	}))
	provider := sdktrace.NewTracerProvider(
		sdktrace.WithBatcher(exporter),
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.NeverSample())), // the client decides
		sdktrace.WithResource(resource.NewSchemaless(attribute.String("service.name", "kmsd"), attribute.String("service.instance.id", node))),
	)
	return &tracer{provider, provider.Tracer("github.com/kmsd/kmsd")}, nil
}

// record adds a span for the call to its client's trace. Only the trace context is taken from the
// request's contents.
func (t *tracer) record(c *httpapi.Traced) {
	parent := propagation.TraceContext{}.Extract(context.Background(), propagation.HeaderCarrier(c.Header))
	if !trace.SpanContextFromContext(parent).IsSampled() {
		return
	}
	service := strings.ToUpper(c.Service)
	attributes := trace.WithAttributes(
		attribute.String("rpc.system", "aws-api"),
		attribute.String("rpc.service", service),
		attribute.String("rpc.method", c.Operation),
		attribute.String("aws.request_id", c.RequestID),
	)
	_, span := t.spans.Start(parent, service+"/"+c.Operation, trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(c.Began), attributes)
	if c.Code != "OK" {
		span.SetAttributes(attribute.String("error.type", c.Code))
		span.SetStatus(codes.Error, c.Code)
	}
	span.End()
}

// traceFlushTimeout is the timeout for flushing spans at shutdown.
const traceFlushTimeout = 2 * time.Second

// stop flushes the queued spans. It does nothing on a nil tracer.
func (t *tracer) stop(ctx context.Context) {
	if t == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, traceFlushTimeout)
	defer cancel()
	_ = t.provider.Shutdown(ctx) // errors go to the error handler
}
