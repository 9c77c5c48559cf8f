package commandtest

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// An appCutter is a proxy that ends a command at one of its writes, as if the process were killed.
type appCutter struct {
	*appSite
	mu     sync.Mutex
	steps  int // each write has two: the request and the response
	cancel func()
}

// proxyThrough starts a proxy for the node, and returns its URL.
func (s *appSite) proxyThrough(handle func(action string, node http.Handler, w http.ResponseWriter, r *http.Request)) string {
	transport, l := s.transport(), s.listen()
	transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	node := &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "https", s.testNode.api
	}}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		text := string(body)
		r.Body = io.NopCloser(strings.NewReader(text))
		text += strings.Replace(r.Header.Get("X-Amz-Target"), "TrentService.", "Action=", 1)
		_, action, _ := strings.Cut(text, "Action=")
		action, _, _ = strings.Cut(action, "&")
		handle(action, node, w, r)
	})}
	go server.Serve(l)
	s.t.Cleanup(func() { server.Close() })
	return "http://" + l.Addr().String()
}

func isWriteAction(action string) bool {
	return action != "" && !strings.HasPrefix(action, "Describe") && !strings.HasPrefix(action, "Get") && !strings.HasPrefix(action, "List")
}

func newAppCutter(s *appSite) *appCutter {
	c := &appCutter{appSite: s}
	s.env["AWS_ENDPOINT_URL"] = s.proxyThrough(func(action string, node http.Handler, w http.ResponseWriter, r *http.Request) {
		steps, cancel := 2, func() {}
		if isWriteAction(action) {
			steps, cancel = c.take()
		}
		if steps >= 2 {
			node.ServeHTTP(w, r)
			return
		}
		if steps == 1 {
			node.ServeHTTP(httptest.NewRecorder(), r)
		}
		cancel()
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	return c
}

func (c *appCutter) take() (steps int, cancel func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cancel == nil {
		return 2, nil
	}
	c.steps -= 2
	return c.steps + 2, c.cancel
}

func (c *appCutter) arm(steps int, cancel func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.steps, c.cancel = steps, cancel
}

func (c *appCutter) cut(steps int, line string) result { return c.cutCommand(steps, "app "+line) }

func (c *appCutter) cutCommand(steps int, line string) result {
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	c.arm(steps, cancel)
	defer c.arm(0, nil)
	var out, err testtext.Buffer
	code := run(ctx, strings.Fields(line), c.process(&out, &err))
	return result{code, string(out.Bytes()), string(err.Bytes())}
}

// repeat runs a command again, and returns the run whose key works.
func (c *appCutter) repeat(first result, line string) result {
	c.t.Helper()
	if !c.works(first) {
		return c.app(0, line)
	}
	c.app(1, line, "kmsd app rotate")
	return first
}

// wantKeys checks that the user has exactly the printed keys, and that they work.
func (c *appCutter) wantKeys(step int, printed ...result) {
	c.t.Helper()
	var out struct {
		IDs []string `xml:"AccessKeyMetadata>member>AccessKeyId"`
	}
	c.do("iam:ListAccessKeys", appInput{"UserName": "shop"}, &out)
	for _, r := range printed {
		if !c.works(r) || len(out.IDs) != len(printed) {
			c.t.Fatalf("step %d: the user has %v after %+v", step, out.IDs, printed)
		}
	}
}

func TestAppCommandsCanBeRepeated(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		c := newAppCutter(s)
		const create, update = "create shop --key shop", "update shop --parameter-path /a"
		for step, done := 0, false; !done; step++ {
			first := c.cut(step, create) // it has the most writes
			if done = first.code == 0; done && step < 16 {
				t.Fatalf("step %d interrupted nothing", step)
			}
			old := c.repeat(first, create)
			c.wantKeys(step, old)
			next := c.cut(step, "rotate shop")
			if !c.works(next) {
				c.run("app", "rotate", "shop", "--finish", "--yes") // must keep the old key
			}
			next = c.repeat(next, "rotate shop")
			c.wantKeys(step, old, next)
			for _, line := range []string{"rotate shop --finish --yes", update, "create ci --parameter-path /a --subject a --issuer https://a.invalid"} {
				if c.cut(step, line).code != 0 {
					c.app(0, line)
				}
			}
			c.wantKeys(step, next)
			for _, name := range []string{"shop", "ci"} {
				c.cut(step, "delete --yes "+name)
				c.run("app", "delete", "--yes", name)
			}
			c.do("iam:DeleteOpenIDConnectProvider", appInput{"OpenIDConnectProviderArn": "arn:aws:iam::" + s.account + ":oidc-provider/a.invalid"}, nil)
			c.wantNoIdentities()
		}
	})
}

func TestAppDeletesAKeyThatItCannotPrint(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		reader, closed := io.Pipe()
		reader.Close()
		if run(t.Context(), strings.Fields("app create shop --key shop"), s.process(closed, io.Discard)) == 0 {
			t.Error("the command succeeded")
		}
		if shown := s.app(0, "show shop"); strings.Contains(shown.out, "AKIA") {
			t.Error(shown.out)
		}
	})
}
