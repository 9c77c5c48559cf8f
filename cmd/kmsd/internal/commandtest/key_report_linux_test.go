package commandtest

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestSlowKeyReportsTellATerminalWhatTheyCheck(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("shop/db", s.key)
		s.newKey("next", appInput{})
		s.all(0, "key alias shop shop-old", "app create shop --key shop")
		s.env["KMSD_ENDPOINT"] = s.env["AWS_ENDPOINT_URL"]
		runFrom := func(roundTrips int, line string, stderr io.Writer) {
			p := s.process(io.Discard, stderr)
			for range roundTrips {
				p.Network = distantNetwork{p.Network}
			}
			run(t.Context(), strings.Fields(line), p)
			time.Sleep(2 * time.Second) // a line must not come after the command's end either
		}
		for _, c := range []struct{ line, want string }{
			{"key show shop", "who and what uses shop"},
			{"key delete shop", "who and what uses shop"},
			{"key disable shop", "who and what uses shop"},
			{"key alias next shop --move", "who would lose access if alias/shop moves"},
			{"key update shop --remove-alias shop-old", "who and what uses alias/shop-old"},
			{"key move-values shop --to next", "who would lose access to the values under alias/shop"},
			{"key disable next --yes", "who and what used next"},
		} {
			slow, quick, pipe := newScreen(t), newScreen(t), new(testtext.Buffer)
			restore := func() { s.all(0, "key alias shop shop-old") }
			runFrom(15, c.line, slow)
			restore()
			runFrom(15, c.line, pipe)
			restore()
			runFrom(0, c.line, quick)
			if got := string(slow.Bytes()); !strings.HasPrefix(got, "Checking "+c.want+"...\n") || strings.Count(got, "Checking") != 1 {
				t.Errorf("%s: want one line about %q first, got:\n%s", c.line, c.want, got)
			}
			if got := string(pipe.Bytes()) + string(quick.Bytes()); strings.Contains(got, "Checking") {
				t.Errorf("%s: a pipe, or a terminal that did not wait, got:\n%s", c.line, got)
			}
		}
	})
}
