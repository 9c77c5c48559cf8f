package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
)

const exposed = "x-amzn-RequestId,x-amzn-ErrorType,x-amzn-ErrorMessage,Date"

// TestPreflight sends the CORS preflight request that precedes a browser's first call.
func TestPreflight(t *testing.T) {
	t.Parallel()
	f := newFakeService(t)
	addr := start(t, f)
	const sdk = "amz-sdk-invocation-id,amz-sdk-request,authorization,content-type,x-amz-date,x-amz-security-token,x-amz-target,x-amz-user-agent"
	for _, c := range []struct{ name, asked, allowed string }{
		{"SDK", sdk, sdk},
		{"with spaces", "authorization, x-amz-date", "authorization, x-amz-date"},
		{"none", "", ""},
		{"too long", strings.Repeat("a", 2000), ""},
		{"no names", "<script>", ""},
	} {
		request := "OPTIONS / HTTP/1.1\r\nHost: kms\r\nOrigin: https://app.example.com\r\nAccess-Control-Request-Method: POST\r\n"
		if c.asked != "" {
			request += "Access-Control-Request-Headers: " + c.asked + "\r\n"
		}
		got := send(t, addr, request+"\r\n")
		if got.status != "HTTP/1.1 200 OK" || got.body != "" {
			t.Errorf("%s: got %s %q", c.name, got.status, got.body)
		}
		want := map[string]string{
			"Access-Control-Allow-Origin": "*", "Access-Control-Allow-Methods": "POST",
			"Access-Control-Expose-Headers": exposed, "Access-Control-Max-Age": "172800", "Content-Length": "0",
		}
		if c.allowed != "" {
			want["Access-Control-Allow-Headers"] = c.allowed
		}
		checkHeader(t, got, want)
	}
	checkUntouched(t, f)
}

// TestBrowsersCanReadResponses checks that a script in a browser can read responses and errors,
// and needs a signature like any other client.
func TestBrowsersCanReadResponses(t *testing.T) {
	t.Parallel()
	f := newFakeService(t)
	f.known["iam.DeleteUser"] = true
	addr := start(t, f)
	unsigned := "POST / HTTP/1.1\r\nHost: kms\r\nOrigin: https://app.example.com\r\nX-Amz-Target: TrentService.ListKeys\r\nContent-Length: 2\r\n\r\n{}"
	query := func(service, body string) string {
		return raw(t, signedRequest(t, service, http.MethodPost, "http://"+addr+"/", map[string]string{"Origin": "https://app.example.com"}, body, now))
	}
	for _, c := range []struct{ name, request, status string }{
		{"KMS", strings.Replace(signedKMS(t, addr, "ListKeys", "{}"), "\r\n", "\r\nOrigin: https://app.example.com\r\n", 1), "200 OK"},
		{"STS", query("sts", "Action=GetCallerIdentity&Version=2011-06-15"), "200 OK"},
		{"IAM", query("iam", "Action=DeleteUser&Version=2010-05-08&UserName=bob"), "200 OK"},
		{"unsigned", unsigned, "400 Bad Request"},
		{"too large", strings.Replace(unsigned, "Length: 2", "Length: 9999999", 1), "413 Request Entity Too Large"},
	} {
		got := send(t, addr, c.request)
		if got.status != "HTTP/1.1 "+c.status {
			t.Errorf("%s: got %s %s", c.name, got.status, got.body)
		}
		if got.header["Access-Control-Allow-Origin"] != "*" || got.header["Access-Control-Expose-Headers"] != exposed {
			t.Errorf("%s: got %v", c.name, got.header)
		}
	}
	// The admin API allows no cross-origin requests.
	got := send(t, addr, "OPTIONS /v1/status HTTP/1.1\r\nHost: kms\r\nOrigin: https://app.example.com\r\n\r\n")
	if got.status != "HTTP/1.1 404 Not Found" || got.header["Access-Control-Allow-Origin"] != "" {
		t.Errorf("the admin API allows a cross-origin request: %+v", got)
	}
}
