//go:build slow

package windows_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/fakeissuer"
)

// A provider is an identity provider that signs in a member of the group shop at once.
type provider struct {
	*httptest.Server
	t   *testing.T
	key *ecdsa.PrivateKey
}

func newProvider(t *testing.T) *provider {
	p := &provider{t: t, key: fakeissuer.NewECKey(t, elliptic.P256())}
	p.Server = httptest.NewTLSServer(p)
	t.Cleanup(p.Close)
	return p
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response := map[string]any{"issuer": p.URL, "authorization_endpoint": p.URL + "/auth", "token_endpoint": p.URL + "/token"}
	switch r.URL.Path {
	case "/auth": // the code carries the nonce
		query := url.Values{"code": {r.FormValue("nonce")}, "state": {r.FormValue("state")}}
		http.Redirect(w, r, r.FormValue("redirect_uri")+"?"+query.Encode(), http.StatusFound)
		return
	case "/token":
		claims := map[string]any{
			"iss": p.URL, "aud": "kmsd", "sub": "u1", "email": "juergen@example.com", "groups": []string{"shop"},
			"nonce": r.FormValue("code"), "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
		}
		token := fakeissuer.SignJWT(p.t, map[string]any{"alg": "ES256", "kid": "one"}, claims, p.key)
		response = map[string]any{"access_token": "unused", "id_token": token, "refresh_token": "refresh"}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response)
}

func (p *provider) ca() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw}))
}

// keysSetting gives a node the provider's key.
func (p *provider) keysSetting() string {
	file := filepath.Join(p.t.TempDir(), "keys.json")
	if err := os.WriteFile(file, fakeissuer.JWKS(map[string]crypto.PublicKey{"one": p.key.Public()}), 0o600); err != nil {
		p.t.Fatal(err)
	}
	return "KMSD_OIDC_KEYS=" + p.URL + "=" + file
}
