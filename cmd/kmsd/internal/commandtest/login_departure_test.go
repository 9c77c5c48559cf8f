package commandtest

import (
	"crypto/tls"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestPersonSignsInAndLeavesAtEachProvider(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, row := range fakeissuer.Providers(t) {
		t.Run(row.Name, func(t *testing.T) {
			withLoginSite(t, func(_ *testing.T, s *loginSite) { s.signInAndLeave(row) })
		})
	}
}

func (s *loginSite) signInAndLeave(row fakeissuer.Provider) {
	nodes := []string{s.url, s.addNode(), s.addNode()}
	s.useProvider(row)
	s.administer("team update shop --write-secrets shop/")
	for _, name := range []string{"shop/read", "shop/stored", "shop/untouched"} {
		s.wantPrinted(s.server.runWithInput("first", "secret", "put", name), cli.ExitOK, "")
	}

	s.login(cli.ExitOK, "team-shop/", "")
	var terminal personSession
	mustWork(s.t, json.Unmarshal([]byte(s.credentials(cli.ExitOK, onlySession)), &terminal))
	console := s.signInAsConsole(nodes[1], row)
	s.wantPrinted(s.shellOf(terminal, nodes[1]).run("secret", "get", "shop/read"), cli.ExitOK, "first")
	s.wantPrinted(s.shellOf(console, nodes[2]).runWithInput("second", "secret", "put", "shop/stored"), cli.ExitOK, "")
	wantSessions := func(code int, pattern string) {
		for _, node := range nodes {
			s.wantPrinted(s.shellOf(terminal, node).run("secret", "list"), code, pattern)
			s.wantPrinted(s.shellOf(console, node).run("secret", "list"), code, pattern)
		}
	}
	wantSessions(cli.ExitOK, "shop/read")

	toRotate := s.blockAsAdvised(row.Address)

	wantSessions(cli.ExitRefused, "rejected the credentials")
	s.age(45 * time.Minute)
	s.credentials(cli.ExitRefused, "blocked")
	s.login(cli.ExitRefused, "blocked", "")
	role := "arn:aws:iam::" + s.server.created.Account + ":role/kmsd-team/team-shop"
	for _, node := range nodes {
		answer := s.assumeAsConsole(node, role, s.consoleIDToken(node), row)
		if !strings.Contains(string(answer), "blocked") {
			s.t.Errorf("%s does not refuse the console's sign-in as blocked", node)
		}
	}
	if !slices.Equal(toRotate, []string{"shop/read", "shop/stored"}) {
		s.t.Errorf("the values to rotate are %q", toRotate)
	}
}

var advisedBlock = regexp.MustCompile(`(?m)^ +kmsd user block (\S+ --exact --issuer \S+)$`)

// blockAsAdvised blocks an address, runs the commands that failures list, and returns the values to rotate.
func (s *loginSite) blockAsAdvised(address string) (toRotate []string) {
	commands := []string{address}
	for i := 0; i < len(commands); i++ {
		unquoted := strings.ReplaceAll(commands[i], "'", "") // no subject in the table has a space or a quote
		got := s.server.run(strings.Fields("user block --yes --json " + unquoted)...)
		toRotate = append(toRotate, unchangedValuesIn(s.t, got.out)...)
		if got.code == cli.ExitOK {
			continue
		}
		advice := advisedBlock.FindAllStringSubmatch(got.err, -1)
		for _, match := range advice {
			if !slices.Contains(commands, match[1]) {
				commands = append(commands, match[1])
			}
		}
		if got.code != cli.ExitFailed || len(advice) == 0 || i == len(commands)-1 {
			s.t.Fatalf("user block %s names no next step: %+v", commands[i], got)
		}
	}
	slices.Sort(toRotate)
	return slices.Compact(toRotate)
}

// unchangedValuesIn reads the output of user block, which is empty if nobody was blocked.
func unchangedValuesIn(t *testing.T, output string) (names []string) {
	if output == "" {
		return nil
	}
	var report struct{ Read admin.ValuesRead }
	mustWork(t, json.Unmarshal([]byte(output), &report))
	for _, value := range report.Read.Values {
		if value.State == admin.ReadUnchanged {
			names = append(names, value.Name)
		}
	}
	return names
}

// addNode joins a node to the site's cluster, and returns its URL.
func (s *loginSite) addNode() string {
	n := s.server.neighbor()
	token := strings.TrimSpace(s.server.ask("token", "create").out)
	s.wantPrinted(n.join(token, s.server.clusterAddr), cli.ExitOK, "")
	n.serve("--oidc-keys", s.provider.keysSetting())
	return "https://" + n.api
}

type personSession struct{ AccessKeyId, SecretAccessKey, SessionToken string }

// shellOf returns a machine whose commands call one node with a session.
func (s *loginSite) shellOf(session personSession, node string) *servedNode {
	shell := s.newLaptop()
	shell.useKey(session.AccessKeyId, session.SecretAccessKey)
	shell.env["AWS_SESSION_TOKEN"] = session.SessionToken
	shell.env["AWS_ENDPOINT_URL"] = node
	shell.env["AWS_CA_BUNDLE"] = s.server.created.CAFile
	return shell
}

// signInAsConsole makes the calls of console/src/signin.
func (s *loginSite) signInAsConsole(node string, row fakeissuer.Provider) personSession {
	token := s.consoleIDToken(node)
	answer := s.bodyOf(s.consoleClient().Post(node+"/v1/sso/teams", "application/json", strings.NewReader(`{"token":"`+token+`"}`)))
	var own admin.ListOwnTeamsResponse
	mustWork(s.t, json.Unmarshal(answer, &own))
	if len(own.Teams) != 1 || own.Subject != row.Subjects[row.Client] {
		s.t.Fatalf("the console's teams: %s", answer)
	}
	var assumed struct {
		Session personSession `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
	}
	mustWork(s.t, xml.Unmarshal(s.assumeAsConsole(node, own.Teams[0].RoleARN, token, row), &assumed))
	return assumed.Session
}

func (s *loginSite) consoleIDToken(node string) string {
	client := s.consoleClient()
	var config struct{ OIDC admin.SignOn }
	mustWork(s.t, json.Unmarshal(s.bodyOf(client.Get(node+"/console/config.json")), &config))
	verifier := oauth2.GenerateVerifier()
	request := oauth2.Config{
		ClientID: config.OIDC.ClientID, Scopes: config.OIDC.Scopes, RedirectURL: node + "/console/",
		Endpoint: oauth2.Endpoint{AuthURL: config.OIDC.Issuer + "/auth"},
	}
	s.bodyOf(client.Get(request.AuthCodeURL("state", oauth2.S256ChallengeOption(verifier))))
	form := url.Values{"grant_type": {"authorization_code"}, "code": {"code"}, "client_id": {request.ClientID}, "code_verifier": {verifier}}
	var tokens map[string]string
	mustWork(s.t, json.Unmarshal(s.bodyOf(client.PostForm(config.OIDC.Issuer+"/token", form)), &tokens))
	return tokens["id_token"]
}

func (s *loginSite) assumeAsConsole(node, role, token string, row fakeissuer.Provider) []byte {
	return s.bodyOf(s.consoleClient().PostForm(node, url.Values{
		"Action": {"AssumeRoleWithWebIdentity"}, "Version": {"2011-06-15"}, "DurationSeconds": {"3600"},
		"RoleArn": {role}, "RoleSessionName": {row.Claims["email"].(string)}, "WebIdentityToken": {token},
	}))
}

func (s *loginSite) consoleClient() *http.Client {
	transport := s.transport()
	transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	transport.DisableKeepAlives = true
	return &http.Client{Transport: transport}
}

func (s *loginSite) bodyOf(response *http.Response, err error) []byte {
	s.t.Helper()
	mustWork(s.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	mustWork(s.t, err)
	return body
}
