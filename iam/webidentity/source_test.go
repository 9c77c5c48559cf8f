package webidentity_test

import (
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/hex"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
)

// The addresses are only checked: nothing is sent to them.
func TestJudge(t *testing.T) {
	t.Parallel()
	allowed := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("fd00:1::/32")}
	members := []netip.Addr{netip.MustParseAddr("140.82.112.9"), netip.MustParseAddr("10.1.0.7")}
	for address, want := range map[string]bool{
		"140.82.112.3": true, "2606:50c0:8000::153": true, "::ffff:140.82.112.3": true,
		"10.1.2.3": true, "::ffff:10.1.2.3": true, "fd00:1::5": true, "10.1.0.7": true,
		"140.82.112.9": false, "::ffff:140.82.112.9": false,
		"127.0.0.1": false, "::1": false, "::ffff:127.0.0.1": false, "::127.0.0.1": false, "0.0.0.0": false, "::": false,
		"10.2.0.1": false, "172.16.0.1": false, "172.31.255.255": false, "192.168.1.1": false, "100.64.0.1": false, "fd00:2::1": false, "fc00::1": false,
		"169.254.169.254": false, "fe80::1": false, "fe80::1%eth0": false, "fd00:ec2::254": false, "100.100.100.200": false, "168.63.129.16": false, "192.0.0.192": false,
		"::ffff:0:10.0.0.1": false, "::ffff:0:140.82.112.3": false, "::1:0:0:1": false, "64:ff9b:1::1": false, "100::1": false, "5f00::1": false, "fec0::1": false,
		"64:ff9b::a00:1": false, "2002:a00:1::1": false, "224.0.0.1": false, "ff02::1": false, "255.255.255.255": false, "240.0.0.1": false,
	} {
		if err := webidentity.CheckAddress(netip.MustParseAddr(address), allowed, members); (err == nil) != want {
			t.Errorf("%s: got %v, want allowed: %v", address, err, want)
		}
	}
	err := webidentity.CheckAddress(netip.MustParseAddr("10.2.0.1"), allowed, members)
	if err == nil || !strings.Contains(err.Error(), "10.2.0.1") || !strings.Contains(err.Error(), "--oidc-networks") {
		t.Errorf("the refusal %q does not say how to allow it", err)
	}
}

// ask asks a new source for the keys of an issuer.
func ask(t *testing.T, cfg webidentity.SourceConfig, issuer, thumbprints string) (answer struct{ Pinned bool }, err error) {
	t.Helper()
	cfg.Logger, cfg.Now = slog.New(slog.DiscardHandler), func() time.Time { return began }
	cfg.Timeout = cmp.Or(cfg.Timeout, fakeissuer.Timeout)
	question, err := json.Marshal(map[string]string{"account": "111122223333", "url": issuer, "thumbprints": thumbprints})
	if err != nil {
		t.Fatal(err)
	}
	text, err := webidentity.NewSource(cfg).Answer(t.Context(), question)
	if err == nil {
		err = json.Unmarshal(text, &answer)
	}
	return answer, err
}

const (
	away       = "IDPCommunicationError: The identity provider could not be reached. Try again later."
	thumbprint = "InvalidIdentityToken: OpenIDConnect provider's HTTPS certificate doesn't match configured thumbprint"
)

