package adminclient_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
)

func TestKeyStoresAndTokensByPages(t *testing.T) {
	t.Parallel()
	_, endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		marker := r.URL.Query().Get("marker")
		next := map[string]string{"": "/a", "/a": "/b"}[marker]
		fmt.Fprintf(w, `{"keyStores":[{"name":%q}],"tokens":[{"tokenId":%[1]q}],"nextMarker":%q}`, marker, next)
	})
	c := newClient(t, adminclient.Config{Endpoint: endpoint, Credentials: credentials})
	stores, err := c.KeyStores(t.Context())
	if err != nil || len(stores.KeyStores) != 3 || stores.KeyStores[2].Name != "/b" || stores.NextMarker != "" {
		t.Errorf("got %+v, %v", stores, err)
	}
	tokens, err := c.JoinTokens(t.Context())
	if err != nil || len(tokens.Tokens) != 3 || tokens.Tokens[2].TokenID != "/b" || tokens.NextMarker != "" {
		t.Errorf("got %+v, %v", tokens, err)
	}
}
