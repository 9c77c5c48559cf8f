package console

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kmsd/kmsd/service/adminapi/signon"
	"github.com/kmsd/kmsd/wire/admin"
)

const page, script = "<!doctype html>", "export const answer = 42;"

func newTestHandler(t *testing.T, cfg Config) http.Handler {
	t.Helper()
	packed, _ := compress([]byte(script))
	if cfg.SignOn == nil {
		cfg.SignOn = func() *admin.SignOn { return nil }
	}
	h, err := newHandler(cfg, fstest.MapFS{"index.html": {Data: []byte(page)}, "assets/main-A1.js.gz": {Data: packed}})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// get sends a request with headers, which are pairs of a name and a value.
func get(h http.Handler, path string, headers ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	h.ServeHTTP(w, r)
	return w
}

func TestFilesInBothEncodings(t *testing.T) {
	t.Parallel()
	h := newTestHandler(t, Config{})
	for _, f := range []struct{ path, body, kind, cache string }{
		{"/console/", page, "text/html; charset=utf-8", "no-cache"},
		{"/console/?code=1&state=2", page, "text/html; charset=utf-8", "no-cache"},
		{"/console/assets/main-A1.js", script, "text/javascript; charset=utf-8", "public, max-age=31536000, immutable"},
	} {
		plain, packed := get(h, f.path, "Range", "bytes=0-1"), get(h, f.path, "Accept-Encoding", "br, gzip")
		unpacked, err := decompress(packed.Body.Bytes())
		if plain.Body.String() != f.body || string(unpacked) != f.body || packed.Header().Get("Content-Encoding") != "gzip" {
			t.Errorf("%s: got %q and %q, %v", f.path, plain.Body, unpacked, err)
		}
		if got := packed.Header(); got.Get("Content-Type") != f.kind || got.Get("Cache-Control") != f.cache {
			t.Errorf("%s has the headers %v", f.path, got)
		}
		etag := packed.Header().Get("Etag")
		if w := get(h, f.path, "Accept-Encoding", "gzip", "If-None-Match", etag); w.Code != http.StatusNotModified {
			t.Errorf("%s with its ETag: %d", f.path, w.Code)
		}
		if w := get(h, f.path, "If-None-Match", etag); w.Code != http.StatusOK {
			t.Errorf("%s with the ETag of the other encoding: %d", f.path, w.Code)
		}
	}
}

func TestEveryResponseHasThePolicy(t *testing.T) {
	t.Parallel()
	provider := &admin.SignOn{Issuer: "https://login.example.com/realms/a", Origins: []string{"https://tokens.example.com:8443/"}}
	h := newTestHandler(t, Config{SignOn: func() *admin.SignOn { return provider }, Regions: func() []string { return nil }})
	const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; " +
		"connect-src 'self' https://login.example.com https://tokens.example.com:8443; base-uri 'none'; form-action 'none'; " +
		"frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
	for path, status := range map[string]int{
		"/console/": 200, "/console": 302, "/console/keys": 404, "/console/assets/": 404, "/console/../go.mod": 404,
		"/console/assets/main-A1.js.gz": 404, "/console/config.json": 200,
	} {
		w := get(h, path)
		got := w.Header()
		if w.Code != status || got.Get("Content-Security-Policy") != policy || got.Get("X-Content-Type-Options") != "nosniff" ||
			got.Get("Referrer-Policy") != "no-referrer" || got.Get("Cross-Origin-Opener-Policy") != "same-origin" {
			t.Errorf("%s: got %d %v, want %d", path, w.Code, got, status)
		}
	}
}

func TestPublicConfig(t *testing.T) {
	t.Parallel()
	regions := func(names ...string) func() []string { return func() []string { return names } }
	provider := &admin.SignOn{Issuer: "https://a.example", ClientID: "c", Scopes: []string{"openid"}, Roles: []string{"r"}}
	for want, cfg := range map[string]Config{
		`{"regions":[]}`: {Regions: regions()},
		`{"regions":["eu-west-1"],"oidc":{"issuer":"https://a.example","clientId":"c","scopes":["openid"],"roles":["r"]}}`: {
			Regions: regions("eu-west-1"), SignOn: func() *admin.SignOn { return provider },
		},
	} {
		if got := get(newTestHandler(t, cfg), "/console/config.json").Body.String(); got != want+"\n" {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestConfigWarnsOfAClaimThatPeopleChoose(t *testing.T) {
	t.Parallel()
	for claim, want := range map[string]bool{"nickname": true, "groups": false} {
		if got := newProvider(&admin.SignOn{GroupsClaim: claim}).ClaimWarning; (got != "") != want {
			t.Errorf("%s: got %q", claim, got)
		}
	}
}

func TestAcceptsGzip(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]bool{
		"gzip": true, "deflate, GZIP ; q=0.5": true, "": false, "br": false, "gzip;q=0": false, "br, gzip; q=0.000": false,
	} {
		if got := acceptsGzip(http.Header{"Accept-Encoding": {value}}); got != want {
			t.Errorf("%q: got %v", value, got)
		}
	}
}

func TestOrigin(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"https://a.example/tenant/v2.0": "https://a.example", "http://localhost:8080/x": "http://localhost:8080",
		"http://a.example": "", "https://*.example": "", "https://a.example;script-src": "", "https://u@a.example": "",
		"https://a.example?x": "", "a.example": "", "data:text/html": "",
	} {
		if got, ok := signon.Origin(address); got != want || ok != (want != "") {
			t.Errorf("%s: got %q, %v", address, got, ok)
		}
	}
}

// No setting can add a source or a directive to the policy, and no header can change a file.
func FuzzHeaders(f *testing.F) {
	f.Add("https://a.example:1/x", "gzip;q=1")
	f.Fuzz(func(t *testing.T, address, encodings string) {
		if origin, _ := signon.Origin(address); strings.ContainsAny(origin, " \t\r\n;,'*") {
			t.Errorf("%q has the origin %q", address, origin)
		}
		w := get(newTestHandler(t, Config{}), pathPrefix, "Accept-Encoding", encodings)
		if plain := w.Header().Get("Content-Encoding") == ""; plain != (w.Body.String() == page) {
			t.Errorf("%q: got %v, %q", encodings, w.Header(), w.Body)
		}
	})
}
