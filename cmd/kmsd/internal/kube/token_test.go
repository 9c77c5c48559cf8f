package kube_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
)

var now = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

// An issuer is an API server with a signing key, the pod kmsd-1, and kmsd-2, which is terminating.
type issuer struct {
	key      *ecdsa.PrivateKey
	verifier *kube.Verifier
	requests atomic.Int64
	down     atomic.Bool
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newKey() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func newIssuer(t testing.TB) *issuer {
	i := &issuer{key: newKey()}
	server := httptest.NewTLSServer(i)
	t.Cleanup(server.Close)
	dir := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, text := range map[string]string{"token": "own-token", "namespace": "keys", "ca.crt": string(ca)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	env := map[string]string{"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": port}
	client := must(kube.NewClient(func(name string) string { return env[name] }, dir))
	i.verifier = kube.NewVerifier(client, "kmsd", "kmsd-join")
	return i
}

func (i *issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	i.requests.Add(1)
	answer, found := map[string]any{
		"/openid/v1/jwks":                     jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: i.key.Public(), KeyID: "one"}}},
		"/api/v1/namespaces/keys/pods/kmsd-1": object{"metadata": object{"uid": "uid-1"}},
		"/api/v1/namespaces/keys/pods/kmsd-2": object{"metadata": object{"uid": "uid-2", "deletionTimestamp": now}},
	}[r.URL.Path]
	switch {
	case i.down.Load() || r.Header.Get("Authorization") != "Bearer own-token":
		w.WriteHeader(http.StatusServiceUnavailable)
	case strings.HasSuffix(r.URL.Path, "/other"):
		w.WriteHeader(http.StatusForbidden)
	case !found:
		w.WriteHeader(http.StatusNotFound)
	default:
		_ = json.NewEncoder(w).Encode(answer) // the client reports a failure
	}
}

type object = map[string]any

func boundTo(name, uid string) object {
	return object{"kubernetes.io": object{"pod": object{"name": name, "uid": uid}}}
}

// sign returns the token of kmsd-1, with some claims changed.
func sign(algorithm jose.SignatureAlgorithm, key any, changes object) string {
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: jose.JSONWebKey{Key: key, KeyID: "one"}}, nil))
	claims := object{"aud": []string{"kmsd-join"}, "sub": "system:serviceaccount:keys:kmsd", "nbf": now.Unix(), "exp": now.Unix() + 600}
	return must(jwt.Signed(signer).Claims(claims).Claims(boundTo("kmsd-1", "uid-1")).Claims(changes).Serialize())
}

func (i *issuer) token(changes object) string { return sign(jose.ES256, i.key, changes) }

func TestVerify(t *testing.T) {
	t.Parallel()
	i := newIssuer(t)
	good := i.token(object{})
	want := kube.Identity{Subject: "system:serviceaccount:keys:kmsd", Pod: "kmsd-1", PodUID: "uid-1"}
	if got, err := i.verifier.Verify(t.Context(), good, now); got != want || err != nil {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none","kid":"one"}`)) + "." + strings.Split(good, ".")[1] + "."
	for name, token := range map[string]string{
		"another key":          sign(jose.ES256, newKey(), object{}),
		"a symmetric key":      sign(jose.HS256, make([]byte, 32), object{}),
		"no signature":         unsigned,
		"too long":             i.token(object{"more": strings.Repeat("x", 8<<10)}),
		"another audience":     i.token(object{"aud": "https://kubernetes.example.com"}),
		"a second audience":    i.token(object{"aud": []string{"kmsd-join", "other"}}),
		"another account":      i.token(object{"sub": "system:serviceaccount:keys:default"}),
		"another namespace":    i.token(object{"sub": "system:serviceaccount:apps:kmsd"}),
		"expired":              i.token(object{"exp": now.Unix() - 61}),
		"not valid yet":        i.token(object{"nbf": now.Unix() + 61}),
		"no expiration":        i.token(object{"exp": nil}),
		"no pod":               i.token(object{"kubernetes.io": object{}}),
		"an earlier pod":       i.token(boundTo("kmsd-1", "uid-0")),
		"a terminating pod":    i.token(boundTo("kmsd-2", "uid-2")),
		"a deleted pod":        i.token(boundTo("kmsd-3", "uid-3")),
		"an unreadable pod":    i.token(boundTo("other", "uid-4")),
		"a path as a pod name": i.token(boundTo("x/../kmsd-1", "uid-1")),
	} {
		if _, err := i.verifier.Verify(t.Context(), token, now); !errors.Is(err, kube.ErrToken) || strings.Contains(err.Error(), token[:20]) {
			t.Errorf("%s: got %v, want ErrToken without the token", name, err)
		}
	}
}

func TestVerifyWhileTheAPIServerIsDown(t *testing.T) {
	t.Parallel()
	i := newIssuer(t)
	token := i.token(object{})
	i.down.Store(true)
	for range 10 {
		if _, err := i.verifier.Verify(t.Context(), token, now); err == nil || errors.Is(err, kube.ErrToken) {
			t.Fatalf("got %v, want an error that is no refusal", err)
		}
	}
	if n := i.requests.Load(); n != 1 {
		t.Errorf("ten tokens caused %d requests, want 1", n)
	}
	i.down.Store(false)
	if _, err := i.verifier.Verify(t.Context(), token, now.Add(time.Minute)); err != nil {
		t.Error(err)
	}
}

func FuzzVerify(f *testing.F) {
	i := newIssuer(f)
	good := i.token(object{})
	for _, seed := range []string{good, good[:len(good)-1], "", "..", "e30.e30.e30"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, token string) {
		id, err := i.verifier.Verify(t.Context(), token, now)
		if err == nil && id.PodUID != "uid-1" || err != nil && !errors.Is(err, kube.ErrToken) {
			t.Errorf("got %v, %v", id, err)
		}
	})
}
