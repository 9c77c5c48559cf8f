package webidentity_test

import (
	"crypto"
	"crypto/elliptic"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
)

func probe(t *testing.T, issuer string, thumbprints []string, ca string) webidentity.Report {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	v := webidentity.NewVerifier(webidentity.Config{Ask: fakeissuer.NewKeySource(logger, time.Now).Answer, Logger: logger, Now: time.Now})
	report, err := v.Probe(t.Context(), issuer, thumbprints, ca)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// serveUnder starts a provider with a new certificate of a CA, and returns its URL.
func serveUnder(t *testing.T, ca *apitls.Authority, sendsChain bool) string {
	pair, err := ca.Issue(apitls.Hosts{IPs: []netip.Addr{netip.MustParseAddr("127.0.0.1")}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	sent := pair.Certificate[:1]
	if sendsChain {
		sent = append(sent, ca.Certificate())
	}
	keys := fakeissuer.JWKS(map[string]crypto.PublicKey{"one": fakeissuer.NewECKey(t, elliptic.P256()).Public()})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			w.Write(keys)
			return
		}
		fmt.Fprintf(w, `{"issuer":"https://%s","jwks_uri":"https://%[1]s/keys","token_endpoint":"https://%[1]s/token","scopes_supported":["groups"]}`, r.Host)
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: sent, PrivateKey: pair.PrivateKey}}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

func TestProbeSaysWhetherItsThumbprintSurvivesARenewal(t *testing.T) {
	t.Parallel()
	ca, err := apitls.NewAuthority("00000000-0000-4000-8000-000000000000", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, sendsChain := range []bool{true, false} {
		url := serveUnder(t, ca, sendsChain)
		got := probe(t, url, nil, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificate()})))
		if len(got.Thumbprints) != 1 || got.PinnedUntil.IsZero() != sendsChain || got.TokenEndpoint != url+"/token" || len(got.Scopes) != 1 {
			t.Errorf("with a chain: %t; got %+v", sendsChain, got)
		}
		if problem := probe(t, url, got.Thumbprints, "").Problem; problem != "" {
			t.Error(problem)
		}
		if renewed := probe(t, serveUnder(t, ca, sendsChain), got.Thumbprints, ""); (renewed.Problem == "") != sendsChain {
			t.Errorf("with a chain: %t; after a renewal: %+v", sendsChain, renewed)
		}
	}
}

func TestProbeNamesTheProblem(t *testing.T) {
	t.Parallel()
	issuer := fakeissuer.New(t)
	want := func(url, ca, text string) {
		t.Helper()
		if got := probe(t, url, []string{issuer.Thumbprint}, ca).Problem; !strings.Contains(got, text) {
			t.Errorf("got %q, want %q", got, text)
		}
	}
	want("http://"+issuer.Name, "", "https://")
	want(issuer.URL, "text", "PEM")
	issuer.Publish(nil)
	want(issuer.URL, "", "key")
	issuer.Answer(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	want(issuer.URL, "", "oidc.proxy")
}
