package kmsclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// The variables with which a GitHub Actions job assumes AWS_ROLE_ARN. The job opts in by setting the
// audience. The runner sets the other two, which together give a token for any audience.
const (
	GitHubAudienceVariable = "KMSD_GITHUB_AUDIENCE"
	GitHubURLVariable      = "ACTIONS_ID_TOKEN_REQUEST_URL"
	GitHubBearerVariable   = "ACTIONS_ID_TOKEN_REQUEST_TOKEN"
)

const (
	gitHubTimeout     = 10 * time.Second // of one request
	gitHubRetryPeriod = 4 * time.Second
	maxGitHubResponse = 64 << 10
)

// gitHubCredentials returns a provider that exchanges a new token of the job for each session.
func (c *Client) gitHubCredentials() aws.CredentialsProvider {
	s := c.sources
	role := s.Getenv("AWS_ROLE_ARN")
	endpoints := c.endpointsOf("sts")
	switch {
	case role == "":
		return missingSetting(GitHubAudienceVariable + " needs AWS_ROLE_ARN, which kmsd app create prints")
	case endpoints.URLs[0] == "" || slices.ContainsFunc(endpoints.URLs, belongsToAWS):
		return missingSetting("the token for " + GitHubAudienceVariable + " is never sent to AWS: set AWS_ENDPOINT_URL and AWS_ENDPOINT_URL_STS to kmsd's URL")
	}
	unsigned := sts.New(sts.Options{Region: c.Region(), AppID: s.cfg.AppID})
	client := assumeRoleWithWebIdentity{&roleSessions{endpoints: endpoints, client: c.api.Options().HTTPClient}, unsigned}
	provider := stscreds.NewWebIdentityRoleProvider(client, role, gitHubJob{s.Options}, func(o *stscreds.WebIdentityRoleOptions) {
		o.RoleSessionName = cmp.Or(s.Getenv("AWS_ROLE_SESSION_NAME"), s.Getenv("GITHUB_RUN_ID"))
	})
	return aws.NewCredentialsCache(provider, renewLate)
}

// missingSetting is a provider that always fails, so that only commands that need credentials do.
type missingSetting string

// Retrieve implements aws.CredentialsProvider.
func (m missingSetting) Retrieve(context.Context) (aws.Credentials, error) {
	return aws.Credentials{}, &Error{Cause: Misconfigured, message: string(m)}
}

// A gitHubJob gets OIDC tokens from GitHub. Its errors quote neither the request nor the response's body.
type gitHubJob struct{ Options }

func gitHubError(cause Cause, format string, args ...any) error {
	return &Error{Cause: cause, message: "no token from GitHub: " + fmt.Sprintf(format, args...)}
}

// GetIdentityToken implements stscreds.IdentityTokenRetriever.
func (j gitHubJob) GetIdentityToken() ([]byte, error) {
	return Retry(context.Background(), gitHubRetryPeriod, j.fetch, func(error) {})
}

func (j gitHubJob) fetch(ctx context.Context) ([]byte, error) {
	request, err := j.request(ctx)
	if err != nil {
		return nil, err
	}
	// This client trusts the system's CAs, because AWS_CA_BUNDLE holds only the cluster's.
	client := &http.Client{
		Transport:     &http.Transport{DialContext: j.Dial, Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       gitHubTimeout,
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, gitHubError(Unavailable, "%s", reason(err))
	}
	defer response.Body.Close()
	return readGitHubToken(response)
}

func (j gitHubJob) request(ctx context.Context) (*http.Request, error) {
	address := j.Getenv(GitHubURLVariable)
	bearer := j.Getenv(GitHubBearerVariable)
	if address == "" || bearer == "" {
		return nil, gitHubError(Misconfigured, "%s works only in a GitHub Actions job with the permission id-token: write", GitHubAudienceVariable)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil || !isConfidential(request.URL) {
		return nil, gitHubError(Misconfigured, "%s is not an https:// URL", GitHubURLVariable)
	}
	query := request.URL.Query()
	query.Set("audience", j.Getenv(GitHubAudienceVariable))
	request.URL.RawQuery = query.Encode()
	request.Header.Set("Authorization", "Bearer "+bearer)
	return request, nil
}

// isConfidential reports whether a request is encrypted, or stays on this machine.
func isConfidential(u *url.URL) bool {
	return u.Scheme == "https" || net.ParseIP(u.Hostname()).IsLoopback()
}

func readGitHubToken(response *http.Response) ([]byte, error) {
	status := response.StatusCode
	switch {
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return nil, gitHubError(Unavailable, "HTTP status %d", status)
	case status != http.StatusOK:
		return nil, gitHubError(Misconfigured, "HTTP status %d", status)
	}
	var body struct{ Value string }
	err := json.NewDecoder(io.LimitReader(response.Body, maxGitHubResponse)).Decode(&body)
	if err != nil || body.Value == "" {
		return nil, gitHubError(Unavailable, "its response is malformed")
	}
	return []byte(body.Value), nil
}
