package httpapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// storePath is the path of the key store that the fake service knows.
const storePath = "/" + account + "/archive/kms/xks/v1"

func newStoreService(t testing.TB) *fakeService {
	f := newFakeService(t)
	f.store = "archive"
	for _, op := range []string{"GetHealthStatus", "GetKeyMetadata", "Encrypt", "Decrypt"} {
		f.known["kms-xks-proxy."+op] = true
	}
	return f
}

// callStore sends a request as AWS KMS signs it.
func callStore(t testing.TB, h http.Handler, path, body string, change func(*http.Request)) *httptest.ResponseRecorder {
	t.Helper()
	r := signedFor(t, "kms-xks-proxy", "eu-west-1", http.MethodPost, "https://xks.example.com"+path, map[string]string{"Content-Type": "application/json"}, body, now)
	r.RemoteAddr = "192.0.2.7:1234"
	if change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// wantError checks that an error has the XKS specification's format.
func wantError(t testing.TB, w *httptest.ResponseRecorder, status int, name string) {
	t.Helper()
	var body struct{ ErrorName, ErrorMessage string }
	if err := json.Unmarshal(w.Body.Bytes(), &body); err != nil || w.Code != status || body.ErrorName != name || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("got %d %v %s, %v; want %d %s", w.Code, w.Header(), w.Body, err, status, name)
	}
	if len(body.ErrorMessage) >= 512 || strings.ContainsFunc(body.ErrorMessage, func(r rune) bool { return r < 0x20 || r > 0x7e }) {
		t.Errorf("AWS KMS does not take the message %q", body.ErrorMessage)
	}
}

func TestStoreCalls(t *testing.T) {
	t.Parallel()
	f := newStoreService(t)
	f.do = func(ctx context.Context, _ *service.Call) ([]byte, error) {
		if until, ok := ctx.Deadline(); !ok || time.Until(until) > 200*time.Millisecond {
			t.Error("the call's timeout is longer than AWS KMS's")
		}
		return []byte(`{"a":1}`), nil
	}
	h := newServer(t, f).Handler()
	for path, want := range map[string][2]string{
		"/health": {"GetHealthStatus", ""}, "/keys/mrk-1/metadata": {"GetKeyMetadata", "mrk-1"}, "/keys/a.b_c-1/encrypt": {"Encrypt", "a.b_c-1"}, "/keys/1/decrypt": {"Decrypt", "1"},
	} {
		w := callStore(t, h, storePath+path, `{"b":2}`, nil)
		if w.Code != http.StatusOK || w.Body.String() != `{"a":1}` || w.Header().Get("Content-Type") != "application/json" {
			t.Errorf("%s: got %d %s", path, w.Code, w.Body)
		}
		calls := f.seen()
		c := calls[len(calls)-1]
		if got := [2]string{c.Operation, c.ExternalKey}; got != want || c.Service != "kms-xks-proxy" || c.Region != "eu-west-1" || string(c.Body) != `{"b":2}` || c.Source.IP != "192.0.2.7" {
			t.Errorf("%s: got %+v", path, c)
		}
	}
}

// The paths are those of the specification, and of the key store whose credential signs.
func TestStorePaths(t *testing.T) {
	t.Parallel()
	f := newStoreService(t)
	h := newServer(t, f).Handler()
	for _, path := range []string{
		storePath + "/", storePath + "/keys", storePath + "/keys/1", storePath + "/keys/1/sign", storePath + "/keys/1/encrypt/", storePath + "/health/x", storePath + "/health?x=1",
		strings.Replace(storePath, "archive", "other", 1) + "/health", strings.Replace(storePath, account, "444455556666", 1) + "/health",
	} {
		wantError(t, callStore(t, h, path, `{}`, nil), http.StatusNotFound, "InvalidUriPathException")
	}
	for _, path := range []string{"/health", "/keys/1/metadata", "/keys/1/encrypt", "/keys/1/decrypt"} {
		r := httptest.NewRequest(http.MethodGet, storePath+path, nil)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != http.StatusMethodNotAllowed || w.Header().Get("Allow") != http.MethodPost {
			t.Errorf("GET %s: got %d", path, w.Code)
		}
	}
	if calls := f.seen(); len(calls) != 0 {
		t.Errorf("calls reached the service: %v", calls)
	}
}