// Keys are fetched only from the address that the account configured.
func TestFetch(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	i := c.issuer
	text := func(s string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(s)) }
	}
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	var led atomic.Int32
	there := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { led.Add(1) }))
	t.Cleanup(there.Close)
	for _, tt := range []struct {
		name   string
		answer http.HandlerFunc
		want   string
	}{
		{"as it should be", nil, ""},
		{"a redirection", http.RedirectHandler(there.URL, http.StatusFound).ServeHTTP, noKey},
		{"another issuer", text(`{"issuer":"https://issuer.example","jwks_uri":"` + i.URL + `/keys"}`), noKey},
		{"keys by plain HTTP", text(`{"issuer":"` + i.URL + `","jwks_uri":"http://` + i.Name + `/keys"}`), noKey},
		{"keys in a file", text(`{"issuer":"` + i.URL + `","jwks_uri":"file:///etc/passwd"}`), noKey},
		{"no keys", text(`{"issuer":"` + i.URL + `"}`), noKey},
		{"no JSON", text(`<html>`), noKey},
		{"not there", status(http.StatusNotFound), noKey},
		{"overloaded", status(http.StatusTooManyRequests), away},
		{"broken", status(http.StatusInternalServerError), away},
		{"too long", text(`{"issuer":"` + i.URL + `","jwks_uri":"` + i.URL + `/keys"}` + strings.Repeat(" ", 64<<10)), noKey},
	} {
		i.Answer(tt.answer)
		_, err := ask(t, webidentity.SourceConfig{Networks: loopback}, i.URL, i.Thumbprint)
		wantError(t, tt.name, err, tt.want)
	}
	if led.Load() != 0 {
		t.Error("a redirection was followed")
	}
}

// A fetch from a provider that never responds times out.
func TestProviderHangs(t *testing.T) {
	t.Parallel()
	hanging := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(hanging.Close)
	sum := sha1.Sum(hanging.Certificate().Raw)
	_, err := ask(t, webidentity.SourceConfig{Networks: loopback, Timeout: 200 * time.Millisecond}, hanging.URL, hex.EncodeToString(sum[:]))
	wantError(t, "a provider that hangs", err, away)
}

const notAllowed = noKey + ". The provider's address is not allowed: the operator of kmsd can allow its network with --oidc-networks"

func TestWhomToFetchFrom(t *testing.T) {
	t.Parallel()
	i := newCluster(t).issuer
	plain := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(plain.Close)
	closed := httptest.NewTLSServer(http.NotFoundHandler())
	closed.Close()
	for _, tt := range []struct {
		name, issuer, thumbprints string
		networks                  []netip.Prefix
		want                      string
	}{
		{"allowed", i.URL, i.Thumbprint, loopback, ""},
		{"a thumbprint of several, in capitals", i.URL, strings.Repeat("0", 40) + " " + strings.ToUpper(i.Thumbprint), loopback, ""},
		{"no thumbprint", i.URL, "", loopback, thumbprint},
		{"another one", i.URL, strings.Repeat("0", 40), loopback, thumbprint},
		{"an address that is not allowed", i.URL, i.Thumbprint, nil, notAllowed},
		{"another name than the certificate's", strings.Replace(i.URL, "127.0.0.1", "localhost", 1), i.Thumbprint, append(loopback, netip.MustParsePrefix("::1/128")), thumbprint},
		{"nobody there", closed.URL, i.Thumbprint, loopback, away},
	} {
		answer, err := ask(t, webidentity.SourceConfig{Networks: tt.networks}, tt.issuer, tt.thumbprints)
		wantError(t, tt.name, err, tt.want)
		if answer.Pinned != (tt.want == "") {
			t.Errorf("%s: the server's certificate was pinned: %v", tt.name, answer.Pinned)
		}
	}
}

// The proxy that the settings name connects to the provider, wherever that is.
func TestProxy(t *testing.T) {
	t.Parallel()
	var asked []string
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.Method+" "+r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	u, err := url.Parse(proxy.URL)
	if err != nil {
		t.Fatal(err)
	}
	_, err = ask(t, webidentity.SourceConfig{Proxy: u}, "https://idp.invalid/path", "")
	if err == nil || len(asked) != 1 || asked[0] != "CONNECT idp.invalid:443" {
		t.Errorf("got %v; the proxy was asked for %q", err, asked)
	}
}

// Members are asked for once a fetch, and none of them may be a provider.
func TestProviderIsMember(t *testing.T) {
	t.Parallel()
	i := newCluster(t).issuer
	asked := 0
	members := func(context.Context) []netip.Addr { asked++; return []netip.Addr{netip.MustParseAddr("127.0.0.1")} }
	_, err := ask(t, webidentity.SourceConfig{Members: members}, i.URL, i.Thumbprint)
	wantError(t, "a member", err, notAllowed)
	if asked != 1 {
		t.Errorf("the members were looked up %d times", asked)
	}
}
