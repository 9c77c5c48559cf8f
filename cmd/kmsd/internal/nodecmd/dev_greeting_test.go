package nodecmd

import (
	"strings"
	"testing"
)

func TestOnlyGoRunChangesThePath(t *testing.T) {
	t.Parallel()
	cached := "/my cache/0a/" + strings.Repeat("0a", 32) + "-d"
	for program, want := range map[string]string{
		"/tmp/go-build123/b001/exe/kmsd": `export PATH=/tmp/go-build123/b001/exe:"$PATH"` + "\n",
		cached + "/kmsd":                 `export PATH='` + cached + `':"$PATH"` + "\n",
		"/tmp/kmsd":                      "",
		"/usr/bin/kmsd":                  "",
		"":                               "",
	} {
		if got := pathLine(program); got != want {
			t.Errorf("%s: got %q, want %q", program, got, want)
		}
	}
}
