package machine

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"golang.org/x/net/http/httpproxy"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// loadAWSConfig must be called during Do, and so must the constructors of the SDK's clients, which
// read the endpoints' variables again.
func (s *Service) loadAWSConfig(ctx context.Context, options ...func(*awsconfig.LoadOptions) error) (aws.Config, error) {
	if s.changes(isProxy) || s.changes(isSystemCA) {
		options = append(options, awsconfig.WithHTTPClient(awshttp.NewBuildableClient().WithTransportOptions(s.fitTransport)))
	}
	cfg, err := s.std.LoadAWSConfig(ctx, options...)
	if err != nil || s.user == nil || cfg.Credentials == nil {
		return cfg, err
	}
	// After a cancellation, the SDK's cache continues to look for credentials in the background. It would
	// do that as root once Do has returned, so the call waits for it. Package awsload limits its requests.
	cache := cfg.Credentials
	cfg.Credentials = aws.CredentialsProviderFunc(func(ctx context.Context) (found aws.Credentials, err error) {
		if err := s.enter(); err != nil {
			return found, err
		}
		found, err = cache.Retrieve(context.WithoutCancel(ctx))
		return found, errors.Join(err, s.leave())
	})
	return cfg, nil
}

func (s *Service) changes(f family) bool { return !maps.Equal(s.own.only(f), s.callers.only(f)) }

func isSystemCA(name string) bool { return name == "SSL_CERT_FILE" || name == "SSL_CERT_DIR" }

// fitTransport gives a transport the service's proxy and CAs. The standard library reads those variables
// only once, and its copy is for the command's own calls.
func (s *Service) fitTransport(transport *http.Transport) {
	proxyOf := httpproxy.FromEnvironment().ProxyFunc()
	transport.Proxy = func(r *http.Request) (*url.URL, error) { return proxyOf(r.URL) }
	if s.systemCAs != nil {
		transport.TLSClientConfig.RootCAs = s.systemCAs.Clone()
	}
}

// addSystemCAs reads the files that the service adds to the host's CAs. It must precede Do.
func (s *Service) addSystemCAs() {
	if !s.changes(isSystemCA) {
		return
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	files := []string{s.own["SSL_CERT_FILE"]}
	for _, dir := range filepath.SplitList(s.own["SSL_CERT_DIR"]) {
		inDir, _ := filepath.Glob(filepath.Join(dir, "*"))
		files = append(files, inDir...)
	}
	for _, file := range files {
		text, _ := bounded.ReadFile(file, bounded.DefaultLimit) // the standard library skips such a file too
		pool.AppendCertsFromPEM(text)
	}
	s.systemCAs = pool
}
