package httpapi_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/httpapi/internal/fastpath"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// A fastPathClient has one connection to a server in fake time. The service answers a call with its
// body, or does what the body says.
type fastPathClient struct {
	*testing.T
	*httpapi.Server
	fake *fakeService
	conn net.Conn
	in   *bufio.Reader
}

func withFastPathClient(t *testing.T, secure bool, test func(c *fastPathClient), configure ...func(*httpapi.Config)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeService(t)
		f.do = func(ctx context.Context, c *service.Call) ([]byte, error) {
			switch string(c.Body) {
			case "fail":
				return nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "No."}
			case "panic":
				panic("as asked")
			case "wait":
				select {
				case <-time.After(20 * time.Second):
				case <-ctx.Done():
				}
			}
			return c.Body, nil
		}
		if secure {
			configure = append(configure, func(cfg *httpapi.Config) {
				cfg.TLS = &tls.Config{Certificates: []tls.Certificate{certificate(t)}}
			})
		}
		s, l := newServer(t, f, configure...), newPipeListener()
		served := make(chan error, 1)
		go func() { served <- s.Serve(l) }()
		pipe := l.dial()
		conn := pipe
		if secure {
			conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) // the certificate was made just above
		}
		defer func() {
			if err := errors.Join(pipe.Close(), s.Shutdown(t.Context()), <-served); err != nil {
				t.Error(err)
			}
		}()
		test(&fastPathClient{t, s, f, conn, bufio.NewReader(conn)})
	})
}

func (c *fastPathClient) encrypt(body string) string { return signedKMS(c, "kms", "Encrypt", body) }

// write sends text, and waits until the server has done what it can.
func (c *fastPathClient) write(text string) {
	go func() { _, _ = io.WriteString(c.conn, text) }() // a failed write shows as a missing response
	synctest.Wait()
}

// ask returns the response to a request, without its request ID.
func (c *fastPathClient) ask(text string) response {
	c.write(text)
	got := receive(c, c.in, true)
	delete(got.header, "x-amzn-RequestId")
	return got
}

func (c *fastPathClient) wantFastPaths(want int64) {
	c.Helper()
	if synctest.Wait(); c.FastPaths() != want {
		c.Fatalf("%d fast path connections, want %d", c.FastPaths(), want)
	}
}

func (c *fastPathClient) enterFastPath() {
	for range fastpath.Threshold {
		c.ask(c.encrypt("{}"))
	}
	c.wantFastPaths(1)
}

// wantClosed expects that the server closes the connection after the given time.
func (c *fastPathClient) wantClosed(after time.Duration) {
	c.Helper()
	began := time.Now()
	if _, err := c.in.ReadByte(); err != io.EOF || time.Since(began) != after {
		c.Errorf("got %v after %v, want EOF after %v", err, time.Since(began), after)
	}
	c.wantFastPaths(0)
}

// TestFastPathRespondsLikeNetHTTP sends the same requests before, on and after the fast path. Neither
// client nor service sees a difference.
func TestFastPathRespondsLikeNetHTTP(t *testing.T) {
	t.Parallel()
	for _, secure := range []bool{false, true} {
		withFastPathClient(t, secure, func(c *fastPathClient) {
			for _, request := range []string{
				c.encrypt("{}"), c.encrypt("fail"), c.encrypt("panic"), c.encrypt(strings.Repeat("x", 16<<10)),
				c.encrypt("{}") + "\r\n", strings.Replace(c.encrypt("{}"), "{}", "[]", 1),
			} {
				want := c.ask(request)
				c.enterFastPath()
				if diff := cmp.Diff(c.ask(request), want, cmp.AllowUnexported(response{})); diff != "" {
					c.Errorf("-fast path +net/http:\n%s", diff)
				}
				c.wantFastPaths(1)
				if got := c.ask(signedKMS(c, "kms", "ListKeys", "{}")); got.body != "{}" {
					c.Errorf("after the fast path: %+v", got)
				}
				c.wantFastPaths(0)
			}
			calls := c.fake.seen()
			for i, call := range calls {
				if call.Source != calls[0].Source || (call.Source.TLSVersion != "") != secure {
					c.Errorf("call %d came from %+v, the first from %+v", i, call.Source, calls[0].Source)
				}
			}
		})
	}
}

func TestFastPathTakesAnUnsignedToken(t *testing.T) {
	t.Parallel()
	withFastPathClient(t, false, func(c *fastPathClient) {
		c.enterFastPath()
		c.fake.temporary.Store(true)
		for _, token := range []string{"first", "second"} {
			got := c.ask(strings.Replace(c.encrypt("{}"), "\r\n", "\r\nX-Amz-Security-Token: "+token+"\r\n", 1))
			if calls := c.fake.seen(); got.body != "{}" || string(calls[len(calls)-1].SessionToken) != token {
				c.Errorf("the %s token did not reach the service: %+v", token, got)
			}
			c.wantFastPaths(1)
		}
	})
}

