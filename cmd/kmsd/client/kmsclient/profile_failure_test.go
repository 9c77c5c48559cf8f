package kmsclient

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// sourceFailure returns the error of a call with the source profile "old". sections are the config file after its heading.
func sourceFailure(ctx context.Context, t *testing.T, sections string, processTimeout time.Duration) error {
	t.Helper()
	endpoint := serve(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("got a request for %s", r.URL) })
	useEnvironment(t, "[profile old]\nendpoint_url = "+endpoint+"\n"+sections+"\n")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "false")
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", serve(t, http.NotFound))
	load := func(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
		setTimeout := config.WithProcessCredentialOptions(func(o *processcreds.Options) { o.Timeout = processTimeout })
		return config.LoadDefaultConfig(ctx, append(options, setTimeout)...)
	}
	c, err := New(t.Context(), Options{Profile: "old", IsSource: true, LoadConfig: load})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Caller(ctx)
	return err
}

func TestFailingProfileNamesItsSetting(t *testing.T) {
	sweep.Long(t) // a failure below a role is retried for three seconds
	const role, process = "role_arn = arn:aws:iam::111122223333:role/r\n", "credential_process in the profile old "
	for sections, want := range map[string]string{
		role + "credential_source = Environment":                                            "credential_source = Environment in the profile old cannot work for a source",
		role + "source_profile = b\n[profile b]\n" + role + "credential_source=Environment": "credential_source = Environment in the profile b",
		role + "source_profile = b\n[profile b]\ncredential_process = false":                "credential_process in the profile b failed",
		role + "web_identity_token_file = " + filepath.Join(t.TempDir(), "absent"):          "web_identity_token_file in the profile old names a file that does not exist",
		role: "role_arn in the profile old has no source_profile",
		role + "credential_source = Ec2InstanceMetadata": "credential_source in the profile old needs an EC2 role",

		`credential_process = "/bin/echo" "a" "b c"`:                process + "names a program that was not found",
		`credential_process = env "/bin/echo" "a" "b c"`:            process + "printed no valid credentials",
		`credential_process = echo planted; exit 3`:                 process + "failed (exit status 3)",
		`credential_process = echo planted`:                         process + "printed no valid credentials",
		`credential_process = echo '{"SecretAccessKey":"planted"}'`: process + "printed no valid credentials",
		`credential_process = echo '{"Expiration":"planted"}'`:      process + "printed no valid credentials",
	} {
		err := sourceFailure(t.Context(), t, sections, time.Minute)
		if CauseOf(err) != Misconfigured || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", sections, err, want)
		}
		for ; err != nil; err = errors.Unwrap(err) {
			if strings.Contains(err.Error(), "planted") {
				t.Errorf("%q: the error has the program's output: %v", sections, err)
			}
		}
	}
}

// The outcome decides a command's exit code, which scripts depend on.
func TestNamingASettingKeepsTheOutcome(t *testing.T) {
	sweep.Long(t) // a failure below a role is retried for three seconds
	const role = "role_arn = arn:aws:iam::111122223333:role/r\n"
	const chain, environment = role + "source_profile = b\n[profile b]\n", role + "credential_source = Environment"
	token := role + "web_identity_token_file = " + filepath.Join(t.TempDir(), "absent")
	endpoint := serve(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("got a request for %s", r.URL) })
	for _, c := range []struct {
		sections, stsPath, setting string
		cause                      Cause
		outcome                    Outcome
	}{
		{environment, "", "credential_source", Misconfigured, Failed},
		{chain + environment, "", "credential_source", Misconfigured, Failed},
		{environment, "/sts", "credential_source", Misconfigured, NotSent},
		{token, "", "web_identity_token_file", Misconfigured, NotSent},
		{chain + token, "", "web_identity_token_file", Unavailable, Failed},
		{chain + token, "/sts", "web_identity_token_file", Misconfigured, NotSent},
	} {
		useEnvironment(t, "[profile old]\n"+c.sections+"\n")
		t.Setenv("AWS_ACCESS_KEY_ID", "")
		t.Setenv("AWS_ENDPOINT_URL", endpoint)
		t.Setenv("AWS_ENDPOINT_URL_STS", endpoint+c.stsPath)
		_, err := newClient(t, Options{Profile: "old", NoAWS: true}).Caller(t.Context())
		if CauseOf(err) != c.cause || OutcomeOf(err) != c.outcome || !strings.Contains(err.Error(), c.setting) {
			t.Errorf("%+v: got cause %d, outcome %d: %v", c, CauseOf(err), OutcomeOf(err), err)
		}
	}
}

func TestSlowCredentialProcessIsNamed(t *testing.T) {
	const want = "credential_process in the profile old did not finish in time"
	err := sourceFailure(t.Context(), t, "credential_process = exec sleep 600", time.Millisecond)
	if CauseOf(err) != Misconfigured || !strings.Contains(err.Error(), want) {
		t.Errorf("after the SDK's timeout: got %v", err)
	}
	expired, cancel := context.WithDeadline(t.Context(), time.Time{})
	defer cancel()
	err = sourceFailure(expired, t, "credential_process = exec sleep 600", time.Millisecond)
	if !strings.Contains(err.Error(), want) {
		t.Errorf("after the caller's timeout: got %v", err)
	}
}

func TestDeniedRoleOfASourceIsNamed(t *testing.T) {
	endpoint := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("x-amzn-RequestId", "1")
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>no</Message></Error></ErrorResponse>", http.StatusForbidden)
	})
	useEnvironment(t, "[profile old]\nendpoint_url = "+endpoint+"\nrole_arn = arn:aws:iam::111122223333:role/r\nsource_profile = b\n"+
		"[profile b]\naws_access_key_id = a\naws_secret_access_key = b\n")
	_, err := newClient(t, Options{Profile: "old", IsSource: true}).Caller(t.Context())
	if CauseOf(err) != Misconfigured || !strings.Contains(err.Error(), "AccessDenied: no\nCheck the role's trust policy, and role_arn") {
		t.Errorf("got %v", err)
	}
}
