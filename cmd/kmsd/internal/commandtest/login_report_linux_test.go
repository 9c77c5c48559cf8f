package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestLoginPrintsFourLinesOnATerminal(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		out := newScreen(t)
		var notes testtext.Buffer
		p := s.newLaptop().process(out, &notes)
		p.Stdin = strings.NewReader(s.created.AccessKeyID + " " + s.created.SecretAccessKey)
		code := run(t.Context(), []string{"login", s.env["AWS_ENDPOINT_URL"], "--ca-bundle", s.created.CAFile}, p)
		text := string(notes.Bytes()) + string(out.Bytes())
		if code != cli.ExitOK || strings.Count(text, "\n") != 4 || !strings.Contains(text, "AWS_CA_BUNDLE=") || strings.Contains(text, "NODE_") {
			t.Errorf("got exit code %d and:\n%s", code, text)
		}
		if !strings.Contains(text, "boto3 before 1.28 call Amazon even so") {
			t.Errorf("the old tools are not named:\n%s", text)
		}
	})
}
