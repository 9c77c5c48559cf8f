package pod

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

// A namespace is an API server and three pods whose nodes never run. test/helm runs them.
type namespace struct {
	t        *testing.T
	api      *kube.Client
	identity *age.X25519Identity
	pods     [3]*Pod // nil for a pod that does not answer
	// unresolved is how many more requests to a health port find no DNS name.
	unresolved int

	mu      sync.Mutex
	objects map[string]*object // by name; guarded by mu
	// requests counts the requests. The one with the number failAt fails, after it has taken effect
	// if failLate is set. Guarded by mu.
	requests, failAt int
	failLate         bool
}

type object struct {
	Metadata kube.Metadata  `json:"metadata"`
	Data     map[string]any `json:"data"`
	Spec     map[string]int `json:"spec"`
	// status, unless it is zero, is the answer to a request for the object.
	status int
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newNamespace(t *testing.T) *namespace {
	n := &namespace{t: t, objects: map[string]*object{"kmsd": {Spec: map[string]int{"replicas": 3}}}}
	server := httptest.NewTLSServer(n)
	t.Cleanup(server.Close)
	dir := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, text := range map[string]string{"token": "token", "namespace": "keys", "ca.crt": string(ca)} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	env := map[string]string{"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": port}
	var err, keyErr error
	n.api, err = kube.NewClient(func(name string) string { return env[name] }, dir)
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	n.identity, keyErr = age.GenerateX25519Identity()
	check(t, errors.Join(err, keyErr))
	for i := range n.pods {
		n.replaceVolume(i)
	}
	return n
}

// replaceVolume starts a pod with an empty volume.
func (n *namespace) replaceVolume(ordinal int) {
	name, memory := fmt.Sprint("kmsd-", ordinal), memnet.TempDir(n.t)
	check(n.t, os.WriteFile(memory+"/token", []byte("token"), 0o600))
	node := &config.Config{Data: memnet.TempDir(n.t) + "/node", Name: name, Seal: "file:" + memory + "/seal.key", SealOnSameDisk: true}
	node.Cluster.Advertise = name + ".peers.example:9500"
	s := Settings{
		ServiceAccount: "kmsd", TokenFile: memory + "/token", SealSecret: "kmsd-seal", CreateSeal: true,
		Recipient: n.identity.Recipient().String(),
	}
	p, err := New(s, node, n.api, slog.New(slog.DiscardHandler))
	check(n.t, err)
	p.peers.Transport, p.host.Network = n, unreachable{}
	n.pods[ordinal] = p
}

// RoundTrip carries a request to a pod's health port.
func (n *namespace) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.unresolved > 0 {
		n.unresolved--
		return nil, noSuchHost(r.URL.Hostname())
	}
	for _, p := range n.pods {
		if p != nil && p.healthAddress(p.ordinal) == r.URL.Host {
			w := httptest.NewRecorder()
			p.Member().HealthServer().Handler.ServeHTTP(w, r)
			return w.Result(), nil
		}
	}
	return nil, noSuchHost(r.URL.Hostname())
}

func noSuchHost(name string) error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}}
}

func (n *namespace) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.requests++
	if n.requests != n.failAt {
		n.serve(w, r)
		return
	}
	if n.failLate {
		n.serve(httptest.NewRecorder(), r)
	}
	w.WriteHeader(http.StatusInternalServerError)
}

func (n *namespace) serve(w http.ResponseWriter, r *http.Request) {
	in := new(object)
	if err := json.NewDecoder(r.Body).Decode(in); err != nil && err != io.EOF {
		n.t.Error(err)
	}
	old := n.objects[path.Base(r.URL.Path)]
	switch {
	case r.Method == http.MethodPost && n.objects[in.Metadata.Name] == nil:
		in.Metadata.ResourceVersion = strconv.Itoa(n.requests)
		n.objects[in.Metadata.Name] = in
	case r.Method == http.MethodPost:
		w.WriteHeader(http.StatusConflict)
	case old == nil:
		w.WriteHeader(http.StatusNotFound)
	case old.status != 0:
		w.WriteHeader(old.status)
	case r.Method == http.MethodGet:
		_ = json.NewEncoder(w).Encode(old) // the client reports a failure
	default:
		n.t.Errorf("unexpected request: %s %s", r.Method, r.URL)
	}
}

// change runs do while no request is served.
func (n *namespace) change(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
}

func (n *namespace) has(name string) (found bool) {
	n.change(func() { found = n.objects[name] != nil })
	return found
}

func (n *namespace) marker() *kube.ConfigMap {
	n.t.Helper()
	marker, err := n.api.ConfigMap(n.t.Context(), "kmsd-cluster")
	check(n.t, err)
	return marker
}

func (n *namespace) wantStarts(ordinal int) {
	n.t.Helper()
	check(n.t, n.pods[ordinal].prepare(n.t.Context()))
}

func (n *namespace) wantWaits(ordinal int, why string) {
	n.t.Helper()
	if err := n.pods[ordinal].prepare(n.t.Context()); err == nil || !strings.Contains(err.Error(), why) {
		n.t.Errorf("kmsd-%d: got %v, want %q", ordinal, err, why)
	}
}

// unreachable is a network in which no node answers.
type unreachable struct{}

func (unreachable) Listen(string) (net.Listener, error) { return nil, errors.New("no network") }

func (unreachable) Dial(context.Context, string) (net.Conn, error) {
	return nil, errors.New("no network")
}
