package httpapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/httpapi"
)

// TestTraced checks that Config.Trace is called for the calls that have a trace context, and for no
// others.
func TestTraced(t *testing.T) {
	t.Parallel()
	f := newFakeService(t)
	traced := make(chan *httpapi.Traced, 3)
	addr := start(t, f, func(c *httpapi.Config) { c.Trace = func(call *httpapi.Traced) { traced <- call } })
	request := signedKMS(t, addr, "Encrypt", `{}`)
	send(t, addr, request)
	answer := send(t, addr, strings.Replace(request, "\r\n", "\r\nTraceparent: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01\r\n", 1))
	got := <-traced
	if got.Service != "kms" || got.Operation != "Encrypt" || got.Code != "OK" || got.RequestID != answer.header["x-amzn-RequestId"] || len(traced) > 0 {
		t.Errorf("got %+v for %+v, and %d more", got, answer, len(traced))
	}
}
