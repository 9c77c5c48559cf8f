package clients_test

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"testing"
)

// attempts is more than SDKs make by default: a busy machine makes a node refuse calls
// for some seconds.
const attempts = "AWS_MAX_ATTEMPTS=10"

var faults = regexp.MustCompile(`(?m)^kmsd_http_requests_total\{code="(?:ServiceUnavailableException|KMSInternalException)",.*\} ([0-9.e+]+)$`)

// wasOverloaded reports whether a node was ever too busy to respond, in which case calls may have
// been retried.
func (c *cluster) wasOverloaded(t *testing.T) bool {
	t.Helper()
	for _, url := range c.metrics {
		res, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(res.Body)
		_ = res.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range faults.FindAllSubmatch(text, -1) {
			if n, err := strconv.ParseFloat(string(m[1]), 64); err == nil && n > 0 {
				return true
			}
		}
	}
	return false
}
