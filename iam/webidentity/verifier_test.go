package webidentity_test

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
)

type obj = map[string]any

// began is the time at which tokens are checked, unless time passes.
var began = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

// loopback lets providers be on this machine.
var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}

// cluster is two nodes: one leads and asks the provider, both check tokens.
type cluster struct {
	issuer   *fakeissuer.Issuer
	provider *webidentity.Provider
	nodes    [2]*webidentity.Verifier
	lost     atomic.Bool // the leader
	passed   atomic.Int64
	asking   func() // runs while a node asks the leader, unless it is nil
}

func (c *cluster) now() time.Time { return began.Add(time.Duration(c.passed.Load())) }

func (c *cluster) pass(d time.Duration) { c.passed.Add(int64(d)) }

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{issuer: fakeissuer.New(t)}
	c.provider = &webidentity.Provider{Account: "111122223333", URL: c.issuer.Name, ClientIDs: []string{"client", "other"}, Thumbprints: []string{c.issuer.Thumbprint}}
	source := fakeissuer.NewKeySource(slog.New(slog.DiscardHandler), c.now)
	for i := range c.nodes {
		c.nodes[i] = webidentity.NewVerifier(webidentity.Config{Logger: slog.New(slog.DiscardHandler), Now: c.now, Ask: func(ctx context.Context, question []byte) ([]byte, error) {
			if c.asking != nil {
				c.asking()
			}
			if c.lost.Load() {
				return nil, errors.New("no leader")
			}
			return source.Answer(ctx, question)
		}})
	}
	return c
}

// claims returns the claims of a valid token, with some changed. A nil value removes a claim.
func (c *cluster) claims(changed obj) obj {
	claims := obj{"iss": c.issuer.URL, "aud": "client", "sub": "subject", "iat": began.Unix(), "exp": began.Add(time.Hour).Unix()}
	maps.Copy(claims, changed)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	return claims
}

// check checks a token on a node, as the operation does.
func (c *cluster) check(t *testing.T, node int, text string) (*webidentity.Identity, error) {
	t.Helper()
	token, err := webidentity.Parse(text)
	if err != nil {
		return nil, err
	}
	v := c.nodes[node]
	if name, err := v.URL(token); err != nil || name != c.provider.URL {
		return nil, errors.Join(err, errors.New("another issuer: "+name))
	}
	identity, err := v.Check(token, c.provider)
	if errors.Is(err, webidentity.ErrKeys) {
		if err := v.Refresh(t.Context(), token, c.provider); err != nil {
			t.Fatal(err)
		}
		identity, err = v.Check(token, c.provider)
	}
	return identity, err
}

const (
	noKey   = "InvalidIdentityToken: Couldn't retrieve verification key from your identity provider,  please reference AssumeRoleWithWebIdentity documentation for requirements"
	noJWT   = "InvalidIdentityToken: The ID Token provided is not a valid JWT. (You may see this error if you sent an Access Token)"
	noProof = "InvalidIdentityToken: The web identity token provided could not be validated. See the AssumeRoleWithWebIdentity documentation for requirements."
)

func wantError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if got := ""; err != nil || want != "" {
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
}

