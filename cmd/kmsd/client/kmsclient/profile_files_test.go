package kmsclient

import (
	"context"
	"encoding/base64"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

const profileKey = "aws_access_key_id = a\naws_secret_access_key = planted\n"

// wantProfileFailure checks the error that the profile "old" gives as a source and as a target. In want,
// CONFIG and CREDENTIALS stand for the paths of the two files.
func wantProfileFailure(t *testing.T, settings, secrets, want string) {
	t.Helper()
	useEnvironment(t, settings)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", writeFile(t, []byte(secrets)))
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ENDPOINT_URL", serve(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("got a request for %s", r.URL) }))
	files := FindProfileFiles(os.Getenv)
	want = strings.NewReplacer("CONFIG", files.Config, "CREDENTIALS", files.Credentials).Replace(want)
	for _, isSource := range []bool{true, false} {
		c, err := New(t.Context(), Options{Profile: "old", IsSource: isSource, NoAWS: !isSource, LoadConfig: LoadConfig})
		if err == nil {
			_, err = c.Caller(t.Context())
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "planted") {
			t.Errorf("%q and %q, source %t: got %v, want %q", settings, secrets, isSource, err, want)
		}
	}
}

func TestIgnoredProfileOrKeyIsExplained(t *testing.T) {
	const old, role = "[profile old]\n", "[profile old]\nrole_arn = arn:aws:iam::111122223333:role/r\nsource_profile = b\n"
	for _, c := range []struct{ settings, secrets, want string }{
		{"[profile other]\n", "[older]\n", "It is in neither CONFIG nor CREDENTIALS."},
		{"", "", "It is in neither CONFIG (empty) nor CREDENTIALS (empty)."},
		{"[profile old]\rregion = a\r", "", "CONFIG has CR line ends"},
		{"\ufeff" + old + profileKey, "", "CONFIG begins with a byte-order mark"},
		{"\xff\xfe" + strings.Join(strings.Split(old, ""), "\x00") + "\x00", "", "CONFIG is in UTF-16"},
		{"[old]\n" + profileKey, "", "In CONFIG, write [profile old] instead of [old]."},
		{"", old + profileKey, "In CREDENTIALS, write [old] instead of [profile old]."},
		{old, "\ufeff[old]\n" + profileKey, "CREDENTIALS begins with a byte-order mark"},
		{role + "[b]\n" + profileKey, "", "write [profile b] instead of [b]."},
		{old + "aws_access_key_id = a\naws_secret_access_key =\n", "", "aws_secret_access_key in the profile old is empty in CONFIG"},
		{old, "[old]\r\naws_access_key_id = \"\"\r\naws_secret_access_key = planted\r\n", "aws_access_key_id in the profile old is empty in CREDENTIALS"},
		{role, "[b]\naws_access_key_id = a\naws_secret_access_key = # later\n", "aws_secret_access_key in the profile b is empty"},
	} {
		wantProfileFailure(t, c.settings, c.secrets, c.want)
	}
}

func TestHarmlessFormsAreNotBlamed(t *testing.T) {
	for _, text := range []string{
		"\ufeff[profile other]\n[profile old]\r\n",
		"[old]\n[profile old]\n",
		"[profile old]\n[profile other]\naws_secret_access_key =\n",
	} {
		if why := (ProfileFiles{Config: writeFile(t, []byte(text))}).whyIgnored("old"); why != "" {
			t.Errorf("%q: got %q", text, why)
		}
	}
}

func TestUnusableCABundleOfAProfileIsNamed(t *testing.T) {
	absent, notPEM := filepath.Join(t.TempDir(), "absent"), writeFile(t, []byte("planted"))
	for path, want := range map[string]string{
		absent:     "names a file that cannot be read: open " + absent,
		"~/ca.pem": "begins with ~, which AWS's SDK for Go does not expand",
		notPEM:     "names a file without a readable certificate: " + notPEM,
	} {
		wantProfileFailure(t, "[profile old]\nca_bundle = "+path+"\n"+profileKey, "", "ca_bundle in the profile old "+want)
	}
	t.Setenv("AWS_CA_BUNDLE", absent)
	wantProfileFailure(t, "[profile old]\nca_bundle = other\n", "", "AWS_CA_BUNDLE names a file that cannot be read")
}

func TestContentsInPlaceOfAPathAreNotShown(t *testing.T) {
	wantProfileFailure(t, "[profile old]\nca_bundle = ca.pem\n  planted\n"+profileKey, "", "must be a path")
	useEnvironment(t, "")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "[old]\n"+profileKey)
	for _, profile := range []string{"old", ""} {
		c, err := New(t.Context(), Options{Profile: profile, NoAWS: true, LoadConfig: LoadConfig})
		if err == nil {
			_, err = c.Credentials(t.Context())
		}
		if err == nil || !strings.Contains(err.Error(), "has several lines") || strings.Contains(err.Error(), "planted") {
			t.Errorf("profile %q: got %v", profile, err)
		}
	}
}

