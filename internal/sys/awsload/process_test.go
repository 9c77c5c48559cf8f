//go:build unix

package awsload

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// The shell's child keeps its output open until the test has ended.
func TestStuckProcessBlocksNoLaterLookup(t *testing.T) {
	sweep.Long(t)
	for name, profile := range map[string]string{"directly": "", "for a role": role + "source_profile=q\n[profile q]\n"} {
		t.Run(name, func(t *testing.T) {
			state := writeFile(t, "")
			program := writeFile(t, `if [ -s $1 ]; then echo '{"Version":1,"AccessKeyId":"program","SecretAccessKey":"s"}'; exit; fi
while [ -e $1 ]; do sleep 1; done 2>/dev/null`)
			useProfile(t, profile+"credential_process=sh "+program+" "+state+" 2>/dev/null | cat\n")
			var signedBy string
			sts := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
				signedBy = r.Header.Get("Authorization")
				return nil, context.Canceled
			})
			cfg, err := Config(t.Context(), Load, "p", config.WithHTTPClient(sts), config.WithRetryMaxAttempts(1),
				config.WithProcessCredentialOptions(func(o *processcreds.Options) { o.Timeout = 2 * time.Second }))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := cfg.Credentials.Retrieve(ctx); err == nil || !strings.Contains(err.Error(), "credential process timed out") {
				t.Fatalf("the first lookup: %v", err)
			}
			if err := os.WriteFile(state, []byte("answer"), 0o600); err != nil {
				t.Fatal(err)
			}
			for ctx.Err() == nil { // on a busy machine, the program may again need too long
				if found, _ := cfg.Credentials.Retrieve(ctx); found.AccessKeyID == "program" || strings.Contains(signedBy, "Credential=program/") {
					return
				}
			}
			t.Error("no later lookup has run the program")
		})
	}
}

func TestFailedRenewalReturnsNoExpiredSession(t *testing.T) {
	errOutage, calls := errors.New("outage"), 0
	source := aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		if calls++; calls > 1 {
			return aws.Credentials{}, errOutage
		}
		return aws.Credentials{AccessKeyID: "old", SecretAccessKey: "s", CanExpire: true, Expires: time.Now().Add(-time.Second)}, nil
	})
	useProfile(t, "")
	cfg, err := Config(t.Context(), Load, "p", config.WithCredentialsProvider(source))
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if found, err := cfg.Credentials.Retrieve(t.Context()); !errors.Is(err, errOutage) {
			t.Errorf("got %s, %v", found.AccessKeyID, err)
		}
	}
}
