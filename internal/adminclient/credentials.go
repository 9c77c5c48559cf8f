package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
)

// FindCredentials looks for credentials where AWS's tools do: in environment variables, and in the
// AWS_PROFILE profile of ~/.aws/config and ~/.aws/credentials. It never queries an instance or
// container metadata service. If it finds none, it returns ErrNoCredentials wrapped with the places
// that it searched. load is config.LoadDefaultConfig or a substitute.
func FindCredentials(ctx context.Context, load func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error)) (*Credentials, error) {
	settings, err := load(ctx, config.WithEC2IMDSClientEnableState(imds.ClientDisabled), config.WithDefaultRegion(defaultRegion))
	if err != nil {
		return nil, fmt.Errorf("looking for credentials: %w", err)
	}
	var variables config.EnvConfig
	var profile config.SharedConfig
	for _, source := range settings.ConfigSources {
		switch s := source.(type) {
		case config.EnvConfig:
			variables = s
		case config.SharedConfig:
			profile = s
		}
	}
	if !variables.Credentials.HasKeys() && variables.WebIdentityTokenFilePath == "" && !hasCredentials(&profile) {
		return nil, fmt.Errorf("%w. No credentials were found in the environment or in profile %s (%s, %s)", ErrNoCredentials,
			cmp.Or(variables.SharedConfigProfile, "default"), cmp.Or(variables.SharedConfigFile, config.DefaultSharedConfigFilename()),
			cmp.Or(variables.SharedCredentialsFile, config.DefaultSharedCredentialsFilename()))
	}
	found, err := settings.Credentials.Retrieve(ctx)
	var process *processcreds.ProviderError
	if errors.As(err, &process) { // its text may quote what the program has printed
		return nil, errors.New("looking for credentials: the profile's credential_process returned none")
	}
	if err != nil {
		return nil, fmt.Errorf("looking for credentials: %w", err)
	}
	return &Credentials{AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey, SessionToken: found.SessionToken}, nil
}

// hasCredentials reports whether a profile, or the one from which it takes a role, names
// credentials. For one that does not, the SDK would ask the metadata services.
func hasCredentials(profile *config.SharedConfig) bool {
	for profile.Source != nil {
		profile = profile.Source
	}
	switch {
	case profile.Credentials.HasKeys():
		return true
	case profile.CredentialSource != "": // instance or container credentials
		return false
	}
	return profile.WebIdentityTokenFile != "" || profile.SSOSessionName != "" || profile.SSOStartURL != "" ||
		profile.LoginSession != "" || profile.CredentialProcess != ""
}
