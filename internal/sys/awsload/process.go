package awsload

import (
	"context"
	"os/exec"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// outputTimeout is how long a credential_process may keep its output open after its shell has ended.
const outputTimeout = 5 * time.Second

// Load is config.LoadDefaultConfig, but a credential_process cannot outlast its time limit. The SDK kills only
// the shell, and then waits for the output of the shell's child, as do all later lookups.
func Load(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	process := new(boundedProcess)
	var settings config.LoadOptions
	cfg, err := config.LoadDefaultConfig(ctx, append(options[:len(options):len(options)], func(o *config.LoadOptions) error {
		settings = *o
		o.AssumeRoleCredentialOptions = func(role *stscreds.AssumeRoleOptions) {
			if role.Client != nil {
				role.Client = roleClient{role.Client, process}
			}
			if settings.AssumeRoleCredentialOptions != nil {
				settings.AssumeRoleCredentialOptions(role)
			}
		}
		return nil
	})...)
	for _, source := range cfg.ConfigSources {
		if profile, ok := source.(config.SharedConfig); ok {
			process.use(&profile, settings.ProcessCredentialOptions)
		}
	}
	if isProcess(cfg.Credentials) && settings.Credentials == nil {
		cfg.Credentials = aws.NewCredentialsCache(process, orNothing(settings.CredentialsCacheOptions))
	}
	return cfg, err
}

func isProcess(provider aws.CredentialsProvider) bool {
	return aws.IsCredentialsProvider(provider, (*processcreds.Provider)(nil))
}

func orNothing[T any](option func(*T)) func(*T) {
	if option == nil {
		return func(*T) {}
	}
	return option
}

// A boundedProcess replaces the SDK's provider, whose command has no options.
type boundedProcess struct{ *processcreds.Provider }

// use takes the command from the last of a profile's source profiles.
func (p *boundedProcess) use(profile *config.SharedConfig, option func(*processcreds.Options)) {
	for profile.Source != nil {
		profile = profile.Source
	}
	p.Provider = processcreds.NewProviderCommand(processcreds.NewCommandBuilderFunc(func(ctx context.Context) (*exec.Cmd, error) {
		cmd, err := processcreds.DefaultNewCommandBuilder{Args: []string{profile.CredentialProcess}}.NewCommand(ctx)
		if err == nil {
			cmd.WaitDelay = outputTimeout
		}
		return cmd, err
	}), orNothing(option))
}

// A roleClient replaces the process whose credentials assume a role.
type roleClient struct {
	stscreds.AssumeRoleAPIClient
	process *boundedProcess
}

// AssumeRole implements stscreds.AssumeRoleAPIClient.
func (c roleClient) AssumeRole(ctx context.Context, in *sts.AssumeRoleInput, options ...func(*sts.Options)) (*sts.AssumeRoleOutput, error) {
	replace := func(o *sts.Options) {
		if isProcess(o.Credentials) {
			o.Credentials = c.process
		}
	}
	return c.AssumeRoleAPIClient.AssumeRole(ctx, in, append([]func(*sts.Options){replace}, options...)...)
}
