package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestRenamingAndMovingValuesAskOnATerminal(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", "alias/shop")
		s.all(0, "key alias shop old", "key create next")
		typing := func(answer, line string, want int) {
			t.Helper()
			out := &screen{terminal: s.newSetupHost().terminalWith(answer + "\n")}
			p := s.process(out, out)
			p.Stdin = out.terminal
			code := run(t.Context(), strings.Fields(line+" --endpoint "+s.env["AWS_ENDPOINT_URL"]), p)
			asked := strings.Contains(string(out.Bytes()), "Continue?")
			if code != want || asked == strings.HasSuffix(line, "--yes") {
				t.Errorf("%s: got exit code %d, want %d:\n%s", line, code, want, out.Bytes())
			}
		}
		typing("no", "key update old --description lost --remove-alias shop", cli.ExitUsage)
		typing("no", "key move-values old --to next", cli.ExitUsage)
		s.wantAbsent(s.line(0, "", "key show shop", "Secrets +db"), "lost")
		typing("yes", "key move-values old --to next", cli.ExitOK)
		s.line(0, "", "key show shop", "Secrets +none")
		typing("no", "key update old --remove-alias shop --yes", cli.ExitOK)
		s.line(3, "", "key show shop")
	})
}

func TestAScriptThatCapturesStandardErrorGetsNoQuestion(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", "alias/shop")
		var out testtext.Buffer
		p := s.process(&out, &out)
		p.Stdin = s.newSetupHost().terminalWith("yes\n")
		code := run(t.Context(), strings.Fields("key update shop --remove-alias shop"), p)
		if code != cli.ExitUsage || !strings.Contains(string(out.Bytes()), "to go ahead, pass --yes") {
			t.Errorf("got exit code %d and:\n%s", code, out.Bytes())
		}
	})
}

func TestDescriptionOfABusyKeyFitsOneScreen(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.onScreen("key show shop", `\nStored values +none\n`)
		for i := range 8 {
			name := fmt.Sprint("name", i)
			s.newSecret(name, s.key)
			s.putParameter("/"+name, s.key)
			s.line(0, "", "key update shop --tag "+name+"=v")
			s.as(s.app(0, "create "+name+" --key shop"), func() {
				for range 8 - i {
					s.line(0, "x", "encrypt --key shop")
				}
			})
		}
		s.onScreen("key show shop", `^(.*\n){15,23}$`)
		s.onScreen("key show shop", `(?s)Can use +root, app name0, .*and 4 more\n.*Callers, 35 days +app name7 .*Secrets +name0, .*name4, and 3 more\n`)
	})
}
