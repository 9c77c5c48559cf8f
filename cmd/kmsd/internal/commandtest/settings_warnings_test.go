package commandtest

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestCommandsShowTheWarningsOfTheFile(t *testing.T) {
	t.Parallel()
	const warning = "name in the configuration file is read as 8, not as it is written: put it in quotes"
	file := testtext.WriteFile(t, base+"name: 010\nlog: {format: json}\n")
	for command, want := range map[string]string{
		"config check": "Warning: " + warning + "\n",
		"doctor":       "kmsd: warning: " + warning + "\n",
		"server":       `"why":"` + warning + `"`, // it then ends, because there is no node
	} {
		args := append(strings.Fields(command), "--config", file, "--data", filepath.Join(t.TempDir(), "absent"), "--cluster-listen", "127.0.0.1:9500")
		if got := runCLI(t, args...); strings.Count(got.err, want) != 1 {
			t.Errorf("%s: got %q, want %q once", command, got.err, want)
		}
	}
}
