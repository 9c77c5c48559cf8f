package kmsclient

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/logging"
)

const (
	testKey  = "arn:aws:kms:eu-west-3:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"
	testUser = "arn:aws:iam::111122223333:user/ann"
)

// useEnvironment sets an access key, a Region and the given shared configuration.
func useEnvironment(t *testing.T, sharedConfig string) {
	t.Helper()
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, []byte(sharedConfig)))
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIDENVIRONMENT")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_REGION", "us-east-1")
}

func writeFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func newClient(t *testing.T, o Options) *Client {
	t.Helper()
	o.LoadConfig = config.LoadDefaultConfig
	c, err := New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// echoSigner answers a KMS call with the signature's credential scope as the key's ARN, and
// an STS call with a session.
func echoSigner(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("x-amzn-RequestId", "1")
	if r.Header.Get("X-Amz-Target") == "" {
		fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>ASIASESSION</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
<SessionToken>t</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></%[1]sResult></%[1]sResponse>`, r.FormValue("Action"))
		return
	}
	_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	scope := strings.Split(credential, "/")
	fmt.Fprintf(w, `{"KeyId": "%s in %s"}`, scope[0], scope[2])
}

func failWith(status int, code, message string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"__type": %q, "message": %q}`, code, message)
	}
}

func wantSigner(t *testing.T, c *Client, key, want string) {
	t.Helper()
	if got, err := c.Decrypt(t.Context(), key, []byte("x"), nil); err != nil || got.KeyARN != want {
		t.Errorf("the call was signed by %q (%v), want %q", got.KeyARN, err, want)
	}
}

func TestAWSConfiguration(t *testing.T) {
	good, bad := serve(t, echoSigner), serve(t, failWith(400, "NotFoundException", ""))
	useEnvironment(t, "[profile p]\naws_access_key_id = AKIDPROFILE\naws_secret_access_key = s\nendpoint_url = "+good+"\n")
	wantSigner(t, newClient(t, Options{Profile: "p"}), "alias/a", "AKIDPROFILE in us-east-1")

	t.Setenv("AWS_ENDPOINT_URL", bad)
	wantSigner(t, newClient(t, Options{Endpoints: []string{good}, Region: "ca-west-1"}), "alias/a", "AKIDENVIRONMENT in ca-west-1")

	t.Setenv("AWS_ENDPOINT_URL_KMS", good)
	wantSigner(t, newClient(t, Options{}), testKey, "AKIDENVIRONMENT in eu-west-3")
}

func TestRoleSessionsFailOver(t *testing.T) {
	endpoints := []string{serve(t, failWith(503, "ServiceUnavailable", "")), serve(t, echoSigner)}
	useEnvironment(t, `[profile user]
aws_access_key_id = AKIDPROFILE
aws_secret_access_key = s
[profile role]
role_arn = arn:aws:iam::111122223333:role/r
source_profile = user
[profile pod]
role_arn = arn:aws:iam::111122223333:role/r
web_identity_token_file = `+writeFile(t, []byte("token")))
	t.Setenv("AWS_ENDPOINT_URL", serve(t, failWith(400, "AccessDenied", "")))
	for _, profile := range []string{"role", "pod"} {
		wantSigner(t, newClient(t, Options{Endpoints: endpoints, Profile: profile}), testKey, "ASIASESSION in eu-west-3")
	}
}

func TestCABundle(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(echoSigner))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	useEnvironment(t, "")
	plain := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	notepad := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(plain, "\n", "\r\n"))) {
		notepad = append(notepad, byte(unit), byte(unit>>8))
	}
	for _, bundle := range [][]byte{[]byte(plain), notepad} {
		c := newClient(t, Options{Endpoints: []string{server.URL}, CABundle: writeFile(t, bundle)})
		wantSigner(t, c, testKey, "AKIDENVIRONMENT in eu-west-3")
	}
	_, err := newClient(t, Options{Endpoints: []string{server.URL}}).Decrypt(t.Context(), testKey, []byte("x"), nil)
	if CauseOf(err) != Unavailable || !strings.Contains(err.Error(), "--ca-bundle") {
		t.Errorf("without the CA: %v", err)
	}
}

func TestErrorsNameTheNextStep(t *testing.T) {
	useEnvironment(t, "")
	denied := "User: " + testUser + " is not authorized to perform: kms:Decrypt"
	for _, c := range []struct {
		key, code, message string
		cause              Cause
		want               string
	}{
		{testKey, "DisabledException", "", KeyDisabled, "kmsd key enable " + testKey},
		{"alias/a", "DisabledException", testKey + " is disabled.", KeyDisabled, "key enable " + testKey},
		{testKey, "KMSInvalidStateException", "pending deletion", KeyDisabled, "kmsd key undelete " + testKey},
		{testKey, "KMSInvalidStateException", "pending import", KeyDisabled, "pending import\nTo see its state"},
		{testKey, "KMSInvalidStateException", "The key material 1 is retired. Its administrator", KeyDisabled, "is retired.\nIts administrator"},
		{"alias/app", "NotFoundException", "", KeyNotFound, "alias/app does not exist"},
		{"alias/a", "NotFoundException", "", KeyNotFound, "alias/a does not exist in us-east-1"},
		{testKey, "AccessDeniedException", denied, AccessDenied, "kmsd explain " + testUser + " kms:Decrypt " + testKey + " --context kms:EncryptionContext:k=v"},
		{"alias/a", "AccessDeniedException", denied, AccessDenied, "alias/a --account 111122223333 --region us-east-1"},
		{testKey, "InvalidCiphertextException", "", InvalidCiphertext, "encryption context"},
		{testKey, "UnrecognizedClientException", "", Misconfigured, "rejected the credentials"},
		{testKey, "InvalidSignatureException", "", Misconfigured, "rewrites the Host header"},
		{testKey, "SignatureDoesNotMatch", "", Misconfigured, "rewrites the Host header"},
		{testKey, "NewException", "one\nline", Other, `NewException: one\nline`},
		{"arn:aws:kms:example.com/:111122223333:key/k", "", "", Misconfigured, "not a Region"},
	} {
		client := newClient(t, Options{Endpoints: []string{serve(t, failWith(400, c.code, c.message))}})
		_, err := client.Decrypt(t.Context(), c.key, []byte("x"), map[string]string{"k": "v"})
		if CauseOf(err) != c.cause || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got cause %d and %q, want %d and %q", c.code, CauseOf(err), err, c.cause, c.want)
		}
	}
}

