package logincmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/oauth2"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

const (
	// defaultPort is fixed, because some providers compare the port of a loopback redirect URI.
	defaultPort   = 9499
	signInTimeout = 5 * time.Minute
	// callbackPage is the same for every request, so that nobody can put a text of theirs on it.
	callbackPage = "Close this tab. kmsd login shows the result in your terminal.\n"
)

var errTimeout = errors.New("the sign-in was not completed within five minutes")

// A flow is one sign-in at a provider.
type flow struct {
	*oauth2.Config
	std                     *cli.Streams
	issuer, verifier, nonce string
	consent                 bool // asks for the consent page
}

// A grant is the result of a flow.
type grant struct {
	token        *idToken
	refreshToken string   // may be empty
	scopes       []string // as requested
	// consentMayHelp means that the provider may issue a missing refresh token after its consent page.
	consentMayHelp bool
}

// authenticate has the person sign in at the provider once.
func (c *Login) authenticate(ctx context.Context, std *cli.Streams, p *provider, scopes []string, consent bool) (_ *grant, err error) {
	ctx, cancel := context.WithTimeout(ctx, signInTimeout)
	defer cancel()
	ctx, config := p.oauth(ctx, std)
	config.Scopes = scopes
	f := &flow{Config: config, std: std, issuer: p.Issuer, verifier: oauth2.GenerateVerifier(), nonce: rand.Text(), consent: consent}
	var response *oauth2.Token
	if c.Device {
		response, err = f.onDevice(ctx)
	} else {
		response, err = f.inBrowser(ctx, cmp.Or(c.Port, defaultPort))
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, errTimeout
	} else if err != nil {
		return nil, err
	}
	token, err := p.idToken(response)
	if err != nil {
		return nil, err
	}
	if !c.Device && token.claim("nonce") != f.nonce { // the device flow has no nonce
		return nil, errors.New("the ID token was issued for another sign-in")
	}
	return &grant{token: token, refreshToken: response.RefreshToken, scopes: scopes}, nil
}

// inBrowser runs the authorization code flow with a loopback redirect (RFC 8252).
func (f *flow) inBrowser(ctx context.Context, port uint16) (*oauth2.Token, error) {
	response, err := f.awaitRedirect(ctx, fmt.Sprintf("127.0.0.1:%d", port))
	switch {
	case err != nil:
		return nil, err
	case response.Has("iss") && response.Get("iss") != f.issuer: // RFC 9207
		return nil, fmt.Errorf("the browser has signed in at another issuer, %.200q", response.Get("iss"))
	case response.Has("error"):
		return nil, &refusal{response.Get("error"), response.Get("error_description")}
	}
	token, err := f.Exchange(ctx, response.Get("code"), oauth2.VerifierOption(f.verifier))
	if err != nil {
		return nil, providerError(err)
	}
	return token, nil
}

// awaitRedirect sends the browser to the provider, and returns the parameters that it comes back with.
func (f *flow) awaitRedirect(ctx context.Context, address string) (url.Values, error) {
	listener, err := f.std.Listen(address)
	if err != nil {
		return nil, fmt.Errorf("%w\nPass another --port that the identity provider allows, or --device", err)
	}
	state := rand.Text()
	responses := make(chan url.Values, 1)
	server := &http.Server{Handler: callback(state, responses), ReadHeaderTimeout: providerTimeout}
	go server.Serve(listener)
	defer server.Close()

	f.RedirectURL = "http://" + address + "/callback"
	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(f.verifier), oauth2.SetAuthURLParam("nonce", f.nonce)}
	if f.consent {
		options = append(options, oauth2.SetAuthURLParam("prompt", "consent"))
	}
	link := f.AuthCodeURL(state, options...)
	fmt.Fprintf(f.std.Err, "Sign in with a browser on this machine, or start again with --device:\n%s\n", safetext.Line(link))
	browserFailed := openBrowser(f.std, link)
	for {
		select {
		case response := <-responses:
			return response, nil
		case err := <-browserFailed:
			f.std.PrintError(fmt.Errorf("warning: the browser did not start, so open the link yourself: %w", err))
		case <-ctx.Done():
			return nil, cli.ErrInterrupted
		}
	}
}

// callback passes on the first redirect that has the state. Any web page can send others.
func callback(state string, responses chan<- url.Values) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Content-Length", fmt.Sprint(len(callbackPage)))
		w.Header().Set("Cache-Control", "no-store")
		_, _ = io.WriteString(w, callbackPage)
		_ = http.NewResponseController(w).Flush() // the server is about to be closed
		query := r.URL.Query()
		if subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(state)) == 1 {
			select {
			case responses <- query:
			default:
			}
		}
	}
}

// onDevice runs the device flow (RFC 8628). It sends PKCE too, which Keycloak can demand.
func (f *flow) onDevice(ctx context.Context) (*oauth2.Token, error) {
	if f.Endpoint.DeviceAuthURL == "" {
		return nil, errors.New("the identity provider does not offer the device flow over HTTPS: sign in without --device")
	}
	device, err := f.DeviceAuth(ctx, oauth2.S256ChallengeOption(f.verifier))
	if err != nil {
		return nil, providerError(err)
	}
	if err := requireHTTPS(device.VerificationURI); err != nil {
		return nil, err
	}
	fmt.Fprintf(f.std.Err, "In any browser, enter the code %s at:\n%s\n", safetext.Line(device.UserCode), safetext.Line(device.VerificationURI))
	token, err := f.DeviceAccessToken(ctx, device, oauth2.VerifierOption(f.verifier))
	if err != nil {
		return nil, providerError(err)
	}
	return token, nil
}
