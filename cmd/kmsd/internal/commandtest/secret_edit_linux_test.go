package commandtest

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestSecretEditAsksOnATerminal(t *testing.T) {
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
			if shown := string(out.Bytes()); code != wantCode || !strings.Contains(shown, "Edit again?") || !strings.Contains(shown, wantText) {
				t.Errorf("%q: exit code %d: %s", text, code, shown)
			}
			s.wantSecret("db", wantValue)
		}
		s.line(0, `{"A":"1"}`, "secret put db")
		s.useEditor("change s/=1/:2/", "change s/:2/=2/")
		answer("n", "", cli.ExitUsage, "line 3", `{"A":"1"}`)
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
	})
}
