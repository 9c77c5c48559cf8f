package httpapi_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/httpapi"
)

// forwardedFor adds the header to a request, as an HTTP proxy does.
func forwardedFor(request, value string) string {
	return strings.Replace(request, "\r\n", "\r\nX-Forwarded-For: "+value+"\r\n", 1)
}

// TestMismatches checks that the log names the address, and the setting where there is one,
// when the other side uses a different protocol than the port. The clients see no more than a
// failed handshake.
func TestMismatches(t *testing.T) {
	t.Parallel()
	cert := certificate(t)
	call := signedKMS(t, "kms", "Encrypt", "{}")
	const setting, foreignText = "api.proxy-protocol", "swordfish"
	hidden := []string{"address=10.0.0.9", setting, "X-Forwarded-For"}
	for _, c := range []struct {
		name, trusted string
		plain         bool     // the port speaks no TLS
		sent          string   // before the client's TLS, if any
		tls           bool     // whether the client speaks TLS
		want          []string // of the one warning; none if empty
	}{
		{"a header from elsewhere", "192.0.2.0/24", false, client4, true, []string{"10.0.0.9", setting, "add it"}},
		{"a header while none is named", "", false, client4, true, []string{"10.0.0.9", setting, "add it"}},
		{"a header of version 1 from elsewhere", "", false, "PROXY TCP4 203.0.113.7 10.0.0.1 4711 9400\r\n", true, []string{"10.0.0.9", setting, "add it"}},
		{"a header from elsewhere, plain", "", true, client4, false, []string{"10.0.0.9", setting, "add it"}},
		{"no client", "10.0.0.0/24", false, "PROXY TCP4 0.0.0.0 10.0.0.1 4711 9400\r\n", true, []string{"10.0.0.9", setting, "send the client address"}},
		{"a malformed header", "10.0.0.0/24", false, "PROXY TCP4 203.0.113.7 10.0.0.1 65536 9400\r\n", true, []string{"10.0.0.9", setting, "port"}},
		{"a malformed header of version 2", "10.0.0.0/24", false, client4[:12] + "\xff" + client4[13:], true, []string{"10.0.0.9", setting, "is refused"}},
		{"half a header", "10.0.0.0/24", false, client4[:20], false, []string{"10.0.0.9", setting, "is refused"}},
		{"a health check that sends nothing", "10.0.0.0/24", false, "", false, nil},
		{"a call behind UNKNOWN", "10.0.0.0/24", false, textUnknown, true, []string{"10.0.0.9", setting, "without a PROXY header"}},
		{"X-Forwarded-For", "", true, forwardedFor(call, "203.0.113.7, 10.0.0.8"), false, hidden},
		{"X-Forwarded-For with a port", "", true, forwardedFor(call, "[2001:db8::7]:4711"), false, hidden},
		{"X-Forwarded-For with more text", "", true, forwardedFor(call, "203.0.113.7,"+foreignText), false, hidden},
		{"X-Forwarded-For without an address", "", true, forwardedFor(call, foreignText), false, nil},
		{"X-Forwarded-For of the proxy's host", "", true, forwardedFor(call, "10.0.0.9"), false, nil},
		{"X-Forwarded-For behind a header", "10.0.0.0/24", true, textClient4 + forwardedFor(call, "192.0.2.1"), false, nil},
		{"X-Forwarded-For with a wrong signature", "", true, forwardedFor(strings.Replace(call, "{}", "[]", 1), "203.0.113.7"), false, nil},
		{"all well with version 1", "10.0.0.0/24", false, textClient4, true, nil},
		{"no header", "10.0.0.0/24", false, "", true, []string{"10.0.0.9", setting, "without a PROXY header"}},
		{"plain HTTP", "", false, call, false, []string{"10.0.0.9", "https"}},
		{"plain HTTP behind a header", "10.0.0.0/24", false, client4 + call, false, []string{"203.0.113.7", "https"}},
		{"all well", "10.0.0.0/24", false, client4, true, nil},
		{"all well without a load balancer", "", false, "", true, nil},
		{"a health check without a header", "10.0.0.0/24", true, "GET /readyz HTTP/1.1\r\nHost: kms\r\n\r\n", false, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer // written under the handler's lock; read after Shutdown
				s := newServer(t, newFakeService(t), func(cfg *httpapi.Config) {
					cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
					if c.trusted != "" {
						cfg.ProxyCIDRs = prefixes(t, c.trusted)
					}
					if !c.plain {
						cfg.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
					}
				})
				l := newPipeListener()
				served := make(chan error, 1)
				go func() { served <- s.Serve(l) }()
				exchange := func() {
					conn, _ := l.dialAddressed()
					defer conn.Close()
					sent := make(chan struct{})
					go func() {
						defer close(sent)
						_, _ = io.WriteString(conn, c.sent) // may be refused before the write finishes
					}()
					if c.tls {
						<-sent
						secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
						if secure.Handshake() == nil {
							_, _ = io.WriteString(secure, call)
							_, _ = bufio.NewReader(secure).ReadString('\n')
						}
						return
					}
					_, _ = bufio.NewReader(conn).ReadString('\n')
				}
				for range 3 {
					exchange()
				}
				time.Sleep(time.Minute) // in fake time
				exchange()
				if err := s.Shutdown(t.Context()); err != nil {
					t.Error(err)
				}
				if err := <-served; err != nil {
					t.Error(err)
				}
				synctest.Wait()
				got := strings.Split(strings.TrimSuffix(log.String(), "\n"), "\n")
				if proxy, _ := s.HidingProxy(time.Hour); (proxy == "10.0.0.9") != slices.Equal(c.want, hidden) {
					t.Errorf("the proxy that hides clients is %q", proxy)
				}
				time.Sleep(time.Hour + time.Second)
				if proxy, ok := s.HidingProxy(time.Hour); ok {
					t.Errorf("%s is still reported an hour later", proxy)
				}
				if strings.Contains(log.String(), foreignText) {
					t.Errorf("logged the client's text: %q", got)
				}
				if len(c.want) == 0 {
					if log.Len() > 0 {
						t.Errorf("logged %q", got)
					}
					return
				}
				if len(got) != 2 { // one for three connections, and one a minute later
					t.Errorf("logged %d lines: %q", len(got), got)
				}
				for _, part := range c.want {
					if !strings.Contains(got[0], part) {
						t.Errorf("%q lacks %q", got[0], part)
					}
				}
			})
		})
	}
}
