package commandtest

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/oauth2"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// newLaptop returns a machine on the node's network, with an empty home directory.
func (n *servedNode) newLaptop() *servedNode {
	m := newMachine(n.t)
	m.host = n.host
	m.clock = n.clock
	m.env["HOME"] = n.t.TempDir()
	m.env["AWS_CONFIG_FILE"] = filepath.Join(m.env["HOME"], ".aws", "config")
	m.env["AWS_SHARED_CREDENTIALS_FILE"] = filepath.Join(m.env["HOME"], ".aws", "credentials")
	return &servedNode{&testNode{machine: m}}
}

// wantPrinted checks a result's exit code, and that its error or output matches a pattern.
func (m *machine) wantPrinted(got result, code int, pattern string) result {
	m.t.Helper()
	if got.code != code || !regexp.MustCompile("(?s)"+pattern).MatchString(got.err+got.out) {
		m.t.Fatalf("got %+v, want exit code %d and %q", got, code, pattern)
	}
	return got
}

// providerQuirks replace members of what a loginProvider sends.
type providerQuirks struct {
	discovery, device, claims, tokens map[string]any
	redirect                          url.Values
	// status, if set, is that of every POST, with a Location.
	status int
	// habits are those of a row in the table of providers.
	habits fakeissuer.Provider
	// refuse returns the error code for a request to a path, or "". It gets the parameters of the sign-in.
	refuse func(path string, signIn url.Values) string
}

// A loginProvider signs in ada at once. It demands PKCE in both flows, and rotates refresh tokens.
type loginProvider struct {
	t           *testing.T
	url, caFile string
	key         *ecdsa.PrivateKey

	mu            sync.Mutex // guards the rest
	quirks        providerQuirks
	request       url.Values      // of the latest sign-in
	refreshTokens map[string]bool // whether each issued one is still valid
	calls         map[string]int
}

