package migratecmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

const (
	vaultTimeout = time.Minute
	// maxVaultList limits a folder's names, which Vault does not page, and maxVaultResponse all other responses.
	maxVaultList     = 64 << 20
	maxVaultResponse = 4 << 20
)

const sideVault = "Vault"

var (
	errVaultToken    = errors.New("the token is invalid or has expired")
	errVaultDenied   = errors.New("permission denied")
	errVaultNotFound = errors.New("not found")
	errTooLarge      = errors.New("too large")
)

// A vaultClient sends only GET requests.
type vaultClient struct {
	address string
	header  http.Header
	http    *http.Client
	retry   *transfer.Retrier
	// readablePath is one that the token has read, and can read for as long as it is valid.
	readablePath string
}

// newVaultClient reads the settings of Vault's own command.
func newVaultClient(std *cli.Streams, retry *transfer.Retrier) (*vaultClient, error) {
	address, token := std.Getenv("VAULT_ADDR"), strings.TrimSpace(std.Getenv("VAULT_TOKEN"))
	if kmsclient.CheckEndpoint(address) != nil {
		return nil, errors.New("set VAULT_ADDR to a URL such as https://vault.example.com:8200")
	}
	if home := std.Getenv("HOME"); token == "" && home != "" {
		saved, _ := bounded.ReadFile(filepath.Join(home, ".vault-token"), bounded.DefaultLimit) // the next check reports a missing token
		text, err := textfile.Text(saved)
		if err != nil {
			return nil, fmt.Errorf("~/.vault-token: %w", err)
		}
		token = strings.TrimSpace(text)
	}
	if token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return nil, errors.New("set VAULT_TOKEN to a token, or run vault login")
	}
	config, err := vaultTLS(std.Getenv)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: std.Dial, MaxIdleConnsPerHost: workers, TLSClientConfig: config}
	header := http.Header{"X-Vault-Token": {token}, "X-Vault-Request": {"true"}, "User-Agent": {"kmsd"}}
	if namespace := std.Getenv("VAULT_NAMESPACE"); namespace != "" {
		header.Set("X-Vault-Namespace", namespace)
	}
	keepToken := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &http.Client{Transport: transport, Timeout: vaultTimeout, CheckRedirect: keepToken}
	return &vaultClient{address: strings.TrimSuffix(address, "/"), header: header, http: client, retry: retry}, nil
}

func vaultTLS(getenv func(string) string) (*tls.Config, error) {
	config := &tls.Config{ServerName: getenv("VAULT_TLS_SERVER_NAME")}
	if path := getenv("VAULT_CACERT"); path != "" {
		bundle, err := kmsclient.ReadCABundle(path)
		if err != nil {
			return nil, fmt.Errorf("VAULT_CACERT: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM(bundle)
	}
	if path := getenv("VAULT_CLIENT_CERT"); path != "" {
		certificate, certificateErr := bounded.ReadFile(path, bounded.DefaultLimit)
		key, keyErr := bounded.ReadFile(getenv("VAULT_CLIENT_KEY"), bounded.DefaultLimit)
		pair, err := tls.X509KeyPair(textfile.PEM(certificate), textfile.PEM(key))
		if err := cmp.Or(certificateErr, keyErr, textfile.CheckEncoding(certificate), textfile.CheckEncoding(key), err); err != nil {
			return nil, fmt.Errorf("VAULT_CLIENT_CERT and VAULT_CLIENT_KEY: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

const listQuery = "list=true"

// get decodes a response's member "data" into out.
func (c *vaultClient) get(ctx context.Context, path, query string, out any) error {
	err := c.send(ctx, path, query, out)
	if !errors.Is(err, errVaultDenied) || c.readablePath == "" {
		return err
	}
	// OpenBao reports an expired token as a plain denial. Not every token may call lookup-self.
	if errors.Is(c.send(ctx, c.readablePath, "", &struct{}{}), errVaultDenied) {
		return fmt.Errorf("%s: %w", sideVault, errVaultToken)
	}
	return err
}

func (c *vaultClient) send(ctx context.Context, path, query string, out any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.address+(&url.URL{Path: "/v1/" + path, RawQuery: query}).String(), nil)
	if err != nil {
		return err
	}
	request.Header = c.header
	limit := maxVaultResponse
	if strings.HasPrefix(query, listQuery) {
		limit = maxVaultList
	}
	return c.retry.Do(ctx, func() error {
		response, err := c.http.Do(request)
		if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted || errors.Is(err, http.ErrSchemeMismatch) {
			return fmt.Errorf("%w\nCheck VAULT_ADDR and VAULT_CACERT", err)
		} else if err != nil {
			return fmt.Errorf("%w: %w", transfer.ErrUnavailable, err)
		}
		defer response.Body.Close()
		switch body, err := io.ReadAll(io.LimitReader(response.Body, int64(limit)+1)); {
		case err != nil:
			return fmt.Errorf("%w: %w", transfer.ErrUnavailable, err)
		case response.StatusCode != http.StatusOK:
			return fmt.Errorf("%.200q: %w", path, vaultError(response.StatusCode, body))
		case len(body) > limit:
			return errTooLarge
		case json.Unmarshal(body, &struct{ Data any }{out}) != nil: // the error could quote a value
			return errors.New("the response is malformed")
		}
		return nil
	})
}

func vaultError(status int, body []byte) error {
	var out struct{ Errors []string }
	fromVault := json.Unmarshal(body, &out) == nil
	text := fmt.Sprintf("HTTP status %d %.300q", status, strings.Join(strings.Fields(strings.Join(out.Errors, " ")), " "))
	switch {
	case status == http.StatusNotFound && fromVault && len(out.Errors) == 0:
		return errVaultNotFound
	case status == http.StatusForbidden && strings.Contains(text, "invalid token"):
		return errVaultToken
	case status == http.StatusForbidden:
		return errVaultDenied
	case status == http.StatusTooManyRequests || status == http.StatusPreconditionFailed || status >= http.StatusInternalServerError:
		return fmt.Errorf("%w: %s", transfer.ErrUnavailable, text)
	case status/100 == 3:
		return errors.New("it redirects, and the token is sent nowhere else: set VAULT_ADDR to the active node")
	}
	return errors.New(text)
}
