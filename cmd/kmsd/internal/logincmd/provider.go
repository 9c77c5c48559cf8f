package logincmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/tlserror"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

const (
	// providerTimeout limits one request to the provider.
	providerTimeout = 20 * time.Second
	// maxDocument limits the discovery document and the cache, in bytes.
	maxDocument = 1 << 20
)

// A provider is an OpenID Connect provider, as one of its clients sees it.
type provider struct {
	Issuer      string    `json:"issuer"`
	Client      string    `json:"client"`
	GroupsClaim string    `json:"groupsClaim"`
	CA          []byte    `json:"ca"` // nil for the system's CAs
	Discovery   discovery `json:"discovery"`
}

// discovery is a provider's discovery document.
type discovery struct {
	Issuer        string   `json:"issuer"`
	Authorization string   `json:"authorization_endpoint"`
	Device        string   `json:"device_authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	Revocation    string   `json:"revocation_endpoint"`
	Scopes        []string `json:"scopes_supported"`
}

func (p *provider) httpClient(std *cli.Streams) *http.Client {
	client := httpClient(std, p.CA)
	client.Timeout = providerTimeout
	return client
}

// oauth returns the client's configuration, and the context that its methods need.
func (p *provider) oauth(ctx context.Context, std *cli.Streams) (context.Context, *oauth2.Config) {
	endpoint := oauth2.Endpoint{
		AuthURL: p.Discovery.Authorization, DeviceAuthURL: p.Discovery.Device, TokenURL: p.Discovery.Token,
		AuthStyle: oauth2.AuthStyleInParams, // detecting the style would send a code or a refresh token twice
	}
	return context.WithValue(ctx, oauth2.HTTPClient, p.httpClient(std)), &oauth2.Config{ClientID: p.Client, Endpoint: endpoint}
}

// discover fetches and checks the discovery document.
func (p *provider) discover(ctx context.Context, std *cli.Streams) error {
	body, err := p.send(ctx, std, http.MethodGet, strings.TrimSuffix(p.Issuer, "/")+"/.well-known/openid-configuration", nil)
	if err != nil {
		return err
	}
	d := &p.Discovery
	err = json.Unmarshal(body, d)
	if err != nil || d.Token == "" {
		return fmt.Errorf("%.200q has no OpenID Connect discovery document", p.Issuer)
	}
	if d.Issuer != p.Issuer {
		return fmt.Errorf("the identity provider calls itself %.200q, but the configured issuer is %.200q", d.Issuer, p.Issuer)
	}
	for _, optional := range []*string{&d.Device, &d.Revocation} {
		if requireHTTPS(*optional) != nil {
			*optional = ""
		}
	}
	return requireHTTPS(d.Authorization, d.Token)
}

func requireHTTPS(addresses ...string) error {
	for _, address := range addresses {
		u, err := url.Parse(address)
		if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
			return fmt.Errorf("the identity provider's URL %.200q must start with https:// and a host name", address)
		}
	}
	return nil
}

// revoke ends a refresh token (RFC 7009).
func (p *provider) revoke(ctx context.Context, std *cli.Streams, token string) error {
	if p.Discovery.Revocation == "" {
		return errors.New("the identity provider does not offer revocation over HTTPS")
	}
	form := url.Values{"client_id": {p.Client}, "token": {token}, "token_type_hint": {"refresh_token"}}
	_, err := p.send(ctx, std, http.MethodPost, p.Discovery.Revocation, form)
	return err
}

func (p *provider) send(ctx context.Context, std *cli.Streams, method, address string, form url.Values) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	if form != nil {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	response, err := p.httpClient(std).Do(request)
	if err != nil {
		return nil, providerError(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the identity provider answered %.200q with HTTP status %d", address, response.StatusCode)
	}
	return bounded.ReadAll(response.Body, maxDocument)
}

// providerError explains a failed request. It leaves out the response's body, which may repeat a token.
func providerError(err error) error {
	answer, answered := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case errors.Is(err, context.Canceled):
		return cli.ErrInterrupted
	case tlserror.UnknownCA(err):
		return errors.New("the identity provider's certificate is from an unknown CA: pass that CA to kmsd login with --issuer-ca")
	case !answered:
		return fmt.Errorf("calling the identity provider: %.500s", safetext.Line(err.Error()))
	case answer.ErrorCode == "":
		return fmt.Errorf("the identity provider answered with HTTP status %d", answer.Response.StatusCode)
	}
	return &refusal{answer.ErrorCode, answer.ErrorDescription}
}

// A refusal is a provider's OAuth error.
type refusal struct{ code, description string }

func (r *refusal) Error() string {
	text := fmt.Sprintf("the identity provider refused: %.500s", safetext.Line(strings.TrimSuffix(r.code+": "+r.description, ": ")))
	if r.wrongClientType() {
		text += "\nThe client must be public, without a secret. At Entra ID, keep one registration, and put the terminal's " +
			"redirect URI under its platform for mobile and desktop applications."
	}
	return text
}

// wrongClientType reports whether the client needs a secret, or is only for single-page applications.
func (r *refusal) wrongClientType() bool {
	return r.code == "invalid_client" || strings.Contains(r.description, "AADSTS9002327")
}
