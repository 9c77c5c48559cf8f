package kmsclient

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"github.com/kmsd/kmsd/internal/client/transport"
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
		if _, err := c.Credentials(t.Context()); err == nil || explainCredentials(err).Cause != Unavailable {
			t.Errorf("during the outage: got %v, want STS reported as unavailable", err)
		}

		issuer.down = false
		if found, err := c.Credentials(t.Context()); err != nil || found.Expired() {
			t.Errorf("after the outage: got %v and a session until %v, want a new session", err, found.Expires)
		}
	})
}