func (m *machine) newLoginProvider() *loginProvider {
	p := &loginProvider{t: m.t, caFile: filepath.Join(m.t.TempDir(), "ca.pem"), calls: map[string]int{}, refreshTokens: map[string]bool{}}
	p.key = fakeissuer.NewECKey(m.t, elliptic.P256())
	server := &httptest.Server{Listener: m.listen(), Config: &http.Server{Handler: p, ErrorLog: log.New(io.Discard, "", 0)}}
	server.StartTLS()
	m.t.Cleanup(func() { server.Config.Close() })
	p.url = server.URL
	mustWork(m.t, os.WriteFile(p.caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return p
}

// behave sets the quirks, and resets the counts of calls.
func (p *loginProvider) behave(q providerQuirks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.quirks = q
	clear(p.calls)
}

func (p *loginProvider) wantCalls(want map[string]int) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !maps.Equal(p.calls, want) {
		p.t.Fatalf("the provider got the calls %v, want %v", p.calls, want)
	}
}

func (p *loginProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	time.Sleep(100 * time.Millisecond) // so that parallel commands overlap
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls[r.URL.Path]++
	_ = r.ParseForm()
	w.Header().Set("Content-Type", "application/json")
	answer := func(members, quirks map[string]any) {
		maps.Copy(members, quirks)
		_ = json.NewEncoder(w).Encode(members)
	}
	path := r.URL.Path
	if path == "/auth" || path == "/device" {
		p.request = r.Form
	}
	refusal := ""
	if p.quirks.refuse != nil {
		refusal = p.quirks.refuse(path, p.request)
	}
	switch {
	case r.Method == http.MethodPost && p.quirks.status != 0:
		http.Redirect(w, r, "/elsewhere", p.quirks.status)
	case path == "/auth":
		p.authorize(w, r, refusal)
	case r.Method == http.MethodPost && refusal != "":
		w.WriteHeader(http.StatusBadRequest)
		answer(map[string]any{"error": refusal, "error_description": "by policy"}, nil)
	case path == "/device":
		answer(map[string]any{"device_code": "code", "user_code": "ABCD", "verification_uri": p.url + "/enter"}, p.quirks.device)
	case path == "/token":
		answer(p.tokens(r.Form), p.quirks.tokens)
	case path == "/revoke":
		p.revoke(r.Form.Get("token"))
	default:
		answer(p.discovery(), p.quirks.discovery)
	}
}

func (p *loginProvider) discovery() map[string]any {
	habits := p.quirks.habits
	document := map[string]any{
		"issuer": p.url, "authorization_endpoint": p.url + "/auth", "token_endpoint": p.url + "/token",
		"device_authorization_endpoint": p.url + "/device", "scopes_supported": []string{"openid", "offline_access"},
		"subject_types_supported": []string{cmp.Or(habits.SubjectType, "public")},
	}
	if habits.Scopes != nil {
		document["scopes_supported"] = habits.Scopes
	}
	if habits.Revocation != "none" {
		document["revocation_endpoint"] = p.url + "/revoke"
	}
	return document
}

// approvalPage is where a browser stays if only an administrator may consent.
const approvalPage = "Ask an administrator for approval."

func (p *loginProvider) authorize(w http.ResponseWriter, r *http.Request, refusal string) {
	if p.quirks.habits.ConsentNeedsAdmin && r.Form.Get("prompt") == "consent" {
		_, _ = io.WriteString(w, approvalPage)
		return
	}
	response := url.Values{"code": {"code"}, "state": r.Form["state"], "iss": {p.url}}
	if refusal != "" {
		response = url.Values{"error": {refusal}, "error_description": {"by policy"}, "state": r.Form["state"]}
	}
	maps.Copy(response, p.quirks.redirect)
	http.Redirect(w, r, r.Form.Get("redirect_uri")+"?"+response.Encode(), http.StatusFound)
}

func (p *loginProvider) revoke(revoked string) {
	if _, issued := p.refreshTokens[revoked]; !issued {
		p.t.Error("the provider was sent a token that it has not issued")
	}
	for token := range p.refreshTokens {
		if token == revoked || p.quirks.habits.Revocation == "all" {
			p.refreshTokens[token] = false
		}
	}
}

func (p *loginProvider) accepts(refreshToken string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refreshTokens[refreshToken]
}

func hasScope(signIn url.Values, scope string) bool {
	return slices.Contains(strings.Fields(signIn.Get("scope")), scope)
}

func (p *loginProvider) grantsRefreshToken() bool {
	offline := hasScope(p.request, "offline_access")
	switch p.quirks.habits.RefreshToken {
	case "always":
		return true
	case "consent":
		return offline && p.request.Get("prompt") == "consent"
	}
	return offline
}

func (p *loginProvider) tokens(form url.Values) map[string]any {
	valid := oauth2.S256ChallengeFromVerifier(form.Get("code_verifier")) == p.request.Get("code_challenge")
	if form.Has("refresh_token") {
		valid = p.refreshTokens[form.Get("refresh_token")]
		p.refreshTokens[form.Get("refresh_token")] = false
	}
	if !valid {
		return map[string]any{"error": "invalid_grant"}
	}
	refreshToken := ""
	if form.Has("refresh_token") || p.grantsRefreshToken() {
		refreshToken = "refresh-" + rand.Text()
		p.refreshTokens[refreshToken] = true
	}
	claims := map[string]any{
		"iss": p.url, "aud": form.Get("client_id"), "sub": "u1", "email": "ada.o'neil@example.com", "groups": []string{"shop"},
		"nonce": p.request.Get("nonce"), "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
	}
	if habits := p.quirks.habits; habits.Claims != nil {
		delete(claims, "groups")
		maps.Copy(claims, habits.Claims)
		claims["sub"] = habits.Subjects[form.Get("client_id")]
	}
	maps.Copy(claims, p.quirks.claims)
	token := fakeissuer.SignJWT(p.t, map[string]any{"alg": "ES256", "kid": "one"}, claims, p.key)
	return map[string]any{"access_token": "unused", "id_token": token, "refresh_token": refreshToken}
}

// A loginSite is a laptop, and a node with single sign-on and the teams shop and bank. No test may let the
// laptop load the profile's credentials: its credential_process is the test program.
type loginSite struct {
	*servedNode
	server          *servedNode
	provider, other *loginProvider
	url, cacheFile  string
	// beforeConsent, if set, runs before the browser opens a link with prompt=consent.
	beforeConsent func(interrupt func())
}

func withLoginSite(t *testing.T, f func(*testing.T, *loginSite)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &servedNode{newSimulatedNode(t)}
		s := &loginSite{servedNode: n.newLaptop(), server: n, provider: n.newLoginProvider(), other: n.newLoginProvider()}
		n.init()
		n.serve("--oidc-keys", s.provider.keysSetting(), "--oidc-keys", s.other.keysSetting())
		n.asRoot()
		s.url = "https://" + n.testNode.api
		s.cacheFile = filepath.Join(s.env["HOME"], ".aws", "kmsd-login-kmsd", "sso.json")
		n.env["AWS_ENDPOINT_URL"] = s.url
		n.env["AWS_CA_BUNDLE"] = n.created.CAFile
		s.login(cli.ExitFailed, "no single sign-on.*kmsd sso setup", "")
		s.administer("sso setup --client kmsd --issuer " + s.provider.url)
		s.administer("team create shop --read-secrets shop/ --group shop")
		s.administer("team create bank --read-secrets bank/ --group bank")
		f(t, s)
	})
}

