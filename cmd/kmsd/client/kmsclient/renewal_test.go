package kmsclient

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
)

// hourlySTS issues sessions that last an hour, unless it is down.
type hourlySTS struct{ down bool }

func (s *hourlySTS) AssumeRole(context.Context, *sts.AssumeRoleInput, ...func(*sts.Options)) (*sts.AssumeRoleOutput, error) {
	if s.down {
		return nil, &transport.UnavailableError{URLs: []string{"a"}, Errs: []error{syscall.ECONNREFUSED}}
	}
	return &sts.AssumeRoleOutput{Credentials: &types.Credentials{
		AccessKeyId: new("id"), SecretAccessKey: new("secret"), SessionToken: new("token"), Expiration: new(time.Now().Add(time.Hour)),
	}}, nil
}

func TestSessionThatExpiresInAnOutageIsRenewedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		issuer := &hourlySTS{}
		cache := aws.NewCredentialsCache(stscreds.NewAssumeRoleProvider(issuer, "role"))
		c := &Client{sources: &sources{cfg: aws.Config{Credentials: cache}}}
		if _, err := c.Credentials(t.Context()); err != nil {
			t.Fatal(err)
		}

		issuer.down = true
		time.Sleep(2 * time.Hour)
		if _, err := c.Credentials(t.Context()); err == nil || c.explainCredentials(err).Cause != Unavailable {
			t.Errorf("during the outage: got %v, want STS reported as unavailable", err)
		}

		issuer.down = false
		if found, err := c.Credentials(t.Context()); err != nil || found.Expired() {
			t.Errorf("after the outage: got %v and a session until %v, want a new session", err, found.Expires)
		}
	})
}

// A stale node's sessions last four minutes.
func TestShortSessionIsReused(t *testing.T) {
	var issued atomic.Int32
	endpoint := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		issued.Add(1)
		w.Header().Set("x-amzn-RequestId", "1")
		fmt.Fprintf(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>id</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
<SessionToken>t</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`,
			time.Now().Add(4*time.Minute).UTC().Format(time.RFC3339))
	})
	useEnvironment(t, "[profile role]\nrole_arn = arn:aws:iam::111122223333:role/r\ncredential_source = Environment\n")
	c := newClient(t, Options{Endpoints: []string{endpoint}, Profile: "role"})
	for range 3 {
		if _, err := c.Credentials(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if got := issued.Load(); got != 1 {
		t.Errorf("three calls took %d sessions, want 1", got)
	}
}
