package endpoint_test

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/service/secretsapi/internal/rotation/endpoint"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

const password = "password-in-a-response"

// serve starts a server on a simulated network.
func serve(t *testing.T) (*fakeproxy.Proxy, endpoint.Client, endpoint.Endpoint) {
	network := memnet.New(1)
	l, err := network.Machine(1).Listen("127.0.0.1:8443")
	if err != nil {
		t.Fatal(err)
	}
	server := fakeproxy.StartOn(t, l)
	e := endpoint.Endpoint{URL: "https://127.0.0.1:8443/db", Roots: server.Route().Roots, Key: []byte("key")}
	return server, endpoint.Client{Dial: network.Machine(0).Dial}, e
}

func TestSignature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client, e := serve(t)
		client.Now = func() time.Time { return time.Unix(1700000000, 0) }
		got := make(chan string, 1)
		server.Set(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			got <- fmt.Sprintln(r.Method, r.URL, string(body), r.Header.Get("Kmsd-Timestamp"), r.Header.Get("Kmsd-Signature"))
		})
		if err := client.Call(t.Context(), e, []byte("{}")); err != nil {
			t.Fatal(err)
		}
		// printf 'kmsd-rotation-v1\n1700000000\nhttps://127.0.0.1:8443/db\n{}' | openssl dgst -sha256 -hmac key
		if got, want := <-got, "POST /db {} 1700000000 f7d2440376ac08f13d333500a2baba1c5e8424d3815add31f28ea6e9ec48696a\n"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestResponses(t *testing.T) {
	const ok, invalid = "HTTP/1.1 200 OK\r\n", "incomplete, invalid or larger"
	for _, c := range []struct {
		response, reason string
		hangs, running   bool
	}{
		{response: ok + "\r\n" + password},
		{response: "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n", hangs: true},
		{response: "HTTP/1.1 500 " + password + "\r\n\r\n" + password, reason: "status 500"},
		{response: "HTTP/1.1 307 Moved\r\nLocation: /" + password + "\r\n\r\n", reason: "status 307"},
		{response: "HTTP/1.1 202 Accepted\r\n\r\n", reason: "status 202", running: true},
		{response: password + "\r\n\r\n", reason: invalid, running: true},
		{response: ok + password + "\r\n\r\n", reason: invalid, running: true},
		{response: ok + "Content-Length: 100\r\n\r\n" + password, reason: invalid, running: true},
		{response: ok + "\r\n" + strings.Repeat("x", 64<<10), hangs: true, reason: invalid, running: true},
		{response: "", hangs: true, reason: "in time", running: true},
		{response: ok + "\r\n", hangs: true, reason: "in time", running: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			server, client, e := serve(t)
			server.Set(func(w http.ResponseWriter, _ *http.Request) {
				conn, _, _ := http.NewResponseController(w).Hijack()
				defer conn.Close()
				_, _ = io.WriteString(conn, c.response)
				if c.hangs {
					_, _ = bufio.NewReader(conn).WriteTo(io.Discard)
				}
			})
			began := time.Now()
			got, _ := errors.AsType[*endpoint.Error](client.Call(t.Context(), e, []byte("{}")))
			got = cmp.Or(got, new(endpoint.Error))
			defer time.Sleep(time.Second) // until the server sees the connection close
			if !strings.Contains(got.Reason, c.reason) || (got.Reason == "") != (c.reason == "") || got.MayBeRunning != c.running ||
				strings.Contains(got.Reason, password) || got.Cause != nil || time.Since(began) > 30*time.Second {
				t.Errorf("%.60q: got %#v after %v", c.response, got, time.Since(began))
			}
		})
	}
}

func TestWrongCertificateGetsNoEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client, e := serve(t)
		server.Set(func(http.ResponseWriter, *http.Request) { t.Error("the event was sent") })
		e.Roots = "no certificate"
		got, ok := errors.AsType[*endpoint.Error](client.Call(t.Context(), e, []byte("{}")))
		if !ok || !strings.Contains(got.Reason, "TLS") || got.MayBeRunning {
			t.Errorf("got %#v", got)
		}
	})
}
