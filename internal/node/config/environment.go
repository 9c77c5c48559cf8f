package config

import (
	"context"
	"io"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
)

// Environment is what seals and stores read from their process, apart from the settings.
type Environment struct {
	// Stdin supplies the shares of a Shamir seal.
	Stdin io.Reader
	// Getenv returns an environment variable, like os.Getenv.
	Getenv func(name string) string
	// LoadAWSConfig returns the AWS SDK's configuration, like its LoadDefaultConfig.
	LoadAWSConfig func(context.Context, ...func(*awsconfig.LoadOptions) error) (aws.Config, error)
	// Credentials are systemd credentials that the process has decrypted itself, by name. They take
	// precedence over those that systemd passed. It may be nil.
	Credentials map[string][]byte
}

// SetEnvironment makes the seals and stores that c names use env instead of the real process.
func (c *Config) SetEnvironment(env *Environment) {
	c.env, c.Audit.env, c.Backup.env = env, env, env
}

// orProcess returns e, or the environment of the real process if e is nil.
func (e *Environment) orProcess() *Environment {
	if e != nil {
		return e
	}
	return &Environment{Stdin: os.Stdin, Getenv: os.Getenv, LoadAWSConfig: awsconfig.LoadDefaultConfig}
}
