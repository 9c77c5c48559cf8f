package httpapi_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/service"
)

func TestLateWriteDoesNotLookLikeCorruption(t *testing.T) {
	t.Parallel()
	cert := certificate(t)
	synctest.Test(t, func(t *testing.T) {
		f := newFakeService(t)
		f.do = func(context.Context, *service.Call) ([]byte, error) {
			time.Sleep(2 * time.Minute) // as in a process that was frozen
			return []byte("{}"), nil
		}
		l := startInMemory(t, f, func(cfg *httpapi.Config) { cfg.TLS = &tls.Config{Certificates: []tls.Certificate{cert}} })
		c := tls.Client(l.connect(t), &tls.Config{InsecureSkipVerify: true})
		if _, err := io.WriteString(c, signedKMS(t, "kms", "Encrypt", "{}")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want EOF", err)
		}
	})
}
