// Package awsload loads AWS configurations, with time limits for the lookups of their credentials.
//
// The SDK's credentials cache removes the caller's deadline from a lookup, and makes all later callers wait for
// that lookup. Without a timeout of its own, one unanswered request would block them until the SDK gives up,
// after a minute.
//
// Trust: an attacker who controls STS, or another source of credentials, can make each lookup fail.
package awsload

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"
)

// lookupTimeout limits a request to STS, to IAM Identity Center or to a container's credentials endpoint.
const lookupTimeout = 15 * time.Second

// A Loader is Load, or a function like it.
type Loader = func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error)

// Config loads the configuration of a profile, or the default one if profile is empty. It sends no request.
func Config(ctx context.Context, load Loader, profile string, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	if profile != "" {
		options = append(options, config.WithSharedConfigProfile(profile))
	}
	cfg, err := load(ctx, append(options, withTimeout(lookupTimeout), config.WithLogger(logging.Nop{}))...) // the SDK would print warnings
	if err != nil {
		return cfg, fmt.Errorf("loading the AWS configuration: %w", err)
	}
	// The clients for credentials exist by now. Later ones must not get the timeout, because an upload takes longer.
	cfg.APIOptions = append(cfg.APIOptions, removeTimeout)
	if cache, ok := cfg.Credentials.(*aws.CredentialsCache); ok {
		cfg.Credentials = unexpiredCache{cache}
	}
	return cfg, nil
}

const timeoutID = "kmsd:LookupTimeout"

// withTimeout limits each request at the step that sends it and reads its response. An earlier step would include the
// lookup of the credentials that sign the request. It would cut a credential_process short, or return while
// another cache continues in the background.
func withTimeout(timeout time.Duration) config.LoadOptionsFunc {
	limit := middleware.DeserializeMiddlewareFunc(timeoutID, func(
		ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
	) (middleware.DeserializeOutput, middleware.Metadata, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return next.HandleDeserialize(ctx, in)
	})
	return config.WithAPIOptions([]func(*middleware.Stack) error{
		func(stack *middleware.Stack) error { return stack.Deserialize.Add(limit, middleware.Before) },
	})
}

func removeTimeout(stack *middleware.Stack) error {
	_, _ = stack.Deserialize.Remove(timeoutID) // it is absent if the Loader has ignored its options
	return nil
}