// A user pastes the command into a shell, and its words come from a file.
func TestExplainCommandIsSafeToPaste(t *testing.T) {
	t.Parallel()
	const value = `'; echo $(id) "` + "`id`"
	line := request{action: "Decrypt", key: testKey, context: map[string]string{"k": value}}.explainCommand("")
	out, err := exec.Command("sh", "-c", `kmsd() { printf '%s\n' "$@"; }; `+line).Output()
	if want := "explain\nPRINCIPAL\nkms:Decrypt\n" + testKey + "\n--context\nkms:EncryptionContext:k=" + value + "\n"; err != nil || string(out) != want {
		t.Errorf("%s\nhas the words\n%s(%v), want\n%s", line, out, err, want)
	}
}

func TestBadSettings(t *testing.T) {
	useEnvironment(t, "")
	for want, o := range map[string]Options{
		"must be a URL":           {Endpoints: []string{"kms1.example.com:9400"}},
		"a user name":             {Endpoints: []string{"https://ann:hunter2@kms1.example.com"}},
		"contains no certificate": {CABundle: writeFile(t, []byte("text"))},
		"missing":                 {Profile: "missing"},
	} {
		o.LoadConfig = config.LoadDefaultConfig
		if _, err := New(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	_, err := newClient(t, Options{Endpoints: []string{serve(t, echoSigner)}}).KeyARN(t.Context(), testKey)
	if CauseOf(err) != Misconfigured || !strings.Contains(err.Error(), "no AWS credentials: none are set") {
		t.Errorf("without credentials: %v", err)
	}
}

// Without an endpoint, the Region selects the host. The test sends no request.
func TestARNCannotSelectAnotherHost(t *testing.T) {
	useEnvironment(t, "")
	c := newClient(t, Options{})
	for region, want := range map[string]bool{
		"us-east-1": true, "us-gov-west-1": true, "ap-southeast-7": true, "eusc-de-east-1": true,
		"s3": false, "s3-us-west-2": false, "s3-website-us-east-1": false, "compute-1": false,
	} {
		if _, err := c.regionOf("arn:aws:kms:" + region + ":111122223333:key/k"); (err == nil) != want {
			t.Errorf("%s: %v", region, err)
		}
	}
}

// The audit log records the User-Agent.
func TestCallsNameTheProgram(t *testing.T) {
	useEnvironment(t, "")
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.UserAgent(), " app/kmsd") {
			t.Errorf("the User-Agent is %q", r.UserAgent())
		}
		echoSigner(w, r)
	})
	wantSigner(t, newClient(t, Options{Endpoints: []string{endpoint}}), testKey, "AKIDENVIRONMENT in eu-west-3")
}

func TestExplainCommandNamesTheEndpointThatAnswered(t *testing.T) {
	useEnvironment(t, "")
	endpoints := []string{serve(t, failWith(503, "ServiceUnavailable", "")), serve(t, failWith(400, "AccessDeniedException", ""))}
	_, err := newClient(t, Options{Endpoints: endpoints}).KeyARN(t.Context(), testKey)
	if err == nil || !strings.HasSuffix(err.Error(), " --endpoint "+endpoints[1]) {
		t.Errorf("got %v", err)
	}
	for endpoint, want := range map[string]string{ // no request is sent
		"":                                     "no permission: denied",
		"https://kms.us-east-1.amazonaws.com":  "no permission: denied",
		"https://ann:hunter2@kms1.example.com": " --endpoint https://kms1.example.com --ca-bundle ca.pem",
	} {
		_, got := request{endpoint: endpoint, caBundle: "ca.pem"}.explainRefusal("AccessDeniedException", "denied")
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, want it to end in %q", endpoint, got, want)
		}
	}
}

func TestHTTPOnATLSPort(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(echoSigner))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	useEnvironment(t, "")
	c := newClient(t, Options{Endpoints: []string{"http://" + server.Listener.Addr().String()}})
	if _, err := c.KeyARN(t.Context(), testKey); err == nil || !strings.Contains(err.Error(), "with https://") {
		t.Errorf("got %v", err)
	}
	if logger := c.api.Options().Logger; logger != (logging.Nop{}) {
		t.Errorf("the SDK logs to a %T", logger)
	}
}