func (p *loginProvider) keysSetting() string {
	file := filepath.Join(p.t.TempDir(), "keys.json")
	mustWork(p.t, os.WriteFile(file, fakeissuer.JWKS(map[string]crypto.PublicKey{"one": p.key.Public()}), 0o600))
	return p.url + "=" + file
}

func (s *loginSite) administer(line string) {
	s.t.Helper()
	s.wantPrinted(s.server.run(strings.Fields(line+" --endpoint "+s.server.env["AWS_ENDPOINT_URL"])...), cli.ExitOK, "")
}

// useProvider makes the provider behave like a row of the table, and gives its group the team shop.
func (s *loginSite) useProvider(row fakeissuer.Provider) {
	s.t.Helper()
	s.provider.behave(providerQuirks{habits: row})
	s.administer("sso setup --yes --issuer " + s.provider.url + " --client " + row.Client + " --cli-client " + row.CLIClient + " --groups-claim " + row.GroupsClaim)
	var team struct{ Groups []string }
	decodeResult(s.t, s.server.run("team", "show", "shop", "--json"), &team)
	update := []string{"team", "update", "shop", "--group", row.Group}
	for _, former := range team.Groups {
		update = append(update, "--remove-group", former)
	}
	s.wantPrinted(s.server.run(update...), cli.ExitOK, "")
}

// login signs in with both CAs and --yes.
func (s *loginSite) login(code int, pattern, flags string) result {
	s.t.Helper()
	line := "login " + s.url + " --sso --yes --ca-bundle " + s.server.created.CAFile + " --issuer-ca " + s.provider.caFile + " " + flags
	return s.wantPrinted(s.runWithBrowser("", line), code, pattern)
}

// runWithBrowser runs a command, and opens the sign-in links that it prints.
func (s *loginSite) runWithBrowser(input, line string) result {
	var out, err testtext.Buffer
	p := s.process(&out, &err)
	p.Stdin = strings.NewReader(input)
	exit := make(chan int)
	ctx, interrupt := context.WithCancel(s.t.Context())
	defer interrupt()
	go func() { exit <- run(ctx, strings.Fields(line), p) }()
	opened := 0
	for {
		select {
		case code := <-exit:
			return result{code, string(out.Bytes()), string(err.Bytes())}
		case <-time.After(time.Second):
		}
		for _, link := range signInLink.FindAllString(string(err.Bytes()), -1)[opened:] {
			opened++
			if s.beforeConsent != nil && strings.Contains(link, "prompt=consent") {
				s.beforeConsent(interrupt)
			}
			if ctx.Err() == nil {
				s.browse(link)
			}
		}
	}
}

var signInLink = regexp.MustCompile(`https://\S+/auth\?\S+`)

// browse opens a sign-in link, after a redirect with a wrong state. Both must show the same page.
func (s *loginSite) browse(link string) {
	transport := s.transport()
	transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	transport.DisableKeepAlives = true
	parsed, _ := url.Parse(link)
	first := ""
	for _, address := range []string{parsed.Query().Get("redirect_uri") + "?state=wrong&error=planted", link} {
		response, err := (&http.Client{Transport: transport}).Get(address)
		mustWork(s.t, err)
		page, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if string(page) == approvalPage {
			return
		}
		first = cmp.Or(first, string(page))
		if string(page) != first || !strings.Contains(first, "Close this tab") {
			s.t.Errorf("the browser shows %q, and then %q", first, page)
		}
	}
}

// credentials runs kmsd credentials, and returns its output.
func (s *loginSite) credentials(code int, pattern string) string {
	s.t.Helper()
	return s.wantPrinted(s.run("credentials"), code, pattern).out
}

func (s *loginSite) cache() string {
	text, _ := os.ReadFile(s.cacheFile)
	return string(text)
}

// age moves the times in the cache back, which costs less than running the node for that long.
func (s *loginSite) age(d time.Duration) {
	text := regexp.MustCompile(`\d{4}-\d\d-\d\dT[^"]+`).ReplaceAllStringFunc(s.cache(), func(text string) string {
		at, _ := time.Parse(time.RFC3339, text)
		return at.Add(-d).Format(time.RFC3339)
	})
	mustWork(s.t, os.WriteFile(s.cacheFile, []byte(text), 0o600))
}
