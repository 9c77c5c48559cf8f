package commandtest

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestSecretEditAsksOnATerminal(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		answer := func(text, flags string, wantCode int, wantText, wantValue string) {
			t.Helper()
			typing, terminal := openTerminal(t)
			_, err := typing.WriteString(text + "\n")
			mustWork(t, err)
			out := newScreen(t)
			p := s.process(out, out)
			p.Stdin = terminal
			code := run(t.Context(), strings.Fields("secret edit db"+flags), p)
			if shown := string(out.Bytes()); code != wantCode || !strings.Contains(shown, wantText) {
				t.Errorf("%q: exit code %d: %s", text, code, shown)
			}
			s.wantSecret("db", wantValue)
		}
		s.line(0, `{"A":"1"}`, "secret put db")
		s.useEditor("change s/=1/:2/", "change s/:2/=2/")
		answer("n", "", cli.ExitUsage, "Edit again?", `{"A":"1"}`)
		s.useEditor("change s/=1/:2/", "change s/:2/=2/")
		answer("", "", cli.ExitOK, "line 3", `{"A":"2"}`)

		// The edit outlasts a failure that is not the file's fault.
		s.useEditor("change s/=2/=3/")
		var refused atomic.Bool
		refuseOnce := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.Header.Get("X-Amz-Target"), "PutSecretValue") && !refused.Swap(true) {
				r.Header.Del("Authorization")
			}
			node.ServeHTTP(w, r)
		})
		answer("y", " --endpoint "+refuseOnce, cli.ExitOK, "Stored db", `{"A":"3"}`)

		s.useEditor(`echo B=4 >>"$f"; exit 1`)
		answer("y", "", cli.ExitOK, "has failed", `{"A":"3","B":"4"}`)
		s.useEditor(`echo C=5 >>"$f"; exit 1`)
		answer("n", "", cli.ExitFailed, "Edit again?", `{"A":"3","B":"4"}`)

		// A full file system cuts the file, and the user leaves the editor.
		s.useEditor("change /^B=/d")
		answer("no\nn", "", cli.ExitUsage, `remove the field "B"`, `{"A":"3","B":"4"}`)
		s.useEditor(`printf 'C=%05000d\n' 1 >>"$f"; truncate -s 4096 "$f"`)
		answer("no\nn", "", cli.ExitUsage, "ends within a line", `{"A":"3","B":"4"}`)
		s.useEditor("change /^B=/d")
		answer("yes", "", cli.ExitOK, "Stored db", `{"A":"3"}`)
		s.useEditor(`printf C=1 >>"$f"`) // some editors add no final newline
		answer("no\nn", "", cli.ExitOK, "Stored db", `{"A":"3","C":"1"}`)
		s.useEditor("change s/^C=/D=/")
		answer("no\nn", "", cli.ExitOK, "Stored db", `{"A":"3","D":"1"}`)
	})
}