func TestEncodedFileInPlaceOfItsPathIsNotShown(t *testing.T) {
	const path = "deploy/production/aws/credentials123" // also valid base64
	encoded := base64.StdEncoding.EncodeToString([]byte("[old]\n" + profileKey))
	useEnvironment(t, "")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	for value, wantShown := range map[string]bool{encoded: false, path: true} {
		t.Setenv("AWS_SHARED_CREDENTIALS_FILE", value)
		_, err := newClient(t, Options{NoAWS: true}).Credentials(t.Context())
		if err == nil || strings.Contains(err.Error(), value) != wantShown {
			t.Errorf("got %v, want the value to be shown: %v", err, wantShown)
		}
	}
}

func TestTokenInPlaceOfItsPathIsNotShown(t *testing.T) {
	const role, token = "arn:aws:iam::111122223333:role/r", "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.planted"
	const unreadable = " names a file that does not exist or cannot be read: "
	wantProfileFailure(t, "[profile old]\nrole_arn = "+role+"\nweb_identity_token_file = "+token, "", "has a token instead of a path")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_ROLE_ARN", role)
	absent := filepath.Join(t.TempDir(), "eyJ.a.b")
	for path, want := range map[string]string{token: "a setting that has a token instead of a path", absent: absent} {
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", path)
		_, err := newClient(t, Options{NoAWS: true}).Credentials(t.Context())
		if err == nil || err.Error() != "AWS_WEB_IDENTITY_TOKEN_FILE"+unreadable+want {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestLongTokenFilesAreRefused(t *testing.T) {
	const role = "role_arn = arn:aws:iam::111122223333:role/r\n"
	long := writeFile(t, nil)
	if err := os.Truncate(long, bounded.DefaultLimit+1); err != nil {
		t.Fatal(err)
	}
	wantRefusal := func(settings string) {
		t.Helper()
		useEnvironment(t, "[default]\n"+settings)
		if _, err := LoadConfig(t.Context()); !bounded.IsTooLong(err) {
			t.Errorf("%q: got %v", settings, err)
		}
	}
	token := role + "web_identity_token_file = " + long
	wantRefusal(role + "source_profile = b\n[profile b]\n" + token)
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", writeFile(t, nil)) // a named profile would win over it
	wantRefusal(token)
	t.Setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", long)
	wantRefusal("")
}

func TestUnreachableEndpointOfAProfileIsNamed(t *testing.T) {
	const endpoint = "https://127.0.0.1:1"
	useEnvironment(t, "[profile old]\nendpoint_url = "+endpoint+"\n"+profileKey)
	for want, o := range map[string]Options{
		"endpoint_url and ca_bundle in the profile old. Flags and variables apply only to the target.": {IsSource: true},

		"The endpoint is endpoint_url in the profile old.": {},
		"run kmsd status on a node.":                       {Endpoints: []string{endpoint}},
	} {
		o.Profile = "old"
		o.Dial = func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		synctest.Test(t, func(t *testing.T) {
			_, err := newClient(t, o).Caller(t.Context())
			if CauseOf(err) != Unavailable || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}
