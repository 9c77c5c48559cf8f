package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestSecretPutAsksOnATerminal(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		answer := func(text, flags string, wantCode int, wantText, wantValue string) {
			t.Helper()
			typing, terminal := openTerminal(t)
			_, err := typing.WriteString(text + "\n")
			mustWork(t, err)
			out := newScreen(t)
			p := s.process(out, out)
			p.Stdin = terminal
			code := run(t.Context(), strings.Fields("secret put db"+s.valueFlag(`{"A":"1"}`)+flags), p)
			shown := string(out.Bytes())
			if code != wantCode || !strings.Contains(shown, `This would remove the field "B".`) || !strings.Contains(shown, wantText) {
				t.Errorf("%s: exit code %d: %s", text, code, shown)
			}
			s.wantSecret("db", wantValue)
		}
		const first, colleagues = `{"A":"1","B":"2"}`, `{"A":"1","B":"2","C":"3"}`
		s.line(0, first, "secret put db")
		answer("no", "", cli.ExitUsage, "pass --replace", first)
		const readAfterAnswer = 3
		answer("yes", s.beforeCall(readAfterAnswer, func() { s.addVersion("db", colleagues) }), cli.ExitRefused, "while the question was open", colleagues)
		s.addVersion("db", first)
		answer("yes", "", cli.ExitOK, "Stored db", `{"A":"1"}`)
	})
}
