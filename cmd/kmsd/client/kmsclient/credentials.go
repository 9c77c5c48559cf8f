package kmsclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/internal/sys/awsload"
)

// credentialsTimeout is the time that the SDK gives a credential_process, which may prompt the user.
const credentialsTimeout = time.Minute

const tokenFileVariable = "AWS_WEB_IDENTITY_TOKEN_FILE"

// ErrNoCredentials means that the AWS configuration has no credentials.
var ErrNoCredentials = errors.New("none were found")

// errNoSession needs no advice, because kmsd credentials has printed the cause and the remedy.
var errNoSession = errors.New("the profile's credential_process returned no single sign-on session")

// Credentials returns what the client signs with.
func (c *Client) Credentials(ctx context.Context) (aws.Credentials, error) {
	s := c.sources
	noMetadata := s.NoAWS || s.login == LoginUsed
	if s.cfg.Credentials == nil || (noMetadata && s.cfg.ConfigSources != nil && c.target.CredentialsFrom == "") {
		err := fmt.Errorf("%w in the environment or in profile %s (%s, %s)", ErrNoCredentials, c.target.Profile,
			shownPath(cmp.Or(s.variables.SharedConfigFile, config.DefaultSharedConfigFilename())),
			shownPath(cmp.Or(s.variables.SharedCredentialsFile, config.DefaultSharedCredentialsFilename())))
		return aws.Credentials{}, withLine(err, s.whyNoKey())
	}
	if err := s.checkCredentialSource(); err != nil {
		return aws.Credentials{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, credentialsTimeout)
	defer cancel()
	found, err := awsload.RetrieveUnexpired(ctx, s.cfg.Credentials)
	if explained, ok := errors.AsType[*Error](err); ok {
		return found, explained // without the SDK's prefixes
	}
	return found, s.nameFailedSetting(err)
}

// credentialsFrom follows the SDK's order. It returns "" where the SDK would ask a metadata service.
func (s *sources) credentialsFrom() string {
	readsEnvironment := s.cfg.ConfigSources != nil // not so with a fixed configuration, such as that of Static
	switch {
	case s.Profile == "" && s.variables.Credentials.HasKeys():
		return "AWS_ACCESS_KEY_ID"
	case s.Profile == "" && s.variables.WebIdentityTokenFilePath != "":
		return tokenFileVariable
	case s.Profile == "" && readsEnvironment && s.Getenv(GitHubAudienceVariable) != "":
		return GitHubAudienceVariable
	case hasCredentials(&s.profile):
		return "profile " + s.profileName()
	}
	return ""
}

// hasCredentials reports whether a profile, or the one from which it takes a role, names credentials.
func hasCredentials(profile *config.SharedConfig) bool {
	profile = lastSource(profile)
	switch {
	case profile.Credentials.HasKeys():
		return true
	case profile.CredentialSource != "":
		return profile.CredentialSource == "Environment" // the others are metadata services
	}
	return profile.WebIdentityTokenFile != "" || usesIdentityCenter(profile) ||
		profile.LoginSession != "" || profile.CredentialProcess != ""
}

// lastSource follows source_profile to the profile that has the credentials.
func lastSource(profile *config.SharedConfig) *config.SharedConfig {
	for profile.Source != nil {
		profile = profile.Source
	}
	return profile
}

// SessionVariables returns the client's current session as the variables that AWS's tools read.
func (c *Client) SessionVariables(ctx context.Context) (map[string]string, error) {
	session, err := c.Credentials(ctx)
	if err != nil {
		return nil, c.explainCredentials(err)
	}
	return map[string]string{
		"AWS_ACCESS_KEY_ID":     session.AccessKeyID,
		"AWS_SECRET_ACCESS_KEY": session.SecretAccessKey,
		"AWS_SESSION_TOKEN":     session.SessionToken,
	}, nil
}

// Caller is the principal that signs a client's calls.
type Caller struct{ Account, Arn, UserId string }

// Caller asks who the client is. That needs no permission.
func (c *Client) Caller(ctx context.Context) (caller Caller, err error) {
	err = c.Call(ctx, "sts:GetCallerIdentity", nil, &caller)
	return caller, err
}
