package main

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/test/testtext"
)

const screenWidth = 100

// A screen collects output, and has the descriptor of a terminal.
type screen struct {
	testtext.Buffer
	terminal *os.File
}

func (s *screen) Fd() uintptr { return s.terminal.Fd() }

// onScreen runs a command whose standard output is a terminal, which must match a pattern and fit.
func (m *machine) onScreen(line, pattern string) {
	m.t.Helper()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	mustWork(m.t, err)
	defer terminal.Close()
	mustWork(m.t, unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: screenWidth}))
	out := &screen{terminal: terminal}
	var errs testtext.Buffer
	code := run(m.t.Context(), strings.Fields(line), m.process(out, &errs))
	text := string(out.Bytes())
	tooWide := slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool { return len(line) > screenWidth })
	if code != cli.ExitOK || tooWide || !regexp.MustCompile(pattern).MatchString(text) {
		m.t.Errorf("%s: want %q in %d columns, got exit code %d and:\n%s%s", line, pattern, screenWidth, code, text, errs.Bytes())
	}
}

func TestTerminalsGetNamesAndPipesGetARNs(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newKey("zebra", appInput{"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"})
		s.newKey("apple", appInput{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY", "Description": strings.Repeat("long text ", 30)})
		s.newSecret("shop/db", s.key)
		s.all(0, "app create shop --key shop --secret shop/db", "team create pay --read-secrets shop/ --policy KmsdAuditor")
		s.onScreen("key list", `^NAME +TYPE .*\napple +P-256 signing +Enabled +never\nshop +AES-256 encryption .*\nzebra +SHA-256 HMAC .*\n$`)
		s.onScreen("key list long", `DESCRIPTION\napple .*long text`)
		s.onScreen("key list --sort keyId", path.Base(s.key))
		s.onScreen("app show shop", `Principal +arn:.*\n.*\nKey +shop\nSecret +shop/db\n`)
		s.putParameter("/a", s.key)
		s.onScreen("secret list", `\nshop/db +shop `)
		s.onScreen("parameter list", `\n/a +SecureString +shop `)
		s.onScreen("team show pay", `Secret +shop/\nPolicy +KmsdAuditor\n`)
		s.onScreen("explain --who Decrypt shop", `\napp shop +always`)
		s.onScreen("explain shop Sign apple", `denied`)
		s.onScreen("audit search --key shop", `CreateAlias`)
		s.onScreen("status", `leader`)
		s.onScreen("key create e --type ed25519", `^Created alias/e: arn:.*\nType: Ed25519 signing`)
		s.kmsd(0, "key list", "KEY ID", "alias/shop", "SYMMETRIC_DEFAULT")
		s.kmsd(0, "app show shop", s.key)
		s.asUserDenied(`["kms:DescribeKey","kms:GetKeyLastUsage"]`, func() { s.onScreen("key list", `\nshop +\(denied\)\n`) })
		s.asUserDenied(`["kms:ListAliases"]`, func() { s.onScreen("app show shop", `Key +`+path.Base(s.key)) })
	})
}
