//go:build slow

package release_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// zshTypes lets an interactive zsh complete a line and run it.
const zshTypes = `
zmodload zsh/zpty
zpty shell zsh -f -i
zpty -w shell 'autoload -Uz compinit; compinit -D; source <(kmsd completion zsh); print -r "rea""dy"'
zpty -r -m shell output '*ready*'
zpty -w -n shell $'kmsd config che\t--json --log-level=war\t --cluster-listen 192.0.2.1:1 --seal-on-same-disk --seal file:/nonexistent\n'
zpty -r -m shell output '*"level": "*,*'
print -r -- $output
`

// TestShellsComplete lets each shell complete a command line with its script.
func TestShellsComplete(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	if err := launcher.Build(t.Context(), filepath.Join(bin, "kmsd"), launcher.Variant{}); err != nil {
		t.Fatal(err)
	}
	env := []string{"PATH=" + bin + string(filepath.ListSeparator) + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	for _, tt := range []struct{ shell, script, want string }{
		{"bash", `source <(kmsd completion bash); COMP_WORDS=(kmsd config c); COMP_CWORD=2; _kmsd kmsd; echo "${COMPREPLY[@]}"`, "check\n"},
		{"fish", `kmsd completion fish | source; complete --do-complete "kmsd config g"`, "get\tPrint the cluster's settings\n"},
		{"zsh", zshTypes, `"level": "warn"`},
	} {
		if got := command(t, root, env, tt.shell, "-c", tt.script); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.shell, got, tt.want)
		}
	}
}
