package encryptcmd_test

import (
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// helper is a credential_process. With the argument ask it needs the code on its standard input, and with
// drain it reads all of that, as ssh does.
const helper = `case $1 in
ask) read -r code && [ "$code" = ` + mfaCode + ` ] || exit 1 ;;
drain) cat >/dev/null ;;
esac
echo '{"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "secret"}'
`

// A realMove runs the program as a process, in real time.
type realMove struct {
	*move
	dir string
}

func newRealMove(t *testing.T) *realMove {
	m := &realMove{move: &move{T: t, source: newSide(t), target: newSide(t)}, dir: t.TempDir()}
	m.must(launcher.Build(t.Context(), filepath.Join(m.dir, "kmsd"), launcher.Variant{}))
	var text string
	for name, s := range map[string]*side{"source": m.source, "target": m.target} {
		server := httptest.NewServer(s)
		t.Cleanup(server.Close)
		text += profilesOf(name, server.URL)
		for _, mode := range []string{"ask", "drain"} {
			text += fmt.Sprintf("[profile %s-%s]\nendpoint_url = %s\nregion = %s\ncredential_process = sh helper %[2]s\n", name, mode, server.URL, testkit.Region)
		}
	}
	m.write("config", text)
	m.write("helper", helper)
	return m
}

func (m *realMove) write(name, text string) {
	m.must(os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600))
}

// exec runs a command line in a new session, whose controlling terminal may be nil.
func (m *realMove) exec(want int, terminal *os.File, line, stdin string) (stdout, stderr string) {
	m.Helper()
	var out, errOut strings.Builder
	cmd := exec.CommandContext(m.Context(), filepath.Join(m.dir, "kmsd"), strings.Fields(line)...)
	cmd.Dir = m.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + m.dir, "AWS_CONFIG_FILE=config", "AWS_EC2_METADATA_DISABLED=true"}
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stdout = &out
	cmd.Stderr = &errOut
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if terminal != nil {
		cmd.ExtraFiles = []*os.File{terminal}
		cmd.SysProcAttr.Setctty = true
		cmd.SysProcAttr.Ctty = 3
	}
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != want {
		m.Errorf("%s: %v, want exit code %d:\n%s", line, err, want, &errOut)
	}
	return out.String(), errOut.String()
}

func TestStandardInputBelongsToTheData(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	m := newRealMove(t)
	m.checkRows()
	m.checkOtherCommands()
}

func (m *realMove) checkRows() {
	var ids []int
	for id := range 100 {
		ids = append(ids, id)
	}
	table := m.source.export(m.source.key, ids...)
	line := func(target, source string) string {
		return "rewrap --rows --profile " + target + " --from-profile " + source + namedKeys
	}
	for _, c := range []struct {
		target, source string
		codes          int
		question       string
	}{
		{"target", "source-mfa", 1, "MFA code for source-phone: "},
		{"target-mfa", "source", 1, "MFA code for target-phone: "},
		{"target-mfa", "source-mfa", 2, "MFA code for target-phone: MFA code for source-phone: "},
		{"target-ask", "source-ask", 2, ""},
	} {
		keyboard, terminal := openPseudoterminal(m.T)
		_, err := keyboard.WriteString(strings.Repeat(mfaCode+"\n", c.codes))
		m.must(err)
		stdout, stderr := m.exec(0, terminal, line(c.target, c.source), table)
		m.apply(stdout, m.target.key, ids...)
		if strings.Contains(strings.NewReplacer(m.source.key, "", m.target.key, "").Replace(stderr), mfaCode) {
			m.Errorf("the code was printed:\n%s", stderr)
		}
		m.must(terminal.Close())
		shown, _ := io.ReadAll(keyboard) // it ends with EIO
		m.equal(strings.ReplaceAll(string(shown), mfaCode+"\r\n", ""), c.question)
	}

	for _, refused := range []string{line("target", "source-mfa"), line("target-mfa", "source")} {
		stdout, stderr := m.exec(2, nil, refused, table)
		if stdout != "" || !strings.Contains(stderr, "no terminal") {
			m.Errorf("%s:\n%s%s", refused, stdout, stderr)
		}
	}
	stdout, _ := m.exec(0, nil, line("target-drain", "source-drain"), table)
	m.apply(stdout, m.target.key, ids...)
}

func (m *realMove) checkOtherCommands() {
	succeed := func(line, stdin string) string {
		m.Helper()
		stdout, _ := m.exec(0, nil, line, stdin)
		return stdout
	}
	const drain = " --profile source-drain"
	text := strings.Repeat("text", 50_000) // more than decrypt reads with the header
	encrypted := succeed("encrypt --key shop"+drain, text)
	m.equal(succeed("decrypt"+drain, encrypted) == text, true)
	m.equal(succeed("decrypt /dev/stdin"+drain, encrypted) == text, true)

	signer := m.source.must("CreateKey", obj{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})["KeyMetadata"].(obj)["Arn"].(string)
	m.write("signature", succeed("sign --key "+signer+drain, "text"))
	succeed("verify --signature signature --key "+signer+drain, "text")

	_, stderr := m.exec(2, nil, "key policy shop --set -"+drain, "\xff")
	m.equal(strings.Contains(stderr, "not valid UTF-8"), true)

	m.write("file", succeed("encrypt --key shop --profile source", "value"))
	_, stderr = m.exec(0, nil, "migrate aws --only keys --yes"+bothMFA, mfaCode+"\n"+mfaCode+"\n")
	if strings.Count(stderr, "MFA code for ") != 2 {
		m.Errorf("want a question for each side:\n%s", stderr)
	}

	// Without data on standard input, a helper may still read it.
	succeed("rewrap file --key shop --profile target --from-profile source-ask", mfaCode+"\n")
	succeed("run --env A=file:file --profile target-ask -- true", mfaCode+"\n")
}
