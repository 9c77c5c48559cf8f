package testkit

import (
	"context"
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
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// The name of a Proxy, which its certificate has, and a credential of the form that AWS KMS takes.
const (
	ProxyName   = "xks.example.com"
	ProxyKeyID  = "ABCDE234567ABCDE234567"
	ProxySecret = "DXjSUawnel2fr6SKC7G25CNxTyWKE5PF9XX6H/u9pSo="
)

// Proxy is the proxy of an external key store, on loopback with TLS.
type Proxy struct {
	*httptest.Server
	handler atomic.Pointer[http.HandlerFunc]
}

// StartProxy starts a proxy that is served by Manager. It stops when the test ends.
func StartProxy(t testing.TB) *Proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	return StartProxyOn(t, l)
}

// StartProxyOn is like StartProxy, but serves the given listener.
func StartProxyOn(t testing.TB, l net.Listener) *Proxy {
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
	return fsm.Route{Name: ProxyName, Addresses: []string{p.Listener.Addr().String()}, Roots: string(roots)}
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
	var out JSON
	switch operation {
	case "health":
		out = JSON{"xksProxyFleetSize": 2, "xksProxyVendor": "Acme Corp", "xksProxyModel": "Acme XKS Proxy 1.0", "ekmVendor": "Acme Corp",
			"ekmFleetDetails": []JSON{{"id": "1", "model": "a", "healthStatus": "DEGRADED"}, {"id": "2", "model": "a", "healthStatus": "UNAVAILABLE"}}}
	case "metadata":
		out = JSON{"keySpec": "AES_256", "keyUsage": []string{"ENCRYPT", "DECRYPT", "WRAP"}, "keyStatus": "ENABLED"}
	case "encrypt":
		iv, n := []byte(rand.Text()[:16]), len(in.Plaintext)
		box := gcm.Seal(nil, iv, in.Plaintext, in.AdditionalAuthenticatedData)
		sum := sha256.Sum256(slices.Concat(in.AdditionalAuthenticatedData, iv, box))
		out = JSON{"ciphertext": box[:n], "authenticationTag": box[n:], "initializationVector": iv, "ciphertextDataIntegrityValue": sum[:]}
	case "decrypt":
		plaintext, err := gcm.Open(nil, in.InitializationVector, slices.Concat(in.Ciphertext, in.AuthenticationTag), in.AdditionalAuthenticatedData)
		out = JSON{"plaintext": plaintext}
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			out = JSON{"errorName": "InvalidCiphertextException"}
		}
	}
	_ = json.NewEncoder(w).Encode(out)
}

// Limits controls the timeouts of calls to proxies. They expire only when the test calls Pass.
type Limits struct {
	running sync.Map // time.Duration by *context.CancelFunc
}

// Timeout is for xksclient.Config.
func (l *Limits) Timeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	l.running.Store(&cancel, d)
	return ctx, func() {
		l.running.Delete(&cancel)
		cancel()
	}
}

// Pass expires the running timeouts of at most d.
func (l *Limits) Pass(d time.Duration) {
	for cancel, length := range l.running.Range {
		if length.(time.Duration) <= d {
			(*cancel.(*context.CancelFunc))()
		}
	}
}

// Hang is a handler that never responds, and expires the 250 ms timeout of AWS's specification.
func (l *Limits) Hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // or the server would not see the client leave
	l.Pass(250 * time.Millisecond)
	<-r.Context().Done()
	panic(http.ErrAbortHandler)
}
