package httpapi_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// Calls that authenticate with a token reach the service without a caller, whether or not they are
// signed. All other calls need a signature.
func TestUnsignedCalls(t *testing.T) {
	t.Parallel()
	f := newFakeService(t)
	f.known["sts.AssumeRoleWithWebIdentity"] = true
	f.unsigned = map[string]bool{"sts.AssumeRoleWithWebIdentity": true}
	f.do = func(context.Context, *service.Call) ([]byte, error) {
		return nil, &awstypes.Error{Code: awstypes.CodeExpiredToken, Message: "Token expired"}
	}
	addr := start(t, f)
	form := map[string]string{"Content-Type": "application/x-www-form-urlencoded; charset=utf-8"}
	const body = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&WebIdentityToken=abcd"
	unsigned := func(host, body string) string {
		r, err := http.NewRequest(http.MethodPost, "http://"+addr+"/", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Host = host
		r.Header.Set("Content-Type", form["Content-Type"])
		return raw(t, r)
	}
	for _, request := range []string{
		unsigned("sts.eu-west-1.amazonaws.com", body), unsigned(addr, body),
		raw(t, signedRequest(t, "sts", http.MethodPost, "http://"+addr+"/", form, body, now)),
	} {
		got := send(t, addr, request)
		want := `<ErrorResponse xmlns="` + stsNamespace + `"><Error><Type>Sender</Type><Code>ExpiredTokenException</Code><Message>Token expired</Message></Error>`
		if got.status != "HTTP/1.1 400 Bad Request" || !strings.HasPrefix(got.body, want) {
			t.Errorf("got %s %s", got.status, got.body)
		}
	}
	for i, region := range []string{"eu-west-1", "us-east-1", "us-east-1"} {
		if c := f.seen()[i]; c.Region != region || c.Principal.Type != "" || string(c.Body) != body {
			t.Errorf("call %d reached the service as %+v", i, c)
		}
	}
	got := send(t, addr, unsigned(addr, "Action=GetCallerIdentity&Version=2011-06-15"))
	if got.status != "HTTP/1.1 403 Forbidden" || !strings.Contains(got.body, "<Code>MissingAuthenticationToken</Code>") || len(f.seen()) != 3 {
		t.Errorf("without a signature: got %s %s", got.status, got.body)
	}
}
