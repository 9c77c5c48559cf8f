// Package fakeproxy runs the proxy of an external key store for tests.
// It is not part of the product.
package fakeproxy

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

type object = map[string]any

// The name of a Proxy, which its certificate has, and a credential of the form that AWS KMS takes.
const (
	Name   = "xks.example.com"
	KeyID  = "ABCDE234567ABCDE234567"
	Secret = "DXjSUawnel2fr6SKC7G25CNxTyWKE5PF9XX6H/u9pSo="
)

// Proxy is the proxy of an external key store, on loopback with TLS.
type Proxy struct {
	*httptest.Server
	handler atomic.Pointer[http.HandlerFunc]
}

// Start starts a proxy that is served by Manager. It stops when the test ends.
func Start(t testing.TB) *Proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return StartOn(t, l)
}

// StartOn is like Start, but serves the given listener.
func StartOn(t testing.TB, l net.Listener) *Proxy {
	p := new(Proxy)
	p.Set(Manager)
	p.Server = &httptest.Server{Listener: l, Config: &http.Server{
		Handler:  http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*p.handler.Load())(w, r) }),
		ErrorLog: log.New(io.Discard, "", 0),
	}}
	p.StartTLS()
	t.Cleanup(p.Close)
	return p
}

// Set sets the handler of the next requests.
func (p *Proxy) Set(h http.HandlerFunc) { p.handler.Store(&h) }

// Answer makes the proxy give the same response to all requests.
func (p *Proxy) Answer(status int, body string) {
	p.Set(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	})
}

// Route returns a route to the proxy.
func (p *Proxy) Route() fsm.Route {
	roots := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})
	return fsm.Route{Name: Name, Addresses: []string{p.Listener.Addr().String()}, Roots: string(roots)}
}

// SetRoutes is the command that sets routes, which are sorted.
func SetRoutes(routes ...fsm.Route) fsm.SetConfig {
	return fsm.SetConfig{Routes: &fsm.Routes{List: routes}}
}

// Manager answers by AWS's specification, with no code of kmsd's. It has a key for each id and
// checks no signature. Unlike kmsd it makes IVs of 16 bytes, and no metadata.
func Manager(w http.ResponseWriter, r *http.Request) {
	var in struct{ Plaintext, AdditionalAuthenticatedData, Ciphertext, InitializationVector, AuthenticationTag []byte }
	_ = json.NewDecoder(r.Body).Decode(&in)
	dir, operation := path.Split(r.URL.Path)
	key := sha256.Sum256([]byte(path.Base(dir)))
	block, _ := aes.NewCipher(key[:])
	gcm, _ := cipher.NewGCMWithNonceSize(block, 16)
	var out object
	switch operation {
	case "health":
		out = object{"xksProxyFleetSize": 2, "xksProxyVendor": "Acme Corp", "xksProxyModel": "Acme XKS Proxy 1.0", "ekmVendor": "Acme Corp",
			"ekmFleetDetails": []object{{"id": "1", "model": "a", "healthStatus": "DEGRADED"}, {"id": "2", "model": "a", "healthStatus": "UNAVAILABLE"}}}
	case "metadata":
		out = object{"keySpec": "AES_256", "keyUsage": []string{"ENCRYPT", "DECRYPT", "WRAP"}, "keyStatus": "ENABLED"}
	case "encrypt":
		iv, n := []byte(rand.Text()[:16]), len(in.Plaintext)
		box := gcm.Seal(nil, iv, in.Plaintext, in.AdditionalAuthenticatedData)
		sum := sha256.Sum256(slices.Concat(in.AdditionalAuthenticatedData, iv, box))
		out = object{"ciphertext": box[:n], "authenticationTag": box[n:], "initializationVector": iv, "ciphertextDataIntegrityValue": sum[:]}
	case "decrypt":
		plaintext, err := gcm.Open(nil, in.InitializationVector, slices.Concat(in.Ciphertext, in.AuthenticationTag), in.AdditionalAuthenticatedData)
		out = object{"plaintext": plaintext}
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			out = object{"errorName": "InvalidCiphertextException"}
		}
	}
	_ = json.NewEncoder(w).Encode(out)
}