// A token that is not currently valid, not for this account or not from the provider gets AWS's
// error.
func TestTokens(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	stranger, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public, err := os.ReadFile(writeKeys(t, map[string]crypto.PublicKey{"one": c.issuer.Key.Public()}))
	if err != nil {
		t.Fatal(err)
	}
	header := obj{"alg": "RS256", "kid": "one"}
	sign := func(claims obj) string { return c.issuer.Sign(t, c.claims(claims)) }
	for _, tt := range []struct{ name, token, want string }{
		{"a good one", sign(nil), ""},
		{"from a file with the end of a line", sign(nil) + "\n", ""},
		{"another client of the account", sign(obj{"aud": "other"}), ""},
		{"an audience in a list", sign(obj{"aud": []string{"client"}}), ""},
		{"several audiences, and for whom it is", sign(obj{"aud": []string{"x", "y"}, "azp": "client"}), ""},
		{"several audiences alone", sign(obj{"aud": []string{"client", "other"}}), "InvalidIdentityToken: Token audience contains more than one audience while authorized party is not present"},
		{"azp is the client", sign(obj{"aud": "account", "azp": "client"}), ""},
		{"azp is a stranger", sign(obj{"azp": "stranger"}), "InvalidIdentityToken: Incorrect token audience"},
		{"azp is a stranger in a list", sign(obj{"azp": []string{"stranger"}}), "InvalidIdentityToken: Incorrect token audience"},
		{"azp is empty", sign(obj{"azp": ""}), "InvalidIdentityToken: Incorrect token audience"},
		{"azp without aud", sign(obj{"aud": nil, "azp": "client"}), "InvalidIdentityToken: Incorrect token audience"},
		{"another audience", sign(obj{"aud": "nobody"}), "InvalidIdentityToken: Incorrect token audience"},
		{"no audience", sign(obj{"aud": nil}), "InvalidIdentityToken: Incorrect token audience"},
		{"an audience that is empty", sign(obj{"aud": ""}), "InvalidIdentityToken: Incorrect token audience"},
		{"expired less than five minutes ago", sign(obj{"exp": began.Unix() - 299}), ""},
		{"expired", sign(obj{"exp": began.Unix() - 300}), "ExpiredTokenException: Token expired: current date/time 1795521600 must be before the expiration date/time 1795521300"},
		{"times as strings", sign(obj{"iat": "1790000000", "nbf": "1790000000", "exp": "1795525200"}), ""},
		{"expired, as a string", sign(obj{"exp": "1"}), "ExpiredTokenException: Token expired: current date/time 1795521600 must be before the expiration date/time 1"},
		{"a subject that is a number", sign(obj{"sub": 4711}), ""},
		{"a subject that is a list", sign(obj{"sub": []string{"subject"}}), "InvalidIdentityToken: Missing a required claim: sub"},
		{"without an end", sign(obj{"exp": nil}), "InvalidIdentityToken: Missing a required claim: exp"},
		{"an end that is no number", sign(obj{"exp": "never"}), "InvalidIdentityToken: Invalid value of claim: exp"},
		{"a fraction of a second", sign(obj{"exp": 1795525200.5}), "InvalidIdentityToken: Invalid value of claim: exp"},
		{"without the time it was issued", sign(obj{"iat": nil}), "InvalidIdentityToken: Missing a required claim: iat"},
		{"issued by a clock that is ahead", sign(obj{"iat": began.Add(4 * time.Minute).Unix()}), ""},
		{"issued tomorrow", sign(obj{"iat": began.Unix() + 86400}), "InvalidIdentityToken: Token is not valid yet: current date/time 1795521600 is before iat 1795608000"},
		{"not valid before tomorrow", sign(obj{"nbf": began.Unix() + 86400}), "InvalidIdentityToken: Token is not valid yet: current date/time 1795521600 is before nbf 1795608000"},
		{"without a subject", sign(obj{"sub": nil}), "InvalidIdentityToken: Missing a required claim: sub"},
		{"a subject that is too long", sign(obj{"sub": strings.Repeat("s", 1025)}), "InvalidIdentityToken: The claims sub, aud and amr may have 1,024 bytes each."},
		{"without an issuer", sign(obj{"iss": nil}), "InvalidIdentityToken: Missing a required claim: iss"},
		{"plain HTTP", sign(obj{"iss": "http://" + c.issuer.Name}), "InvalidIdentityToken: Issuer must start with https://\nanother issuer: "},
		{"another key under the same id", fakeissuer.SignJWT(t, header, c.claims(nil), stranger), noProof},
		{"an unknown key", fakeissuer.SignJWT(t, obj{"alg": "RS256", "kid": "two"}, c.claims(nil), stranger), noKey},
		{"an algorithm that the key is not for", fakeissuer.SignJWT(t, obj{"alg": "ES256", "kid": "one"}, c.claims(nil), stranger), noKey},
		{"unsigned", fakeissuer.SignJWT(t, obj{"alg": "none"}, c.claims(nil), nil), "InvalidIdentityToken: We don't accept unsigned JWTs"},
		{"a MAC under the public key", fakeissuer.SignJWT(t, obj{"alg": "HS256", "kid": "one"}, c.claims(nil), public), noJWT},
		{"changed", strings.Replace(sign(nil), ".", ".e30", 1), noJWT},
		{"claims that are no object", fakeissuer.SignJWT(t, header, nil, c.issuer.Key), noJWT},
		{"a long issuer", sign(obj{"iss": "https://" + strings.Repeat("a", 256)}), "InvalidIdentityToken: Invalid value of claim: iss"},
		{"a long header", fakeissuer.SignJWT(t, obj{"alg": "RS256", "kid": "one", "x": strings.Repeat("x", 4096)}, c.claims(nil), c.issuer.Key), noJWT},
		{"an access token", "2YotnFZFEjr1zCsicMWpAA", noJWT},
	} {
		_, err := c.check(t, 0, tt.token)
		wantError(t, tt.name, err, tt.want)
	}
}

