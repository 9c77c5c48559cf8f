package config

import (
	"context"
	"io"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/internal/sys/awsload"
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
	// Service is set in a command that opens the node's seals and buckets in the service's place.
	Service Service
}

// A Service lends a command the user and the variables of the node's service.
type Service interface {
	// Do runs f with them, and adds to its error where the variables come from.
	Do(f func() error) error
	// ForPIN returns the Service for an HSM whose PIN is in this file. If only root can read it, as for
	// an offline spare, that is one that stays root.
	ForPIN(path string) Service
}

// AsService runs f, which opens or calls a KMS, an HSM or a bucket, as the node's service would. e may be nil.
func (e *Environment) AsService(f func() error) error {
	if e == nil || e.Service == nil {
		return f()
	}
	return e.Service.Do(f)
}

// OpenBucket opens the store at an s3:// URL, without contacting it.
func (e *Environment) OpenBucket(ctx context.Context, url string) (store *awss3.Store, err error) {
	err = e.AsService(func() (err error) {
		store, err = awss3.OpenWith(ctx, url, e.orProcess().LoadAWSConfig)
		return err
	})
	return store, err
}

// Around returns a seal that makes each call of s through run, which can change the process's user.
func Around(s seal.Sealer, run func(func() error) error) seal.Sealer { return aroundSealer{s, run} }

type aroundSealer struct {
	seal.Sealer
	run func(func() error) error
}

// Seal implements seal.Sealer.
func (s aroundSealer) Seal(ctx context.Context, rootKey []byte, b seal.Binding) (sealed []byte, err error) {
	err = s.run(func() (err error) {
		sealed, err = s.Sealer.Seal(ctx, rootKey, b)
		return err
	})
	return sealed, err
}

// Open implements seal.Sealer.
func (s aroundSealer) Open(ctx context.Context, sealed []byte, b seal.Binding) (rootKey []byte, err error) {
	err = s.run(func() (err error) {
		rootKey, err = s.Sealer.Open(ctx, sealed, b)
		return err
	})
	return rootKey, err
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
	return &Environment{Stdin: os.Stdin, Getenv: os.Getenv, LoadAWSConfig: awsload.Load}
}
