//go:build slow

package windows_test

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// A site is a member's PC, and the cluster of her company.
type site struct {
	pc
	cluster  *realcluster.Cluster
	provider *provider
	url      string
}

// TestClient follows a member from the invitation to the logout. Each step needs those before it.
func TestClient(t *testing.T) {
	s := &site{pc: newPC(t), provider: newProvider(t)}
	s.cluster = realcluster.StartWith(t, 1, realcluster.Options{Settings: []string{s.provider.keysSetting()}})
	s.url = s.cluster.Endpoints()[0]
	s.administer("sso setup --client kmsd --issuer " + s.provider.URL)
	s.administer("team create shop --own shop/ --group shop")

	s.refuseOtherCommands()
	s.acceptInvitation()
	s.storeValues()
	s.checkPromptKeys()
	s.passVariables()
	s.startBatchFiles()
	s.superviseProgram()
	s.signOn()
	s.logOut()
}

func (s *site) administer(line string) string {
	return s.cluster.Run("kmsd", strings.Fields(line+" --endpoint "+s.url)...)
}

func (s *site) wantNo(pattern, text string) {
	s.t.Helper()
	if found := regexp.MustCompile(pattern).FindString(text); found != "" {
		s.t.Errorf("%q must not be in:\n%s", found, text)
	}
}

func (s *site) refuseOtherCommands() {
	s.run(kmsd, "version").want(0, `^kmsd v\S+ go\S+ windows/amd64`)
	s.wantNo(`encrypt|dev|doctor`, s.run(kmsd, "help").want(0, `secret, parameter`))
	s.wantNo(`--file|--watch`, s.run(kmsd, "help", "run").want(0, `--secret`))
	s.run(kmsd, "key", "list").want(2, `^kmsd: kmsd key needs Linux or WSL\n$`)
	s.run(kmsd, "run", "--watch", "1m", "--secret", "shop/env", "--", probe).want(2, `^kmsd: kmsd run --watch needs Linux or WSL\n$`)
	s.run(kmsd, "create-key").want(2, `kmsd key create NAME.*kmsd key needs Linux or WSL`)
	s.run(probe, "kmsdtest").want(1, `Start needs Linux or WSL`)
}

func (s *site) acceptInvitation() {
	invitation := s.administer("user create bob --team shop --invite")
	s.with(`AWS_CONFIG_FILE=C:\Łukasz\config`).start(invitation, kmsd, "login", s.url).want(2, `set AWS_CONFIG_FILE`) // it has no short name yet
	s.start(invitation, kmsd, "login", s.url, "--profile", "piped").want(0, `\$env:AWS_PROFILE='piped'\n\$env:AWS_SDK_LOAD_CONFIG='1'; `)
	s.run(kmsd, "login", "--rotate", "--profile", "piped").want(0, `Replaced`)
	s.with("MSYSTEM=MINGW64").run("cmd", "/c", kmsd, "login", "--profile", "piped", "<NUL").want(0, `export AWS_PROFILE=piped\n.* AWS_CA_BUNDLE='C:\\`)

	invitation = s.administer("user create juergen --team shop --invite")
	login := s.onConsole(kmsd, "login", s.url)
	login.answer("(hidden):", strings.ReplaceAll(invitation, "\n", "\r"))
	login.await("$env:AWS_PROFILE")
	s.wantNo(`kmsd-invite-`, login.want(0, `Saved`))

	if config := s.read(home + `\.aws\config`); !regexp.MustCompile(`^[[:ascii:]]+$`).MatchString(config) {
		s.t.Errorf("the AWS CLI cannot read the profiles:\n%s", config)
	}
	// Git Bash sets HOME, which AWS's tools ignore on Windows.
	s.wantNo(`Admin`, s.run(probe, "with-home", `C:\elsewhere`, kmsd, "whoami").want(0, `user/\S*juergen`))
	s.run(kmsd, "console").want(0, `^`+s.url)
}

