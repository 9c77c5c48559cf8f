package kmsclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go/logging"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// DefaultRegion applies if no Region is set, except at AWS's endpoints.
const DefaultRegion = "us-east-1"

// Options configure a Client. Empty fields are taken from the AWS configuration: the environment,
// then the shared configuration files.
type Options struct {
	// Endpoints are the URLs of the service's nodes, in order of preference.
	Endpoints []string
	Profile   string
	// Region applies to resources that are not named by ARN.
	Region string
	// CABundle is the path of a PEM file with the CA certificates to trust.
	CABundle string
	// NoAWS turns off AWS's defaults: its endpoints, and credentials from its metadata services.
	NoAWS bool
	// UseLogin selects LoginProfile if nothing names a profile, an endpoint or a credential.
	UseLogin bool
	// StoredOnly signs only with an access key or an unexpired sign-in from the environment or the AWS files, and
	// never for an endpoint of AWS. The client starts no program, renews nothing, and waits for no node that is down.
	StoredOnly bool
	// IsSource is set for the side that a command copies from. Flags and variables do not configure it.
	IsSource bool
	// MFACode asks for the code of a profile's mfa_serial. Without it, such a profile is refused.
	MFACode func(device string) (string, error)
	// LoadConfig loads the AWS configuration, like config.LoadDefaultConfig. Required.
	LoadConfig func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error)
	// Getenv and Dial replace the operating system's, unless they are nil.
	Getenv func(name string) string
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// Target is the result of resolving Options. Each field whose name ends in From names a flag, a
// variable or a profile.
type Target struct {
	Endpoints                 []string // of KMS; empty if none is configured
	Region, CABundle, Profile string
	// Services has the endpoints that the AWS configuration gives to other services, if they differ.
	Services []ServiceEndpoint
	Login    LoginState

	EndpointsFrom, RegionFrom, CABundleFrom, CredentialsFrom string

	withheld bool // the profiles are hidden, and nothing else has credentials
}

// FromDefault is the source of a setting that is not configured.
const FromDefault = "default"

// A ServiceEndpoint is where one service is called.
type ServiceEndpoint struct{ Service, URL, From string }

// ErrNeedsMFA means that the profile needs Options.MFACode.
var ErrNeedsMFA = errors.New("the profile has mfa_serial")

// sources are the places that a Target comes from.
type sources struct {
	Options
	cfg       aws.Config
	variables config.EnvConfig
	profile   config.SharedConfig
	login     LoginState
	// stsAtEndpoints says that a role is assumed at the client's own endpoints.
	stsAtEndpoints bool
}

func loadSources(ctx context.Context, o Options, options []func(*config.LoadOptions) error) (*sources, error) {
	options = append(options, config.WithAppID("kmsd"), config.WithLogger(logging.Nop{})) // the SDK would print warnings
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	if err := checkProfileWithSpaces(ctx, o); err != nil {
		return nil, err
	}
	login := findLogin(ctx, o)
	if login == LoginUsed {
		o.Profile = LoginProfile
		options = append(options, config.WithEC2IMDSClientEnableState(imds.ClientDisabled))
	}
	if o.Profile != "" {
		options = append(options, config.WithSharedConfigProfile(o.Profile))
	}
	if o.Region != "" {
		options = append(options, config.WithRegion(o.Region))
	}
	if o.NoAWS {
		options = append(options, config.WithEC2IMDSClientEnableState(imds.ClientDisabled), config.WithDefaultRegion(DefaultRegion),
			config.WithDefaultsMode(aws.DefaultsModeLegacy)) // the mode "auto" asks the metadata service
	}
	if o.StoredOnly { // the SDK then prepares none of its sources
		options = append(options, config.WithCredentialsProvider(aws.AnonymousCredentials{}))
	}
	if o.Dial != nil {
		client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) { t.DialContext = o.Dial })
		options = append(options, config.WithHTTPClient(client))
	}
	if o.CABundle != "" {
		bundle, err := ReadCABundle(o.CABundle)
		if err != nil {
			return nil, err
		}
		options = append(options, config.WithCustomCABundle(bytes.NewReader(bundle)))
	}
	cfg, err := o.LoadConfig(ctx, options...)
	if _, needsCode := errors.AsType[config.AssumeRoleTokenProviderNotSetError](err); needsCode {
		return nil, ErrNeedsMFA
	}
	if err != nil {
		return nil, fmt.Errorf("loading the AWS configuration: %w", explainProfile(ctx, o, err))
	}
	s := &sources{Options: o, cfg: cfg, login: login}
	for _, source := range cfg.ConfigSources {
		switch source := source.(type) {
		case config.EnvConfig:
			s.variables = source
		case config.SharedConfig:
			s.profile = source
		}
	}
	return s, nil
}

func (s *sources) profileName() string {
	return cmp.Or(s.Profile, s.variables.SharedConfigProfile, "default")
}

