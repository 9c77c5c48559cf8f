package xks_test

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

type obj = testkit.JSON

// pair is two clusters of three nodes. The user cluster has a key whose external key is in the
// provider cluster.
type pair struct {
	*testing.T
	user, provider *testcluster.Cluster
	network        *memnet.Network
	direct         fsm.Route        // to the provider's XKS listeners
	proxy          *fakeproxy.Proxy // the route with injected faults
	// The ids of the store and of both keys, as requests name them.
	store, key, external obj
}

// noLeader is part of the error that the provider causes while it has no leader.
const noLeader = "in the time allotted"

func (p *pair) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *pair) listen() net.Listener {
	l, err := p.network.Machine(0).Listen("127.0.0.1:0")
	p.check(err)
	return l
}

// xksSettings returns the settings of an XKS listener with the certificate of p.proxy.
func (p *pair) xksSettings() config.XKS {
	cert, dir := p.proxy.TLS.Certificates[0], p.TempDir()
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	p.check(err)
	settings := config.XKS{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
	p.check(os.WriteFile(settings.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}), 0o600))
	p.check(os.WriteFile(settings.Key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
	return settings
}

func (p *pair) startProvider() {
	settings := p.xksSettings()
	p.provider = testcluster.Start(p.T, testcluster.Options{Network: p.network, AdjustNode: func(cfg *server.Config) {
		cfg.XKS, cfg.XKSListener = settings, p.listen()
	}})
	p.direct = p.proxy.Route()
	p.direct.Addresses = nil
	for _, n := range p.provider.Nodes {
		p.direct.Addresses = append(p.direct.Addresses, n.Server.Config().XKSListener.Addr().String())
	}
	id := p.provider.NewKey(0)
	secret, err := p.provider.Nodes[0].Keyring().Seal(service.SecretPurpose, fakeproxy.KeyID, []byte(fakeproxy.Secret))
	p.check(err)
	p.provider.Apply(fsm.CreateKeyStore{
		Store:     fsm.XKSProxyStore{Account: testkit.Account, Name: "a", Keys: []string{testkit.ARN(id)}, Principals: []string{awstypes.RootARN(testkit.Account)}, Regions: []string{testkit.Region}},
		AccessKey: fsm.AccessKey{ID: fakeproxy.KeyID, Account: testkit.Account, Type: awstypes.PrincipalKeyStore, UniqueID: "a", Status: fsm.StatusActive, SecretTerm: 1, Secret: secret},
	})
	p.external = obj{"KeyId": id}
}

func newPair(t *testing.T) *pair {
	p := &pair{T: t, network: memnet.New(sweep.Seed(t))}
	p.proxy = fakeproxy.StartOn(t, p.listen())
	p.user = testcluster.Start(t, testcluster.Options{Network: p.network})
	p.startProvider()
	p.user.Apply(fakeproxy.SetRoutes(p.direct))
	p.store = p.must(0, "CreateCustomKeyStore", obj{
		"CustomKeyStoreName": "a", "CustomKeyStoreType": "EXTERNAL_KEY_STORE", "XksProxyConnectivity": "PUBLIC_ENDPOINT", "XksProxyUriEndpoint": "https://" + fakeproxy.Name,
		"XksProxyUriPath": "/111122223333/a/kms/xks/v1", "XksProxyAuthenticationCredential": obj{"AccessKeyId": fakeproxy.KeyID, "RawSecretAccessKey": fakeproxy.Secret},
	})
	p.connect(nil)
	made := p.must(1, "CreateKey", obj{"Origin": "EXTERNAL_KEY_STORE", "CustomKeyStoreId": p.store["CustomKeyStoreId"], "XksKeyId": p.external["KeyId"]})
	p.key = obj{"KeyId": made["KeyMetadata"].(obj)["KeyId"], "KeySpec": "AES_256"}
	return p
}

func (p *pair) do(i int, op string, body obj) (out obj, refusal *awstypes.Error) {
	p.user.Until("the provider responds", func() bool {
		out, refusal = p.user.Do(i, op, body)
		return refusal == nil || !strings.Contains(refusal.Message, noLeader)
	})
	return out, refusal
}

func (p *pair) must(i int, op string, body obj) obj {
	p.Helper()
	out, refusal := p.do(i, op, body)
	if refusal != nil {
		p.Fatalf("%s: %v", op, refusal)
	}
	return out
}

// fails expects the error common to all cryptographic operations, with a part of AWS's message.
func (p *pair) fails(op string, body obj, text string) {
	p.Helper()
	for i := range 3 {
		if _, got := p.do(i, op, body); got == nil || got.Code != "KMSInvalidStateException" || !strings.Contains(got.Message, text) {
			p.Errorf("%s: got %v, want %q", op, got, text)
		}
	}
}

// connect reconnects the store, and expects a ConnectionErrorCode or nil.
func (p *pair) connect(want any) {
	p.Helper()
	var got any
	p.user.Until("the provider responds", func() bool {
		p.user.Do(0, "DisconnectCustomKeyStore", p.store)
		p.user.Do(1, "ConnectCustomKeyStore", p.store)
		got = p.must(2, "DescribeCustomKeyStores", p.store)["CustomKeyStores"].([]any)[0].(obj)["ConnectionErrorCode"]
		return got == want || got != "XKS_PROXY_TIMED_OUT"
	})
	if got != want {
		p.Errorf("connecting: got %v, want %v", got, want)
	}
}

// decrypts decrypts a data key on every node.
func (p *pair) decrypts(made obj) {
	p.Helper()
	for i := range 3 {
		if p.must(i, "Decrypt", made)["Plaintext"] != made["Plaintext"] {
			p.Error("another data key")
		}
	}
}

// forward forwards a request to the provider.
func (p *pair) forward(w http.ResponseWriter, r *http.Request) {
	p.provider.Nodes[0].Server.APIHandler().ServeHTTP(w, r)
}

// hang is a proxy that never responds.
func hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // or the server would not see the client leave
	<-r.Context().Done()
	panic(http.ErrAbortHandler)
}

