// Package fakeissuer runs an OpenID Connect provider for tests.
// It is not part of the product.
package fakeissuer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	_ "crypto/sha256" // for crypto.Hash
	_ "crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/iam/webidentity"
)

// Timeout limits a request to an Issuer. It is only reached when something is wrong.
const Timeout = 2 * time.Minute

type object = map[string]any

// Issuer is an OpenID Connect provider over TLS on loopback.
type Issuer struct {
	// URL is its own, Name the same without "https://". Thumbprint is that of its certificate.
	URL, Name, Thumbprint string
	// Key is the key that Sign uses. Its ID is "one".
	Key *rsa.PrivateKey

	server *httptest.Server

	mu       sync.Mutex
	keys     map[string]crypto.PublicKey // guarded by mu; published, by their ids
	header   map[string]string           // guarded by mu; of the keys
	answer   http.HandlerFunc            // guarded by mu; nil for what a provider answers
	requests int                         // guarded by mu; for the keys
}

// issuerKey is generated once, because RSA key generation is slow.
var issuerKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// New starts a provider that ends with the test. It publishes one key.
func New(t testing.TB) *Issuer {
	t.Helper()
	key, err := issuerKey()
	check(t, err)
	i := &Issuer{Key: key, keys: map[string]crypto.PublicKey{"one": key.Public()}}
	i.server = httptest.NewTLSServer(http.HandlerFunc(i.serve))
	t.Cleanup(i.server.Close)
	sum := sha1.Sum(i.server.Certificate().Raw)
	i.URL, i.Name, i.Thumbprint = i.server.URL, strings.TrimPrefix(i.server.URL, "https://"), hex.EncodeToString(sum[:])
	return i
}

// NewKeySource returns a Source for the keys of Issuers. Its timeout is longer than a node's: on a
// busy machine, the first handshake can take seconds because it loads all the system's CAs.
func NewKeySource(logger *slog.Logger, now func() time.Time) *webidentity.Source {
	return webidentity.NewSource(webidentity.SourceConfig{
		Networks: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, Timeout: Timeout, Logger: logger, Now: now,
	})
}

func (i *Issuer) serve(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if strings.HasSuffix(r.URL.Path, "/keys") {
		i.requests++
	}
	switch {
	case i.answer != nil:
		i.answer(w, r)
	case r.URL.Path == "/.well-known/openid-configuration":
		_ = json.NewEncoder(w).Encode(object{"issuer": i.URL, "jwks_uri": i.URL + "/keys"})
	case r.URL.Path == "/keys":
		for name, value := range i.header {
			w.Header().Set(name, value)
		}
		_, _ = w.Write(JWKS(i.keys))
	default:
		http.NotFound(w, r)
	}
}

// CA returns its self-signed certificate, in PEM.
func (i *Issuer) CA() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.server.Certificate().Raw})
}

// Publish replaces the keys.
func (i *Issuer) Publish(keys map[string]crypto.PublicKey) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = maps.Clone(keys)
}

// Cache sets headers of the answer with the keys.
func (i *Issuer) Cache(header map[string]string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.header = header
}

// Answer overrides the provider's responses. Nil restores the default.
func (i *Issuer) Answer(with http.HandlerFunc) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.answer = with
}

// Requests counts the requests for the keys.
func (i *Issuer) Requests() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.requests
}

// JWKS writes public keys as a JSON Web Key Set (RFC 7517, RFC 7518 section 6, RFC 8037).
func JWKS(keys map[string]crypto.PublicKey) []byte {
	list := []object{}
	for id, key := range keys {
		var k object
		switch key := key.(type) {
		case *rsa.PublicKey:
			k = object{"kty": "RSA", "n": encode(key.N.Bytes()), "e": "AQAB", "use": "sig"}
		case *ecdsa.PublicKey:
			point, err := key.Bytes()
			if err != nil {
				panic(err)
			}
			half := len(point) / 2
			k = object{"kty": "EC", "crv": key.Params().Name, "x": encode(point[1 : 1+half]), "y": encode(point[1+half:])}
		case ed25519.PublicKey:
			k = object{"kty": "OKP", "crv": "Ed25519", "x": encode(key)}
		}
		k["kid"] = id
		list = append(list, k)
	}
	text, err := json.Marshal(object{"keys": list})
	if err != nil {
		panic(err)
	}
	return text
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// Sign returns a token with these claims, signed with Key.
func (i *Issuer) Sign(t testing.TB, claims object) string {
	t.Helper()
	return SignJWT(t, object{"alg": "RS256", "kid": "one"}, claims, i.Key)
}

// hashes are those of the algorithms by the ends of their names (RFC 7518, section 3.1).
var hashes = map[string]crypto.Hash{"256": crypto.SHA256, "384": crypto.SHA384, "512": crypto.SHA512}

// SignJWT signs a token as its header says: with a private key, with the bytes of a secret, or not
// at all.
func SignJWT(t testing.TB, header, claims object, key any) string {
	t.Helper()
	var parts [2]string
	for n, object := range []object{header, claims} {
		text, err := json.Marshal(object)
		check(t, err)
		parts[n] = encode(text)
	}
	input := parts[0] + "." + parts[1]
	algorithm := header["alg"].(string)
	hash := hashes[algorithm[max(0, len(algorithm)-3):]]
	var digest []byte
	if hash != 0 {
		h := hash.New()
		h.Write([]byte(input))
		digest = h.Sum(nil)
	}
	var signature []byte
	var err error
	switch key := key.(type) {
	case *rsa.PrivateKey:
		if strings.HasPrefix(algorithm, "PS") {
			signature, err = rsa.SignPSS(rand.Reader, key, hash, digest, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash})
		} else {
			signature, err = rsa.SignPKCS1v15(nil, key, hash, digest)
		}
	case *ecdsa.PrivateKey:
		r, s, signErr := ecdsa.Sign(rand.Reader, key, digest)
		err = signErr
		size := (key.Params().BitSize + 7) / 8
		signature = append(r.FillBytes(make([]byte, size)), s.FillBytes(make([]byte, size))...)
	case ed25519.PrivateKey:
		signature = ed25519.Sign(key, []byte(input))
	case []byte:
		mac := hmac.New(hash.New, key)
		mac.Write([]byte(input))
		signature = mac.Sum(nil)
	}
	check(t, err)
	return input + "." + encode(signature)
}

// NewECKey returns a key of a curve.
func NewECKey(t testing.TB, curve elliptic.Curve) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	check(t, err)
	return key
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