func (s *sources) target(ctx context.Context) Target {
	t := Target{
		Endpoints: s.Endpoints, Region: s.cfg.Region, CABundle: cmp.Or(s.CABundle, s.variables.CustomCABundle, s.profile.CustomCABundle),
		Profile: s.profileName(), CredentialsFrom: s.credentialsFrom(), Login: s.login,
	}
	t.withheld = s.profilesHidden() && t.CredentialsFrom == ""
	t.RegionFrom = s.origin(s.Region, s.profile.Region, "--region", "AWS_REGION", "AWS_DEFAULT_REGION")
	t.CABundleFrom = s.origin(s.CABundle, s.profile.CustomCABundle, "--ca-bundle", "AWS_CA_BUNDLE")
	if len(s.Endpoints) > 0 {
		t.EndpointsFrom = "--endpoint"
		if strings.ReplaceAll(s.Getenv("KMSD_ENDPOINT"), " ", "") == strings.Join(s.Endpoints, ",") { // a URL has no spaces
			t.EndpointsFrom = "KMSD_ENDPOINT"
		}
		return t
	}
	for _, service := range services {
		switch url, from := s.endpoint(ctx, service.id); {
		case url == "":
		case len(t.Endpoints) == 0 && (service.name == "kms" || s.NoAWS && service.storesValues && !belongsToAWS(url)):
			t.Endpoints, t.EndpointsFrom = s.withOtherNodes(url), from // a node serves all services
		case len(t.Endpoints) == 0 || url != t.Endpoints[0]:
			t.Services = append(t.Services, ServiceEndpoint{service.name, url, from})
		}
	}
	return t
}

// origin names the source of a setting, given its values in Options and in the profile. The parser of
// the command line may have taken the first from a variable.
func (s *sources) origin(option, inProfile, flag string, variables ...string) string {
	for _, name := range variables {
		if value := s.Getenv(name); value != "" && (option == "" || option == value) {
			return name
		}
	}
	switch {
	case option != "":
		return flag
	case inProfile != "":
		return "profile " + s.profileName()
	}
	return FromDefault
}

// endpoint returns a service's configured endpoint, in the order of precedence of AWS's SDKs.
func (s *sources) endpoint(ctx context.Context, id string) (url, from string) {
	if ignore, _, _ := config.GetIgnoreConfiguredEndpoints(ctx, s.cfg.ConfigSources); ignore {
		return "", ""
	}
	for _, name := range []string{"AWS_ENDPOINT_URL_" + id, "AWS_ENDPOINT_URL"} {
		if url := s.Getenv(name); url != "" {
			return url, name
		}
	}
	url, _, _ = s.profile.GetServiceBaseEndpoint(ctx, id)
	return cmp.Or(url, s.profile.BaseEndpoint), "profile " + s.profileName()
}

// IsAWS reports whether KMS calls go to AWS, as they do without an endpoint.
func (t Target) IsAWS() bool {
	return len(t.Endpoints) == 0 || slices.ContainsFunc(t.Endpoints, belongsToAWS)
}

// ErrNoEndpoint means that nothing names a cluster.
var ErrNoEndpoint = errors.New("no endpoint is set\nRun kmsd login URL, pass --endpoint, or set AWS_ENDPOINT_URL.\n" +
	"To try kmsd, paste the lines that this prints: kmsd dev")

// Check reports whether the target has endpoints, and whether they are well formed.
func (t Target) Check() error {
	if len(t.Endpoints) == 0 && t.withheld {
		return fmt.Errorf("no endpoint is set\n%s", hiddenAdvice)
	}
	if len(t.Endpoints) == 0 && t.Login == LoginShadowed {
		return errors.New("no endpoint is set in your default AWS profile\nTo use your login instead, pass --profile kmsd or set AWS_PROFILE=kmsd")
	}
	if len(t.Endpoints) == 0 {
		return ErrNoEndpoint
	}
	for _, e := range append([]ServiceEndpoint{{URL: t.Endpoints[0], From: t.EndpointsFrom}}, t.Services...) {
		if err := CheckEndpoint(e.URL); err != nil {
			return fmt.Errorf("%s: %w", e.From, err)
		}
	}
	return nil
}

// CheckEndpoint checks the form of a URL. It never quotes the URL, because it might contain a password.
func CheckEndpoint(endpoint string) error {
	u, err := url.Parse(endpoint)
	switch {
	case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "":
		return errors.New("an endpoint must be a URL such as https://kms1.example.com:9400")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("an endpoint's URL must not contain a user name, a query or a fragment")
	}
	return nil
}

// ReadCABundle returns the PEM text of a file with at least one certificate.
func ReadCABundle(path string) ([]byte, error) {
	text, err := bounded.ReadFile(path, bounded.DefaultLimit)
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
