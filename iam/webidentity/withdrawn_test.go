package webidentity_test

import (
	"context"
	"crypto"
	"crypto/elliptic"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
)

// publishText makes the provider answer with this text as its key set.
func (c *cluster) publishText(set string) {
	c.issuer.Answer(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			fmt.Fprint(w, set)
			return
		}
		fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, c.issuer.URL, c.issuer.URL+"/keys")
	})
}

func (c *cluster) wantOnAll(t *testing.T, what, token, want string) {
	t.Helper()
	for node := range c.nodes {
		_, err := c.check(t, node, token)
		wantError(t, fmt.Sprintf("%s, node %d", what, node), err, want)
	}
}

// A key set replaces the keys even if it has no usable one. A response that is not a key set counts
// as an outage.
func TestKeySetsWithoutKeys(t *testing.T) {
	t.Parallel()
	for set, want := range map[string]string{
		`{"keys":[]}`: noKey, `{"keys":null}`: noKey, `{"keys":[{"kty":"oct","k":"AAAA"}]}`: noKey,
		`{"keys":[{"kty":"RSA","use":"enc"}]}`: noKey,
		`{"error":"try again"}`:                "", `{"keys":"none"}`: "", `<html>`: "",
	} {
		c := newCluster(t)
		path := writeKeys(t, map[string]crypto.PublicKey{"one": c.issuer.Key.Public()})
		c.nodes[1] = webidentity.NewVerifier(webidentity.Config{
			Files: map[string]string{c.issuer.URL: path}, Logger: slog.New(slog.DiscardHandler), Now: c.now,
		})
		token := c.issuer.Sign(t, c.claims(nil))
		c.wantOnAll(t, "before "+set, token, "")
		c.publishText(set)
		if err := os.WriteFile(path, []byte(set), 0o600); err != nil {
			t.Fatal(err)
		}
		c.pass(5 * time.Minute)
		c.wantOnAll(t, set, token, want)
		c.issuer.Answer(http.NotFound)
		c.pass(5 * time.Minute)
		c.wantOnAll(t, "an outage after "+set, token, want)
	}
}

// What the leader has fetched for one node reaches the others, however long the provider lets keys be cached.
func TestWithdrawalReachesEveryNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.issuer.Cache(map[string]string{"Cache-Control": "max-age=86400"})
	token := c.issuer.Sign(t, c.claims(nil))
	for range 3 {
		c.wantOnAll(t, "at first", token, "")
		c.pass(5 * time.Minute)
	}
	if n := c.issuer.Requests(); n != 1 {
		t.Errorf("the provider was asked %d times for keys that are fresh", n)
	}
	c.issuer.Publish(nil)
	_, err := c.check(t, 0, fakeissuer.SignJWT(t, obj{"alg": "RS256", "kid": "two"}, c.claims(nil), c.issuer.Key))
	wantError(t, "an unknown key", err, noKey)
	c.wantOnAll(t, "withdrawn", token, noKey)
}

func TestFormerLeaderRevivesNoKey(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	log := slog.New(slog.DiscardHandler)
	first, second := fakeissuer.NewKeySource(log, c.now), fakeissuer.NewKeySource(log, c.now)
	token := c.issuer.Sign(t, c.claims(nil))
	leader := first
	c.nodes[0] = webidentity.NewVerifier(webidentity.Config{Logger: log, Now: c.now,
		Ask: func(ctx context.Context, question []byte) ([]byte, error) { return leader.Answer(ctx, question) },
	})
	_, err := c.check(t, 0, token)
	wantError(t, "at first", err, "")
	c.issuer.Publish(nil)
	leader = second
	c.pass(5 * time.Minute)
	_, err = c.check(t, 0, token)
	wantError(t, "withdrawn", err, noKey)
	c.issuer.Answer(http.NotFound)
	leader = first
	c.pass(5 * time.Minute)
	_, err = c.check(t, 0, token)
	wantError(t, "with the first leader again", err, noKey)
}

// AWS IAM: "Create an OpenID Connect (OIDC) identity provider in IAM": 100 RSA keys and 100 EC keys.
func TestLargeKeySets(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	n := base64.RawURLEncoding.EncodeToString(c.issuer.Key.N.Bytes())
	var keys []obj
	for i := 1; i <= 101; i++ {
		keys = append(keys, jwk(obj{"kid": fmt.Sprint(i), "n": n, "alg": "RS256", "x5c": []string{strings.Repeat("A", 4000)}}))
	}
	ec := fakeissuer.NewECKey(t, elliptic.P256())
	last := string(fakeissuer.JWKS(map[string]crypto.PublicKey{"ec": ec.Public()}))
	rsa := jwks(t, keys...)
	c.publishText(rsa[:strings.LastIndex(rsa, "]")] + "," + last[strings.Index(last, "[")+1:])
	for _, tt := range []struct {
		kid, alg string
		key      any
		want     string
	}{
		{"51", "RS256", c.issuer.Key, ""}, {"100", "RS256", c.issuer.Key, ""}, {"101", "RS256", c.issuer.Key, noKey},
		{"ec", "ES256", ec, ""}, {"1", "RS512", c.issuer.Key, ""}, {"1", "ES256", ec, noKey},
	} {
		c.wantOnAll(t, tt.kid+" "+tt.alg, fakeissuer.SignJWT(t, obj{"alg": tt.alg, "kid": tt.kid}, c.claims(nil), tt.key), tt.want)
	}
}

func TestAlgChoosesAmongKeys(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	n := base64.RawURLEncoding.EncodeToString(c.issuer.Key.N.Bytes())
	c.publishText(jwks(t, jwk(obj{"alg": "PS256"}), jwk(obj{"alg": "RS256", "n": n}), jwk(obj{"kid": "wraps", "alg": "RSA-OAEP", "n": n})))
	c.wantOnAll(t, "the second key of an id", c.issuer.Sign(t, c.claims(nil)), "")
	c.wantOnAll(t, "a key for encryption", fakeissuer.SignJWT(t, obj{"alg": "RS256", "kid": "wraps"}, c.claims(nil), c.issuer.Key), noKey)
}

func TestKeptKeysAreBounded(t *testing.T) {
	t.Parallel()
	long := jwk(obj{"kid": strings.Repeat("k", 50<<10)})
	if keys, err := webidentity.ParseKeys([]byte(jwks(t, long, long, long, long))); len(keys) != 2 {
		t.Errorf("got %d keys of 50 KiB and %v, want those that fit into 128 KiB", len(keys), err)
	}
	_, err := webidentity.ParseKeys([]byte(`{"keys":[{}` + strings.Repeat(",{}", 5000) + `]}`))
	if err == nil || !strings.HasSuffix(err.Error(), "and 995 more; only the first 1000 entries are read") {
		t.Errorf("got %v", err)
	}
}