func (s *site) storeValues() {
	s.start("Db_Password=pässword\r\nusername=app\r\n", kmsd, "secret", "put", "shop/env", "--env-file", "-").want(0, ``)
	s.run(kmsd, "secret", "get", "shop/env", "--field", "Db_Password").want(0, `^pässword$`)
	s.start("5432", kmsd, "parameter", "put", "/shop/db/port").want(0, ``)
	s.run(kmsd, "parameter", "get", "/shop/db/port").want(0, `^5432$`)

	put := s.onConsole(kmsd, "secret", "put", "shop/typed")
	put.answer("line):", "wrong\x15geheim-ö\x7fä\r") // with Ctrl-U and Backspace
	put.answer("Again:", "geheim-ä\r")
	put.await("shop/typed")
	s.wantNo(`geheim`, put.want(0, ``))
	s.run(kmsd, "secret", "get", "shop/typed").want(0, `^geheim-ä$`)
}

func (s *site) checkPromptKeys() {
	for _, command := range [][]string{{"secret", "put", "shop/typed"}, {"login", s.url, "--profile", "interrupted"}} {
		prompt := s.onConsole(append([]string{probe, "watch-prompt", kmsd}, command...)...)
		prompt.answer("pastes=", "\x03")
		prompt.await("restored=")
		prompt.want(0, `pastes=true.*interrupted.*failed=true,restored=true`)
	}
	put := s.onConsole(probe, "watch-prompt", kmsd, "secret", "put", "shop/typed")
	put.answer("pastes=", "\x16\r") // a Ctrl-V that does not paste
	put.await("restored=")
	put.want(0, `control.*character.*failed=true,restored=true`)
	s.run(kmsd, "secret", "get", "shop/typed").want(0, `^geheim-ä$`)
}

// withSecret returns the command that starts a program with the secret shop/typed.
func withSecret(program ...string) []string {
	return append([]string{kmsd, "run", "--env", "TYPED=secret:shop/typed", "--"}, program...)
}

func (s *site) passVariables() {
	shown := s.with("aws_credential_expiration=leftover").
		run(kmsd, "run", "--secret", "shop/env", "--parameter-path", "/shop", "--", probe, "show", `a "b" & %c%`).
		want(0, `username is already set.*\["a \\"b\\" & %c%"\].*\nComSpec=.*\nDb_Password=pässword\nDB_PORT=5432\n.*\nUSERNAME=`+user)
	s.wantNo(`leftover|\nusername=`, shown)

	s.start(`{"comspec":"x"}`, kmsd, "secret", "put", "shop/reserved").want(0, ``)
	s.run(kmsd, "run", "--secret", "shop/reserved", "--", probe, "show").want(1, `would set comspec`)
	s.start(`{"Temp":""}`, kmsd, "secret", "put", "shop/empty").want(0, ``)
	s.run(kmsd, "run", "--secret", "shop/empty", "--env", "TEMP=secret:shop/empty#Temp", "--", probe, "show").want(0, `\nTEMP=\n`)
	s.start("1", kmsd, "secret", "put", "shop/empty", "--field", ".A_ASKPASS").want(0, `--env '\.A_ASKPASS=secret:shop/empty#\.A_ASKPASS'`)
	s.start("1\r\n", kmsd, "secret", "put", "shop/piped").want(2, `--trim-newline`)
	s.start("1\r\n", kmsd, "secret", "put", "shop/piped", "--trim-newline").want(0, ``)
	s.run(kmsd, "secret", "get", "shop/piped").want(0, `^1$`)
}

