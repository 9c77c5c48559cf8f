package httpapi

import (
	"context"
	"net/http"
	"time"
)

const readyPath = "/readyz"

// readyTimeout bounds the readiness check. Load balancers poll about once a second.
const readyTimeout = time.Second

var typeText = []string{"text/plain; charset=utf-8"}

// serveLive returns 200 as long as the process can respond at all.
func (x *exchange) serveLive() { x.write(http.StatusOK, typeText, []byte("ok")) }

// serveReady returns 200 if this node can serve requests, and otherwise 503 with the reason.
// With the parameter "stale", stale reads suffice.
func (x *exchange) serveReady() { x.writeIfReady(typeText, "ok") }

func (x *exchange) writeIfReady(contentType []string, body string) {
	if x.server.draining.Load() { // the files in deploy/haproxy look for this text
		x.write(http.StatusServiceUnavailable, typeText, []byte("shutting down"))
		return
	}
	if x.server.cfg.Backend.ServesStale() && x.r.URL.Query().Has("stale") {
		x.write(http.StatusOK, typeText, []byte("stale"))
		return
	}
	x.server.shedder.check(x.start) // the balancer's delay counts from its first failed check
	ctx, cancel := context.WithTimeout(x.r.Context(), readyTimeout)
	defer cancel()
	if err := x.server.cfg.Backend.Ready(ctx); err != nil {
		x.write(http.StatusServiceUnavailable, typeText, []byte(err.Error()))
		return
	}
	x.write(http.StatusOK, contentType, []byte(body))
}
