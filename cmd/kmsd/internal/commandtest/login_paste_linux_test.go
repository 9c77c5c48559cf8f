package commandtest

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// A typist collects a command's output, and answers each question with the next entry.
type typist struct {
	out      testtext.Buffer
	keyboard *os.File
	entries  []string
}

func (y *typist) Write(text []byte) (int, error) {
	if bytes.HasSuffix(text, []byte(": ")) && len(y.entries) > 0 {
		if _, err := y.keyboard.WriteString(y.entries[0]); err != nil {
			return 0, err
		}
		y.entries = y.entries[1:]
	}
	return y.out.Write(text)
}

// loginOnTerminal checks that the terminal echoes no entry but "yes", and that none is left for the shell.
func (p *invitee) loginOnTerminal(entries ...string) result {
	p.t.Helper()
	keyboard, terminal := openTerminal(p.t)
	y := &typist{keyboard: keyboard, entries: entries}
	process := p.process(y, y)
	process.Stdin = terminal
	code := run(p.t.Context(), []string{"login", p.url}, process)
	_, err := keyboard.WriteString("next\r")
	mustWork(p.t, err)
	for _, side := range []*os.File{terminal, keyboard} {
		word := "yes"
		for word == "yes" {
			_, err := fmt.Fscan(side, &word)
			mustWork(p.t, err)
		}
		if word != "next" {
			p.t.Errorf("%s has %q", side.Name(), word)
		}
	}
	return result{code: code, out: string(y.out.Bytes())}
}

func TestHiddenLoginGetsOneRemedyOnATerminal(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		laptop := s.newLaptop()
		laptop.env["AWS_ENDPOINT_URL"] = s.env["AWS_ENDPOINT_URL"]
		out := newScreen(t)
		p := laptop.process(out, out)
		p.Stdin = strings.NewReader(s.created.AccessKeyID + " " + s.created.SecretAccessKey)
		code := run(t.Context(), []string{"login", s.env["AWS_ENDPOINT_URL"], "--region", testRegion, "--ca-bundle", s.created.CAFile}, p)
		text := string(out.Bytes())
		if code != 0 || !strings.Contains(text, "hidden by AWS_ENDPOINT_URL") || strings.Count(text, "unset AWS_ENDPOINT_URL") != 1 {
			t.Errorf("got exit code %d and:\n%s", code, text)
		}
	})
}

func TestLoginOnATerminal(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(_ *testing.T, s *appSite) {
		wrap := func(word string) string {
			return strings.Join(regexp.MustCompile(`.{1,76}`).FindAllString(word, -1), "\r> ")
		}
		for i, paste := range []func(word string) []string{
			func(word string) []string { return []string{word} },
			func(word string) []string { return []string{"Hi Bob,\r\r> " + wrap(word)} },
			func(word string) []string { return []string{"“" + wrap(word) + "”.\r\nThanks\r\n"} },
			func(word string) []string { return []string{"Hi Bob,\r", word[:70] + "\r", word[70:]} },
			func(word string) []string { return []string{"Hello\r", "Bob\r", "\r", word} },
			func(word string) []string { return []string{"\r", word} },
		} {
			bob := s.invite(fmt.Sprint("bob", i))
			s.wantPrinted(bob.loginOnTerminal(paste(bob.word)...), cli.ExitOK, "^Invitation.*Saved")
			bob.wantOnlySavedKey()
		}
		eve := s.invite("eve")
		s.wantPrinted(eve.loginOnTerminal(wrap(eve.word[:200]), "\r", "\r"), cli.ExitUsage, "incomplete or damaged")
		s.wantPrinted(eve.loginOnTerminal(wrap(eve.word[20:]), "\r", "\r", "yes\r"), cli.ExitUsage, "one access key")
		s.wantPrinted(eve.loginOnTerminal("\x03"+wrap(eve.word)), cli.ExitFailed, "interrupted")
		id, secret := s.created.AccessKeyID, s.created.SecretAccessKey
		for _, entries := range [][]string{
			{"wrong\x15" + id + "é\x7f\r", secret + "\r", "yes\r"},
			{id + "\r" + secret[:5], secret[5:] + "\r", "yes\r"},
			{id + "\r" + secret + "\r", "yes\r"},
		} {
			s.wantPrinted(eve.onAnotherLaptop().loginOnTerminal(entries...), cli.ExitOK, "access key ID.*fingerprint.*Saved")
		}
	})
}