// A request that was modified after signing, or signed too long ago, is unauthenticated.
func TestStoreSignatures(t *testing.T) {
	t.Parallel()
	f := newStoreService(t)
	h := newServer(t, f).Handler()
	for what, change := range map[string]func(*http.Request){
		"another body": func(r *http.Request) { r.Body = http.NoBody },
		"another path": func(r *http.Request) { r.URL.Path = storePath + "/keys/2/encrypt" },
		"another host": func(r *http.Request) { r.Host = "other.example.com" },
		"no signature": func(r *http.Request) { r.Header.Del("Authorization") },
		"a wrong signature": func(r *http.Request) {
			r.Header.Set("Authorization", r.Header.Get("Authorization")[:165]+strings.Repeat("0", 64))
		},
		"an unknown key": func(r *http.Request) {
			r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), accessKey, "AKIAIOSFODNN7EXAMPLF", 1))
		},
	} {
		w := callStore(t, h, storePath+"/keys/1/encrypt", `{}`, change)
		if w.Code != http.StatusUnauthorized {
			t.Log(what)
		}
		wantError(t, w, http.StatusUnauthorized, "AuthenticationFailedException")
	}
	for _, at := range []time.Time{now.Add(-301 * time.Second), now.Add(301 * time.Second)} {
		r := signedFor(t, "kms-xks-proxy", "eu-west-1", http.MethodPost, "https://xks.example.com"+storePath+"/health", nil, `{}`, at)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		wantError(t, w, http.StatusUnauthorized, "AuthenticationFailedException")
	}
	r := signedFor(t, "kms", "eu-west-1", http.MethodPost, "https://xks.example.com"+storePath+"/health", nil, `{}`, now)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	wantError(t, w, http.StatusUnauthorized, "AuthenticationFailedException")
	if calls := f.seen(); len(calls) != 0 {
		t.Errorf("calls reached the service: %v", calls)
	}
}

// The names and codes are those of the specification's table.
func TestStoreErrors(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		err    error
		status int
		name   string
	}{
		{&awstypes.Error{Code: awstypes.CodeValidation, Message: "ä" + strings.Repeat("x", 600)}, 400, "ValidationException"}, {&awstypes.Error{Code: awstypes.CodeSerialization}, 400, "ValidationException"},
		{&awstypes.Error{Code: awstypes.CodeDisabled}, 400, "InvalidStateException"}, {&awstypes.Error{Code: awstypes.CodeInvalidState}, 400, "InvalidStateException"},
		{&awstypes.Error{Code: awstypes.CodeInvalidCiphertext}, 400, "InvalidCiphertextException"}, {&awstypes.Error{Code: awstypes.CodeInvalidKeyUsage}, 400, "InvalidKeyUsageException"},
		{&awstypes.Error{Code: awstypes.CodeUnrecognizedClient}, 401, "AuthenticationFailedException"}, {&awstypes.Error{Code: awstypes.CodeAccessDenied}, 403, "AccessDeniedException"},
		{&awstypes.Error{Code: awstypes.CodeNotFound}, 404, "KeyNotFoundException"}, {&awstypes.Error{Code: awstypes.CodeThrottling}, 429, "ThrottlingException"},
		{&awstypes.Error{Code: awstypes.CodeUnsupportedOperation}, 501, "UnsupportedOperationException"}, {awstypes.ErrUnavailable, 503, "DependencyTimeoutException"},
		{errors.New("a disk is broken"), 500, "InternalException"},
	} {
		f := newStoreService(t)
		f.do = func(context.Context, *service.Call) ([]byte, error) { return nil, tt.err }
		wantError(t, callStore(t, newServer(t, f).Handler(), storePath+"/keys/1/encrypt", `{}`, nil), tt.status, tt.name)
	}
	f := newStoreService(t)
	f.openErr = awstypes.ErrUnavailable
	h := newServer(t, f).Handler()
	wantError(t, callStore(t, h, storePath+"/health", `{}`, nil), 503, "DependencyTimeoutException")
	wantError(t, callStore(t, h, storePath+"/health", `{"a":"`+strings.Repeat("x", 64<<10)+`"}`, nil), 501, "UnsupportedOperationException")
}

// A call that cannot be answered in time is refused before AWS KMS times out.
func TestStoreTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testStoreTimeout)
}

func testStoreTimeout(t *testing.T) {
	f := newStoreService(t)
	f.do = func(ctx context.Context, _ *service.Call) ([]byte, error) {
		<-ctx.Done()
		return nil, awstypes.ErrUnavailable
	}
	wantError(t, callStore(t, newServer(t, f).Handler(), storePath+"/keys/1/decrypt", `{}`, nil), 503, "DependencyTimeoutException")
}

// The XKS listener serves none of the other APIs.
func TestStoreListener(t *testing.T) {
	t.Parallel()
	f := newStoreService(t)
	s := newServer(t, f, func(c *httpapi.Config) { c.Admin = nil })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.ServeStores(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), hangTimeout)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	addr := l.Addr().String()
	if got := send(t, addr, "GET /readyz HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"); got.status != "HTTP/1.1 200 OK" {
		t.Errorf("got %+v", got)
	}
	ask := func(path string) string {
		r := signedFor(t, "kms-xks-proxy", "eu-west-1", http.MethodPost, "http://"+addr+path, nil, `{}`, now)
		r.Close = true
		return send(t, addr, raw(t, r)).status
	}
	if got := ask(storePath + "/health"); got != "HTTP/1.1 200 OK" {
		t.Errorf("got %s", got)
	}
	if got := send(t, addr, signedKMS(t, addr, "ListKeys", `{}`)); got.status != "HTTP/1.1 404 Not Found" || !strings.Contains(got.body, "InvalidUriPathException") {
		t.Errorf("the AWS API is there, too: %+v", got)
	}
	if got := ask("/v1/status"); got != "HTTP/1.1 404 Not Found" {
		t.Errorf("the operators' API is there, too: %s", got)
	}
}
