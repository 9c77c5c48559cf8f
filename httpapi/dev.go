package httpapi

import (
	"net/http"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// emulatorHealthPath is LocalStack's health check. Test suites wait for it, or skip their tests without it.
const emulatorHealthPath = "/_localstack/health"

// holdPoll is how often a call that Config.Hold delays asks again.
const holdPoll = 50 * time.Millisecond

// serveEmulatorHealth is serveReady with a list of the AWS services. Scripts search its text, so the
// space after each colon matters.
func (x *exchange) serveEmulatorHealth() {
	var services []string
	for _, s := range x.server.apis.Services() {
		if s.ID != "" {
			services = append(services, `"`+s.Name+`": "available"`)
		}
	}
	body := `{"services": {` + strings.Join(services, ", ") + "}}"
	x.writeIfReady(typePlainJSON, body)
}

// awaitRelease waits while Config.Hold delays the call. If the server stops first, it
// responds with an error that clients retry, and reports false.
func (x *exchange) awaitRelease() bool {
	hold := x.server.cfg.Hold
	if hold == nil {
		return true
	}
	for hold(x.r.UserAgent()) {
		deadline := time.Now().Add(x.server.http.WriteTimeout)         // the wait does not count
		_ = http.NewResponseController(x.w).SetWriteDeadline(deadline) // not supported by some test ResponseWriters
		if x.server.draining.Load() || !sleep.For(x.r.Context(), holdPoll) {
			x.refuse()
			return false
		}
	}
	return true
}