// A missing key ID matches only if there is a single key. Each algorithm requires its own key type.
func TestAlgorithms(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	_, ed, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	p256, p384, p521 := fakeissuer.NewECKey(t, elliptic.P256()), fakeissuer.NewECKey(t, elliptic.P384()), fakeissuer.NewECKey(t, elliptic.P521())
	keys := map[string]crypto.Signer{"RS256": c.issuer.Key, "RS384": c.issuer.Key, "RS512": c.issuer.Key, "PS256": c.issuer.Key, "PS384": c.issuer.Key, "PS512": c.issuer.Key,
		"ES256": p256, "ES384": p384, "ES512": p521, "EdDSA": ed}
	published := map[string]crypto.PublicKey{}
	for algorithm, key := range keys {
		published[algorithm] = key.Public()
	}
	c.issuer.Publish(published)
	for algorithm, key := range keys {
		_, err := c.check(t, 0, fakeissuer.SignJWT(t, obj{"alg": algorithm, "kid": algorithm}, c.claims(nil), key))
		wantError(t, algorithm, err, "")
		_, err = c.check(t, 0, fakeissuer.SignJWT(t, obj{"alg": algorithm}, c.claims(nil), key))
		wantError(t, algorithm+" without an id", err, noKey)
	}
	_, err = c.check(t, 0, fakeissuer.SignJWT(t, obj{"alg": "ES384", "kid": "ES256"}, c.claims(nil), p256))
	wantError(t, "another curve's algorithm", err, noProof)
	c.issuer.Publish(map[string]crypto.PublicKey{"only": p256.Public()})
	c.pass(time.Minute)
	_, err = c.check(t, 1, fakeissuer.SignJWT(t, obj{"alg": "ES256"}, c.claims(nil), p256))
	wantError(t, "the only key, without an id", err, "")
}

// During a provider's key rotation, both nodes accept tokens signed with either key. The provider
// is contacted at most once a minute, whatever callers send.
func TestChangeOfKeys(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	second := fakeissuer.NewECKey(t, elliptic.P256())
	old := c.issuer.Sign(t, c.claims(nil))
	new := fakeissuer.SignJWT(t, obj{"alg": "ES256", "kid": "two"}, c.claims(nil), second)
	never := fakeissuer.SignJWT(t, obj{"alg": "ES256", "kid": "never"}, c.claims(nil), second)
	both := func(what, token, want string) {
		t.Helper()
		for node := range c.nodes {
			_, err := c.check(t, node, token)
			wantError(t, what, err, want)
		}
	}
	both("the first key", old, "")
	c.issuer.Publish(map[string]crypto.PublicKey{"one": c.issuer.Key.Public(), "two": second.Public()})
	both("the second key, at once", new, noKey)
	for range 100 {
		both("an unknown key", never, noKey)
		c.pass(500 * time.Millisecond)
	}
	if n := c.issuer.Requests(); n != 1 {
		t.Errorf("the provider was asked %d times in 50 seconds", n)
	}
	c.pass(10 * time.Second)
	both("the second key, after a minute", new, "")
	both("the first key beside it", old, "")
	if n := c.issuer.Requests(); n != 2 {
		t.Errorf("the provider was asked %d times, want twice", n)
	}
	c.issuer.Publish(map[string]crypto.PublicKey{"two": second.Public()})
	c.pass(5 * time.Minute)
	both("the first key after it was withdrawn", old, noKey)
	both("the second key", new, "")
}

