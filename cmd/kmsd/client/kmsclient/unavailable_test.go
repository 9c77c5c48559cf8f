package kmsclient

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestUnavailableKeyIsNoOutage(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]bool{"KeyUnavailableException": false, "KMSInternalException": true} {
		err := request{}.explain(&transport.UnavailableError{URLs: []string{"a", "b"}, Errs: []error{syscall.ECONNREFUSED, &transport.ResponseError{Status: 500, Code: code}}})
		if CauseOf(err) != Unavailable || AffectsAllKeys(err) != want {
			t.Errorf("%s: got cause %d, and AffectsAllKeys is not %t", code, CauseOf(err), want)
		}
	}
}

func TestOnlyANewFeatureNeedsTheHoldReleased(t *testing.T) {
	t.Parallel()
	for message, wantRelease := range map[string]bool{
		"The cluster is being upgraded. The request can be served when every node runs the new release.": true,
		"The cluster is being upgraded, and its version is too old for writes.":                          false,
	} {
		refused := &smithy.GenericAPIError{Code: awstypes.CodeServiceUnavailable, Message: message}
		advice := UnavailableAdvice(&transport.UnavailableError{URLs: []string{"a"}, Errs: []error{refused}})
		if strings.Contains(advice, "release any hold") != wantRelease || strings.Contains(advice, "kmsd doctor") == wantRelease {
			t.Errorf("%s: got the advice %q", message, advice)
		}
	}
}

func TestHungCredentialSourcesTimeOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hung := aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
			<-ctx.Done()
			return aws.Credentials{}, ctx.Err()
		})
		hungSTS := aws.NewCredentialsCache(aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
			_, err := callSTS(ctx, new(roleSessions), new(int), nil, func(ctx context.Context, _ *int, _ ...func(*sts.Options)) (*int, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			})
			return aws.Credentials{}, err
		}))
		for want, provider := range map[time.Duration]aws.CredentialsProvider{credentialsTimeout: hung, transport.CallTimeout: hungSTS} {
			c, start := &Client{sources: &sources{cfg: aws.Config{Credentials: provider}}, endpoints: &transport.Endpoints{URLs: []string{"unused"}}}, time.Now()
			if _, err := c.KeyARN(t.Context(), testKey); CauseOf(err) != Unavailable || time.Since(start) != want {
				t.Errorf("got %v after %v, want a timeout after %v", err, time.Since(start), want)
			}
		}
	})
}
