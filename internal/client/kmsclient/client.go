// Package kmsclient calls the AWS KMS API for the commands that encrypt files, disks and Kubernetes
// secrets. It works with kmsd, AWS KMS and any compatible service. It finds credentials, the Region
// and the CA as AWS's tools do, fails over between endpoints, and returns errors that name the next
// step. It imports nothing of the server.
//
// Trust: key ARNs, ciphertexts and encryption contexts may come from a file that an attacker wrote.
// They can select the Region and the key of a call, but never a host outside the configuration.
// Errors quote them, escaped.
package kmsclient

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go/logging"

	"github.com/kmsd/kmsd/internal/textfile"
)

// Options configure a Client. Empty fields are taken from the AWS configuration: the environment,
// then the shared configuration files.
type Options struct {
	// Endpoints are the URLs of the service's nodes, in order of preference.
	Endpoints []string
	Profile   string
	// Region applies to keys that are not named by ARN.
	Region string
	// CABundle is the path of a PEM file with the CA certificates to trust.
	CABundle string
	// LoadConfig loads the AWS configuration, like config.LoadDefaultConfig. Required.
	LoadConfig func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error)
}

// Client calls KMS. It is safe for concurrent use. Each call returns within half a minute, after at
// most a minute for the credentials. A call that fails returns an *Error.
type Client struct {
	api         *kms.Client
	credentials aws.CredentialsProvider
	region      string
	caBundle    string
	endpoints   *endpoints
}

// New loads the AWS configuration and returns a client. It sends no request.
func New(ctx context.Context, o Options) (*Client, error) {
	for _, endpoint := range o.Endpoints {
		if err := checkEndpoint(endpoint); err != nil {
			return nil, err
		}
	}
	roles := new(roleSessions)
	options := append(roles.options(), config.WithSharedConfigProfile(o.Profile), config.WithRegion(o.Region), config.WithAppID("kmsd"))
	options = append(options, config.WithLogger(logging.Nop{})) // the SDK would print warnings on standard error
	if o.CABundle != "" {
		bundle, err := readCABundle(o.CABundle)
		if err != nil {
			return nil, err
		}
		options = append(options, config.WithCustomCABundle(bytes.NewReader(bundle)))
	}
	cfg, err := o.LoadConfig(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("loading the AWS configuration: %w", err)
	}
	c := &Client{credentials: cfg.Credentials, region: cfg.Region, caBundle: o.CABundle}
	c.api = kms.NewFromConfig(cfg, func(o *kms.Options) {
		o.Retryer, o.RetryMaxAttempts = aws.NopRetryer{}, 0 // failover retries instead
	})
	c.endpoints = &endpoints{urls: o.Endpoints}
	if len(o.Endpoints) == 0 {
		c.endpoints.urls = []string{aws.ToString(c.api.Options().BaseEndpoint)}
	}
	roles.use(cfg, o.Endpoints, c.endpoints)
	return c, nil
}

// checkEndpoint never quotes the URL, because it might contain a password.
func checkEndpoint(endpoint string) error {
	u, err := url.Parse(endpoint)
	switch {
	case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "":
		return errors.New("an endpoint must be a URL such as https://kms1.example.com:9400")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("an endpoint's URL must not contain a user name, a query or a fragment")
	}
	return nil
}

func readCABundle(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the CA bundle: %w", err)
	}
	bundle := textfile.PEM(text)
	if x509.NewCertPool().AppendCertsFromPEM(bundle) {
		return bundle, nil
	}
	if why := textfile.WhyNoPEM(text); why != nil {
		return nil, fmt.Errorf("the CA bundle %s contains no certificate: %w", path, why)
	}
	return nil, fmt.Errorf("the CA bundle %s contains no certificate", path)
}

// Region returns the configured Region, or "" if there is none.
func (c *Client) Region() string { return c.region }

var (
	regionName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)
	// awsRegionName is stricter, because it becomes part of a host name: kms.s3.amazonaws.com is
	// somebody's bucket.
	awsRegionName = regexp.MustCompile(`^[a-z]{2,4}(-[a-z]+){1,2}-\d{1,2}$`)
)

// regionOf returns the Region in which a key is called: that of its ARN, or else the configured one.
func (c *Client) regionOf(key string) (string, error) {
	region := c.region
	if name, err := arn.Parse(key); err == nil {
		region = name.Region
	}
	switch {
	case region == "":
		return "", errors.New("no Region is set: name the key by its ARN, pass --region, or set AWS_REGION")
	case !regionName.MatchString(region) || c.endpoints.urls[0] == "" && !awsRegionName.MatchString(region):
		return "", fmt.Errorf("%.64q is not a Region's name", region)
	}
	return region, nil
}

// invoke sends a request with failover, and explains a failure.
func invoke[In, Out any](ctx context.Context, c *Client, r request, in *In,
	operation func(context.Context, *In, ...func(*kms.Options)) (*Out, error),
) (*Out, error) {
	region, err := c.regionOf(r.key)
	if err != nil {
		return nil, &Error{Cause: Misconfigured, message: err.Error()}
	}
	r.region, r.caBundle = region, c.caBundle
	credentials, err := c.retrieveCredentials(ctx)
	if err != nil {
		return nil, explainCredentials(err)
	}
	out, err := failover(ctx, c.endpoints, func(ctx context.Context, endpoint string) (*Out, error) {
		out, err := operation(ctx, in, func(o *kms.Options) {
			o.Region = region
			o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return credentials, nil })
			if endpoint != "" {
				o.BaseEndpoint = &endpoint
			}
		})
		if err != nil {
			return nil, &endpointError{err, endpoint}
		}
		return out, nil
	})
	if err != nil {
		return nil, r.explain(err)
	}
	return out, nil
}

// credentialsTimeout is the time that the SDK gives a credential_process, which may prompt the user.
const credentialsTimeout = time.Minute

func (c *Client) retrieveCredentials(ctx context.Context) (aws.Credentials, error) {
	if c.credentials == nil {
		return aws.Credentials{}, errors.New("none are configured")
	}
	ctx, cancel := context.WithTimeout(ctx, credentialsTimeout)
	defer cancel()
	return c.credentials.Retrieve(ctx)
}
