package kmsclient

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
)

// roleSessions directs the STS calls of a profile that assumes a role. kmsd serves STS at its KMS
// endpoints, so these calls fail over too, and a token meant for kmsd does not go to AWS.
type roleSessions struct {
	endpoints *transport.Endpoints // nil to leave the calls to the AWS configuration
	client    aws.HTTPClient       // of the endpoints
	// general is AWS_ENDPOINT_URL or the profile's endpoint_url, if it applies to STS. The SDK creates the
	// STS client for credentials before it reads that setting.
	general *string
	// configured is the endpoint that the AWS configuration gives to STS, or "".
	configured string
}

// options returns the settings with which the AWS configuration must be loaded.
func (r *roleSessions) options(mfaCode func(device string) (string, error)) []func(*config.LoadOptions) error {
	return []func(*config.LoadOptions) error{
		config.WithCredentialsCacheOptions(renewLate),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			o.Client = assumeRole{r, o.Client}
			if device := aws.ToString(o.SerialNumber); device != "" && mfaCode != nil {
				o.TokenProvider = func() (string, error) { return mfaCode(device) }
				o.Duration = cmp.Or(o.Duration, time.Hour) // the SDK would ask again after 15 minutes
			}
		}),
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			if o.Client != nil { // the SDK calls this once before it has made a client
				o.Client = assumeRoleWithWebIdentity{r, o.Client}
			}
		}),
	}
}

// renewLate renews a session just before it expires. The SDK would renew five minutes early, and so before
// every call if a stale node has issued the session.
func renewLate(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 10 * time.Second }

// use sends STS calls to the endpoints that the user listed, unless they are AWS's, where STS has
// other hosts, or the configuration names an endpoint specifically for STS.
func (r *roleSessions) use(cfg aws.Config, listed []string, e *transport.Endpoints, client aws.HTTPClient) {
	r.client = client
	r.configured = aws.ToString(sts.NewFromConfig(cfg).Options().BaseEndpoint)
	ownEndpoint := r.configured != aws.ToString(cfg.BaseEndpoint)
	if len(listed) > 0 && !ownEndpoint && !slices.ContainsFunc(listed, belongsToAWS) {
		r.endpoints = e
	}
	if !ownEndpoint && !belongsToAWS(aws.ToString(cfg.BaseEndpoint)) {
		r.general = cfg.BaseEndpoint
	}
	if r.general != nil && slices.Equal(e.URLs, []string{*r.general}) {
		r.endpoints = e
	}
}

func belongsToAWS(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && slices.ContainsFunc([]string{".amazonaws.com", ".amazonaws.com.cn", ".amazonaws.eu", ".api.aws"}, func(suffix string) bool {
		return strings.HasSuffix(u.Hostname(), suffix)
	})
}

func callSTS[In, Out any](ctx context.Context, r *roleSessions, in *In, options []func(*sts.Options),
	operation func(context.Context, *In, ...func(*sts.Options)) (*Out, error),
) (*Out, error) {
	if r.endpoints == nil {
		// The SDK's credentials cache removes the caller's deadline, and makes all later callers
		// wait for this call.
		ctx, cancel := context.WithTimeout(ctx, transport.CallTimeout)
		defer cancel()
		return transport.NamingProxy(func(ctx context.Context, _ string) (*Out, error) {
			return operation(ctx, in, append(slices.Clip(options), func(o *sts.Options) {
				o.BaseEndpoint = cmp.Or(o.BaseEndpoint, r.general)
			})...)
		})(ctx, r.configured)
	}
	return transport.Failover(ctx, r.endpoints, func(ctx context.Context, endpoint string) (*Out, error) {
		return operation(ctx, in, append(slices.Clip(options), func(o *sts.Options) {
			o.BaseEndpoint, o.HTTPClient = &endpoint, transport.Checked(r.client)
			o.Region = cmp.Or(o.Region, "us-east-1") // sessions are valid in every Region
			o.Retryer, o.RetryMaxAttempts = aws.NopRetryer{}, 0
		})...)
	})
}

type assumeRole struct {
	sessions *roleSessions
	next     stscreds.AssumeRoleAPIClient
}

// AssumeRole implements stscreds.AssumeRoleAPIClient.
func (a assumeRole) AssumeRole(ctx context.Context, in *sts.AssumeRoleInput, options ...func(*sts.Options)) (*sts.AssumeRoleOutput, error) {
	return callSTS(ctx, a.sessions, in, options, a.next.AssumeRole)
}

type assumeRoleWithWebIdentity struct {
	sessions *roleSessions
	next     stscreds.AssumeRoleWithWebIdentityAPIClient
}

// AssumeRoleWithWebIdentity implements stscreds.AssumeRoleWithWebIdentityAPIClient.
func (a assumeRoleWithWebIdentity) AssumeRoleWithWebIdentity(ctx context.Context, in *sts.AssumeRoleWithWebIdentityInput,
	options ...func(*sts.Options),
) (*sts.AssumeRoleWithWebIdentityOutput, error) {
	return callSTS(ctx, a.sessions, in, options, a.next.AssumeRoleWithWebIdentity)
}