// Keys are fetched again when their headers say so, between five minutes and a day.
func TestFreshness(t *testing.T) {
	t.Parallel()
	const date = "Tue, 24 Nov 2026 12:00:00 GMT"
	for name, tt := range map[string]struct {
		header map[string]string
		want   time.Duration
	}{
		"none":           {nil, 5 * time.Minute},
		"an hour":        {map[string]string{"Cache-Control": "public, max-age=3600, must-revalidate"}, time.Hour},
		"half of it":     {map[string]string{"Cache-Control": "max-age=3600", "Age": "1800"}, 30 * time.Minute},
		"not at all":     {map[string]string{"Cache-Control": "no-cache, max-age=3600"}, 5 * time.Minute},
		"a year":         {map[string]string{"Cache-Control": "max-age=31536000"}, 24 * time.Hour},
		"until one":      {map[string]string{"Date": date, "Expires": "Tue, 24 Nov 2026 13:00:00 GMT"}, time.Hour},
		"no longer":      {map[string]string{"Date": date, "Expires": "0"}, 5 * time.Minute},
		"no such number": {map[string]string{"Cache-Control": "max-age=soon"}, 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			c.issuer.Cache(tt.header)
			token := c.issuer.Sign(t, c.claims(obj{"exp": began.Unix() + 1e6}))
			for n, after := range []time.Duration{0, tt.want - time.Second, time.Second} {
				c.pass(after)
				_, err := c.check(t, 0, token)
				wantError(t, "checking", err, "")
				if got, want := c.issuer.Requests(), 1+n/2; got != want {
					t.Errorf("after %v: asked %d times, want %d", after, got, want)
				}
			}
		})
	}
}

// Cached keys are used for a day while the provider or the leader is unreachable.
func TestProviderAway(t *testing.T) {
	t.Parallel()
	for name, away := range map[string]func(*cluster){
		"provider": func(c *cluster) {
			c.issuer.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
		},
		"leader": func(c *cluster) { c.lost.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			token := c.issuer.Sign(t, c.claims(obj{"exp": began.Unix() + 1e6}))
			if _, err := c.check(t, 0, token); err != nil {
				t.Fatal(err)
			}
			away(c)
			for range 24 {
				_, err := c.check(t, 0, token)
				wantError(t, "within a day", err, "")
				c.pass(time.Hour)
			}
			c.pass(time.Second)
			if _, err := c.check(t, 0, token); err == nil {
				t.Error("the keys are used after a day")
			}
			c.issuer.Answer(nil)
			c.lost.Store(false)
			c.pass(time.Minute)
			_, err := c.check(t, 0, token)
			wantError(t, "back again", err, "")
		})
	}
}

func writeKeys(t *testing.T, keys map[string]crypto.PublicKey) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(path, fakeissuer.JWKS(keys), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The keys of a provider that cannot be contacted come from a file, which may change.
func TestKeysFromFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.issuer.Answer(http.NotFound)
	path := writeKeys(t, map[string]crypto.PublicKey{"one": c.issuer.Key.Public()})
	c.nodes[0] = webidentity.NewVerifier(webidentity.Config{Files: map[string]string{c.issuer.URL: path}, Logger: slog.New(slog.DiscardHandler), Now: c.now})
	token := c.issuer.Sign(t, c.claims(nil))
	_, err := c.check(t, 0, token)
	wantError(t, "from the file", err, "")
	_, err = c.check(t, 1, token)
	wantError(t, "without the file", err, noKey)
	if err := os.WriteFile(path, fakeissuer.JWKS(map[string]crypto.PublicKey{"two": c.issuer.Key.Public()}), 0o600); err != nil {
		t.Fatal(err)
	}
	c.pass(time.Minute)
	_, err = c.check(t, 0, token)
	wantError(t, "no longer in the file", err, noKey)
}

// A key that was withdrawn hours ago is not accepted while another call is refreshing the keys.
func TestStaleKeysWaitForRenewal(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	text := c.issuer.Sign(t, c.claims(obj{"exp": began.Unix() + 86400}))
	token, err := webidentity.Parse(text)
	wantError(t, "parsing", err, "")
	_, err = c.check(t, 0, text)
	wantError(t, "at first", err, "")
	c.issuer.Publish(map[string]crypto.PublicKey{"two": c.issuer.Key.Public()})
	c.pass(10 * time.Hour)
	c.asking = func() {
		if _, err := c.nodes[0].Check(token, c.provider); !errors.Is(err, webidentity.ErrKeys) {
			t.Errorf("meanwhile: got %v", err)
		}
	}
	_, err = c.check(t, 0, text)
	wantError(t, "afterwards", err, noKey)
}

// A node that has no keys gets the leader's while the provider is unreachable.
func TestNewNodeWhileProviderIsAway(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	text := c.issuer.Sign(t, c.claims(nil))
	_, err := c.check(t, 0, text)
	wantError(t, "at first", err, "")
	c.issuer.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	c.pass(10 * time.Minute)
	_, err = c.check(t, 1, text)
	wantError(t, "the other node", err, "")
	_, err = c.check(t, 1, fakeissuer.SignJWT(t, obj{"alg": "RS256", "kid": "two"}, c.claims(nil), c.issuer.Key))
	wantError(t, "an unknown key", err, away)
}
