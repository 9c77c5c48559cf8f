package adminclient_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestWrongSignatureNamesHost(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		code, message string
		namesHost     bool
	}{
		{"InvalidSignatureException", "The request signature we calculated does not match.", true},
		{"InvalidSignatureException", "Signature expired.", false},
		{"UnrecognizedClientException", "The security token is invalid.", false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("x-amzn-RequestId", "1")
			w.Header().Set("x-amzn-ErrorType", c.code)
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"__type":%q,"message":%q}`, c.code, c.message)
		}))
		t.Cleanup(server.Close)
		client, err := adminclient.New(adminclient.Config{Endpoint: server.URL, Credentials: credentials, NoWait: true})
		if err != nil {
			t.Fatal(err)
		}
		_, err = client.Do(t.Context(), admin.GetStatus, nil)
		if text := fmt.Sprint(err); !strings.Contains(text, c.message) || strings.Contains(text, "Host header") != c.namesHost {
			t.Errorf("%s: got %q", c.code, text)
		}
	}
}
