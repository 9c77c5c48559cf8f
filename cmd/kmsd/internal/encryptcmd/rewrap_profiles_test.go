package encryptcmd_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	namedKeys = " --from-key shop --key shop"
	bothMFA   = " --profile target-mfa --from-profile source-mfa"
)

// A keyboard is an open terminal at which a person types a code.
type keyboard struct {
	io.Reader
	open *atomic.Int32
}

func (k keyboard) Write(p []byte) (int, error) { return len(p), nil }

func (k keyboard) Close() error {
	k.open.Add(-1)
	return nil
}

// readerFunc is an empty input with a side effect.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// typeAfter gives the commands a terminal at which each question is answered after a delay. It returns the number of answers.
func (m *move) typeAfter(delay time.Duration, code string) *atomic.Int32 {
	var answers, open atomic.Int32
	wait := readerFunc(func() {
		if open.Load() > 1 {
			m.Error("two questions are open at once")
		}
		time.Sleep(delay)
		answers.Add(1)
	})
	m.openTerminal = func() (io.ReadWriteCloser, error) {
		open.Add(1)
		return keyboard{io.MultiReader(wait, strings.NewReader(code+"\n")), &open}, nil
	}
	return &answers
}

func TestRowsAskAgainWhenASessionEnds(t *testing.T) {
	withMove(t, func(m *move) {
		const delay = 21 * time.Second // no answer coincides with a progress line or a timeout
		answers := m.typeAfter(delay, mfaCode)
		first := strings.NewReader(m.source.export(m.source.key, 1, 2))
		pause := readerFunc(func() { time.Sleep(sessionLength + time.Second) })
		rest := strings.NewReader(m.source.export(m.source.key, 3, 4) + m.target.export(m.target.key, 5, 6))
		var stdout bytes.Buffer
		code, stderr := m.stream(m.Context(), "rewrap --rows"+bothMFA+namedKeys, io.MultiReader(first, pause, rest), &stdout)
		m.equal(code, 0)
		m.apply(stdout.String(), m.target.key, 1, 2, 3, 4)
		m.equal(answers.Load(), 4)
		m.equal(strings.Count(stderr, " calls)\n"), int(sessionLength/(5*time.Second))+1) // none while a question is open
	})
}

func TestRowsNeedATerminalOnlyForASideThatTheyCall(t *testing.T) {
	withMove(t, func(m *move) {
		unread := readerFunc(func() { m.Error("the rows were read") })
		for _, flags := range []string{"--profile target-mfa", "--profile target-mfa --check", "--profile target --from-profile source-mfa"} {
			code, stderr := m.stream(m.Context(), "rewrap --rows "+flags, unread, io.Discard)
			if code != 2 || !strings.Contains(stderr, "no terminal") || !strings.Contains(stderr, "Run the command in a terminal") {
				m.Errorf("%s: exit code %d:\n%s", flags, code, stderr)
			}
		}
		m.run(0, "rewrap --rows --profile target --from-profile source-mfa --check"+namedKeys, m.target.export(m.target.key, 1))
	})
}

func TestFilesTakeMFACodesFromAPipeOrElseTheTerminal(t *testing.T) {
	withMove(t, func(m *move) {
		file := filepath.Join(m.TempDir(), "file")
		encrypted := m.run(0, "encrypt --profile source --key shop", "text")
		rewrap := func(code int, flags, stdin string, texts ...string) {
			m.Helper()
			m.must(os.WriteFile(file, []byte(encrypted), 0o600))
			m.run(code, "rewrap --key shop "+file+flags, stdin, texts...)
		}
		rewrap(0, " --profile target --from-profile source-mfa", mfaCode)
		rewrap(0, bothMFA, mfaCode+"\n"+mfaCode+"\r\n", "MFA code for target-phone: MFA code for source-phone: ")
		rewrap(1, bothMFA, mfaCode+"\n", "six digits")
		answers := m.typeAfter(0, mfaCode)
		rewrap(0, bothMFA, mfaCode+"\n")
		m.equal(answers.Load(), 1)
		m.run(2, "encrypt --profile source-mfa --key shop", "text", "does not ask for MFA codes")
	})
}

func TestAdviceForASourceNamesItsProfile(t *testing.T) {
	withMove(t, func(m *move) {
		m.typeAfter(0, "111111")
		m.source.intercept(func(string, obj, obj) string { return "ExpiredTokenException" })
		for profile, advice := range map[string]string{
			"source-mfa": "a new MFA code",
			"source-sso": "aws sso login --profile source-sso",
			"source":     "in the profile source.",
		} {
			code, stderr := m.stream(m.Context(), rowsInside+namedKeys+" --from-profile "+profile, strings.NewReader(""), io.Discard)
			misleads := strings.Contains(stderr, "AWS_ACCESS_KEY_ID") || strings.Contains(stderr, "whoami")
			if code != 1 || misleads || !strings.Contains(stderr, advice) || strings.Contains(stderr, "111111") {
				m.Errorf("%s: exit code %d, want 1 and %q:\n%s", profile, code, advice, stderr)
			}
		}
	})
}

func TestRewrapUsesTheEndpointOfAProfileWithFIPS(t *testing.T) {
	withMove(t, func(m *move) {
		table := m.source.export(m.source.key, 1)
		m.target.pair(m.target.key, m.source.key)
		for _, kind := range []string{"fips", "services"} {
			sides := " --profile target-" + kind + " --from-profile source-" + kind
			m.apply(m.run(0, "rewrap --rows"+sides, table), m.target.key, 1)
			file := filepath.Join(m.TempDir(), "file")
			m.must(os.WriteFile(file, []byte(m.run(0, "encrypt --profile source --key shop", "text")), 0o600))
			m.run(0, "rewrap --key shop "+file+sides, "")
		}
	})
}
