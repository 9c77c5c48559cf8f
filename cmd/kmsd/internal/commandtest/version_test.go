package commandtest

import (
	"runtime"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestVersion(t *testing.T) {
	t.Parallel()
	tail := " " + runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH
	if got := runCLI(t, "version"); got.code != cli.ExitOK || !strings.HasPrefix(got.out, "kmsd v") || !strings.Contains(got.out, tail) || strings.Count(got.out, "\n") != 1 {
		t.Errorf("got %+v", got)
	}
	if got, want := runCLI(t, "--version"), runCLI(t, "version"); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := runCLI(t, "version", "--json"); got.code != cli.ExitOK || !strings.HasPrefix(got.out, "{\n  \"version\": \"v") {
		t.Errorf("got %+v", got)
	}
}
