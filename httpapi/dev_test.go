package httpapi_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/httpapi"
)

func TestHeldCallOutlastsTheTimeouts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		release := time.Now().Add(90 * time.Second)
		_, l := startIll(t, func(c *httpapi.Config) {
			c.Hold = func(string) bool { return time.Now().Before(release) }
		})
		got := l.send(t, signedKMS(t, "kms", "Encrypt", "wait"))
		if got.status != "HTTP/1.1 200 OK" || time.Now().Before(release) {
			t.Errorf("got %s, %v after the release", got.status, time.Since(release))
		}
	})
}