// echo answers all requests as the provider answered the first.
func (p *pair) echo() http.HandlerFunc {
	var mu sync.Mutex
	var first *httptest.ResponseRecorder
	return func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if first == nil || first.Code != http.StatusOK {
			first = httptest.NewRecorder()
			p.forward(first, r)
		}
		w.WriteHeader(first.Code)
		_, _ = w.Write(first.Body.Bytes())
	}
}

func TestTwoClusters(t *testing.T) { synctest.Test(t, testTwoClusters) }

func testTwoClusters(t *testing.T) {
	p := newPair(t)
	made := p.must(2, "GenerateDataKey", p.key)
	p.provider.Must(0, "RotateKeyOnDemand", p.external)
	p.decrypts(made)
	p.provider.Must(1, "DisableKey", p.external)
	p.fails("Decrypt", made, "the external key is not enabled")
	p.provider.Must(2, "EnableKey", p.external)
	p.decrypts(made)

	p.faults(made)
	p.replays(made)

	p.user.Apply(fakeproxy.SetRoutes(p.direct))
	p.decrypts(made)
	p.provider.Stop(0) // the first address of the route
	p.decrypts(made)
	p.connect(nil)
}

// faults breaks the route between the clusters. Other keys keep working, and the store recovers
// after each fault.
func (p *pair) faults(made obj) {
	own := obj{"KeyId": p.user.NewKey(0), "KeySpec": "AES_256"}
	good, untrusted := p.proxy.Route(), p.direct
	untrusted.Roots = ""
	cut := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	changed := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(bytes.Replace(body, []byte("kmsOp"), []byte("KMSOp"), 1)))
		p.forward(w, r)
	}
	for _, f := range []struct {
		route      fsm.Route
		way        http.HandlerFunc
		text, code string
	}{
		{good, hang, "did not respond in time", "XKS_PROXY_TIMED_OUT"},
		{good, cut, "cannot communicate with the external key store proxy", "XKS_PROXY_NOT_REACHABLE"},
		{untrusted, p.forward, "cannot establish a TLS connection", "XKS_PROXY_INVALID_TLS_CONFIGURATION"},
		{good, changed, "could not authenticate AWS KMS", "INVALID_CREDENTIALS"},
	} {
		p.user.Apply(fakeproxy.SetRoutes(f.route))
		p.proxy.Set(f.way)
		p.fails("Decrypt", made, f.text)
		p.fails("GenerateDataKey", p.key, f.text)
		p.decrypts(p.must(0, "GenerateDataKey", own))
		p.connect(f.code)
		p.fails("Decrypt", made, "is unavailable")
		p.user.Apply(fakeproxy.SetRoutes(p.direct))
		p.connect(nil)
		p.decrypts(made)
	}
	_, got := p.do(0, "UpdateCustomKeyStore", obj{"CustomKeyStoreId": p.store["CustomKeyStoreId"],
		"XksProxyAuthenticationCredential": obj{"AccessKeyId": fakeproxy.KeyID, "RawSecretAccessKey": strings.Repeat("a", 43)}})
	if got == nil || got.Code != "XksProxyIncorrectAuthenticationCredentialException" {
		p.Errorf("a wrong secret: got %v", got)
	}
}

// replays sends genuine responses to other requests, and a genuine request long after it was
// signed.
func (p *pair) replays(made obj) {
	p.user.Apply(fakeproxy.SetRoutes(p.proxy.Route()))
	p.proxy.Set(p.echo())
	other := p.must(0, "GenerateDataKey", p.key)
	p.fails("GenerateDataKey", p.key, "cannot interpret the response")
	p.fails("Decrypt", made, "cannot interpret the response")
	p.proxy.Set(p.echo())
	p.decrypts(other)
	p.fails("Decrypt", made, "The ciphertext that the external key store proxy submitted for decryption")

	p.proxy.Set(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.forward(httptest.NewRecorder(), r)
		p.provider.Advance(16 * time.Minute)
		p.user.Advance(16 * time.Minute)
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.forward(w, r)
	})
	p.fails("Decrypt", made, "could not authenticate AWS KMS")
}