// TestDisableFastPath sends the same calls to a server with the fast path and to one without it.
// The second never takes the connection from net/http, and its responses are the same.
func TestDisableFastPath(t *testing.T) {
	t.Parallel()
	responses := func(secure, disable bool, wantFastPaths int64) (all []response) {
		withFastPathClient(t, secure, func(c *fastPathClient) {
			for range fastpath.Threshold {
				all = append(all, c.ask(c.encrypt("{}")))
			}
			for _, body := range []string{"{}", "fail", "panic", strings.Repeat("x", 16<<10)} {
				all = append(all, c.ask(c.encrypt(body)))
				c.wantFastPaths(wantFastPaths)
			}
		}, func(cfg *httpapi.Config) { cfg.DisableFastPath = disable })
		return all
	}
	for _, secure := range []bool{false, true} {
		enabled, disabled := responses(secure, false, 1), responses(secure, true, 0)
		if diff := cmp.Diff(enabled, disabled, cmp.AllowUnexported(response{})); diff != "" {
			t.Errorf("TLS %v: -enabled +disabled:\n%s", secure, diff)
		}
	}
}

// TestFastPathPipelining pipelines requests, so that the connection switches between net/http and the
// fast path with some of them unread. A body that looks like a request stays a body.
func TestFastPathPipelining(t *testing.T) {
	t.Parallel()
	for _, secure := range []bool{false, true} {
		withFastPathClient(t, secure, func(c *fastPathClient) {
			c.enterFastPath()
			var all, bodies []string
			for i := range 100 {
				operation, body := "Encrypt", "GET /readyz HTTP/1.1\r\nHost: kms\r\n\r\n"+strings.Repeat("x", i)
				if i%7 == 2 {
					operation = "ListKeys"
				}
				all, bodies = append(all, signedKMS(c, "kms", operation, body)), append(bodies, body)
			}
			c.write(strings.Join(all, ""))
			for i, want := range bodies {
				if got := receive(c, c.in, true); got.body != want {
					c.Fatalf("answer %d: %+v", i, got)
				}
			}
		})
	}
}

func TestCallSeesThatItsClientIsGone(t *testing.T) {
	t.Parallel()
	for _, secure := range []bool{false, true} {
		for _, isFast := range []bool{false, true} {
			withFastPathClient(t, secure, func(c *fastPathClient) {
				if isFast {
					c.enterFastPath()
				}
				isGone := make(chan bool, 1)
				c.fake.do = func(_ context.Context, call *service.Call) ([]byte, error) {
					time.Sleep(time.Second)
					isGone <- call.Client.IsGone()
					return call.Body, nil
				}
				for range 2 { // asking leaves the connection usable
					if got := c.ask(c.encrypt("{}")); got.body != "{}" || <-isGone {
						t.Errorf("TLS %t, fast path %t: a waiting client counts as gone, or got %+v", secure, isFast, got)
					}
				}
				c.write(c.encrypt("{}"))
				go func() { _ = c.conn.Close() }() // TLS waits until its alert is read
				if !<-isGone {
					t.Errorf("TLS %t, fast path %t: a client that has disconnected counts as waiting", secure, isFast)
				}
			})
		}
	}
}

func TestNoFastPathWithoutCredential(t *testing.T) {
	t.Parallel()
	withFastPathClient(t, false, func(c *fastPathClient) {
		for range 2 * fastpath.Threshold {
			c.ask(strings.Replace(c.encrypt("{}"), "{}", "[]", 1))
			c.wantFastPaths(0)
		}
	})
}

// TestFastPathCloses checks that the timeouts apply on the fast path, and that it stops with its server.
func TestFastPathCloses(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(c *fastPathClient){
		"idle": func(c *fastPathClient) { c.wantClosed(90 * time.Second) },
		"incomplete headers": func(c *fastPathClient) {
			c.write("POST / HTTP/1.1\r\n")
			c.wantClosed(5 * time.Second)
		},
		"half a body": func(c *fastPathClient) {
			began := time.Now()
			if got := c.ask(strings.TrimSuffix(c.encrypt("{}"), "}")); !strings.Contains(got.status, "503") || time.Since(began) != 10*time.Second {
				c.Errorf("got %s after %v", got.status, time.Since(began))
			}
			c.wantClosed(0)
		},
		"an unread response": func(c *fastPathClient) {
			c.write(c.encrypt("{}"))
			time.Sleep(10 * time.Second) // in fake time
			c.wantFastPaths(0)
		},
		"drain": func(c *fastPathClient) {
			c.Drain(c.Context())
			if got := c.ask(c.encrypt("{}")); got.body != "{}" || !got.closed {
				c.Errorf("got %+v", got)
			}
			c.wantClosed(0)
		},
		"quiesce": func(c *fastPathClient) {
			if err := c.Quiesce(c.Context()); err != nil {
				c.Error(err)
			}
			c.wantClosed(0)
		},
		"shutdown awaits the call": func(c *fastPathClient) {
			c.write(c.encrypt("wait"))
			answered, began := make(chan []byte), time.Now()
			go func() { all, _ := io.ReadAll(c.in); answered <- all }()
			if err := c.Shutdown(c.Context()); err != nil || time.Since(began) < 20*time.Second {
				c.Errorf("got %v after %v", err, time.Since(began))
			}
			if got := string(<-answered); !strings.HasSuffix(got, "\r\n\r\nwait") {
				c.Errorf("got %q", got)
			}
		},
		"shutdown times out": func(c *fastPathClient) {
			c.write(c.encrypt("wait"))
			ctx, cancel := context.WithTimeout(c.Context(), time.Second)
			defer cancel()
			if err := c.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
				c.Errorf("got %v", err)
			}
			c.wantFastPaths(0)
			c.wantClosed(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFastPathClient(t, false, func(c *fastPathClient) {
				c.enterFastPath()
				test(c)
			})
		})
	}
}