const tools = `C:\Program Files (x86)\tools\`

func (s *site) startBatchFiles() {
	s.write(tools+"TOOL.CMD", "@\"%USERPROFILE%\\go\\bin\\probe.exe\" show %*\r\n@exit /b 5\r\n")
	s.run(withSecret(tools+"tool", "start", "a b", "--port=80", "", `C:\a b\`)...).want(5, `^\["start" "a b" "--port=80" "" "C:\\\\a b\\\\"\].*TYPED=geheim-ä`)
	s.write(tools+"TOOL", "")
	for _, name := range []string{"tool", "tool.cmd", "TOOL.CMD", "tool.cmd.", "tool.cmd . ", "tool."} {
		s.run(withSecret(tools+name, "a&whoami")...).want(2, `is a batch file`)
	}
}

func (s *site) superviseProgram() {
	s.run(withSecret(probe, "exit", "7")...).want(7, `^$`)
	s.run(withSecret("missing")...).want(127, `not found`)
	s.write(`C:\project\local.cmd`, "")
	s.write(`C:\start.cmd`, `@cd /d C:\project & "%USERPROFILE%\go\bin\kmsd.exe" run --secret shop/env -- local`)
	s.run("cmd", "/c", `C:\start.cmd`).want(126, `write \.\\local`)
	s.run(withSecret(probe, "kill-parent")...).want(1, `^$`)
	s.run(withSecret(probe, "detach")...).want(0, `^survived`)
	s.run(withSecret(probe, "break-away")...).want(0, `^$`)

	interrupted := s.onConsole(withSecret(probe, "await-interrupt")...)
	interrupted.answer("waiting", "\x03")
	interrupted.want(42, ``)
}

func (s *site) signOn() {
	ca, err := os.ReadFile(s.cluster.CAFile)
	s.check(err)
	s.write(`C:\ca.pem`, string(ca))
	s.write(`C:\issuer.pem`, s.provider.ca())
	s.run("reg", "add", `HKCR\https\shell\open\command`, "/f", "/ve", "/d", `"`+probe+`" browse C:\link "%1"`).want(0, ``)

	command := []string{kmsd, "login", s.url, "--sso", "--yes", "--profile", "sso", "--ca-bundle", `C:\ca.pem`, "--issuer-ca", `C:\issuer.pem`}

	login := s.run(append(command, "--port", strconv.Itoa(testport.Row(s.t, 1)))...)
	realcluster.Until(s.t, "the browser has the link", func() bool { return strings.HasSuffix(s.read(`C:\link`), "\n") })
	s.browse(s.read(`C:\link`))
	login.want(0, `Saved the profile sso`)

	login = s.with("BROWSER=" + tools + "tool").run(append(command, "--port", strconv.Itoa(testport.Row(s.t, 1)))...)
	login.await("is a batch file")
	s.browse(login.output.String())
	login.want(0, `Saved the profile sso`)

	s.run(probe, "sdk", "sso").want(0, `assumed-role/\S*shop/`)
	s.run(kmsd, "secret", "get", "shop/typed", "--profile", "sso").want(0, `^geheim-ä$`)
	s.renewInParallel()
}

// browse opens the sign-in link in a text.
func (s *site) browse(text string) {
	page, err := s.provider.Client().Get(regexp.MustCompile(`https://\S+/auth\?\S+`).FindString(text))
	s.check(err)
	s.check(page.Body.Close())
}

// renewInParallel lets the session expire, so that several processes lock and replace its file.
func (s *site) renewInParallel() {
	const file = home + `\.aws\kmsd-login-sso\sso.json`
	s.write(file, regexp.MustCompile(`"Expiration":"\d{4}`).ReplaceAllString(s.read(file), `"Expiration":"2000`))
	var programs []program
	for range 4 {
		programs = append(programs, s.run(kmsd, "credentials", "--profile", "sso"))
	}
	sessions := map[string]bool{}
	for _, p := range programs {
		sessions[p.want(0, `^\{.*SessionToken`)] = true
	}
	if len(sessions) != 1 {
		s.t.Errorf("the processes got %d sessions, want one", len(sessions))
	}
}

func (s *site) logOut() {
	const file = home + `\.aws\credentials`
	before := s.read(file)
	s.run(probe, "hold", file, kmsd, "logout", "--yes").want(1, `publishing`)
	if !strings.Contains(before, "[kmsd]") || s.read(file) != before {
		s.t.Error("a failed write has changed the file")
	}
	s.run(kmsd, "logout", "--yes").want(0, `Logged out`)
	s.run(kmsd, "logout", "--profile", "sso").want(0, `Logged out`)
	s.run(probe, "sdk", "sso").want(1, `not signed in`)
}
