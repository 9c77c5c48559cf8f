//go:build slow

package release_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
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
		{"bash", `source <(kmsd completion bash); COMP_LINE="kmsd config c" COMP_POINT=13 COMP_WORDS=(kmsd config c) COMP_CWORD=2; _kmsd kmsd c; echo "${COMPREPLY[@]}"`, "check\n"},
		{"fish", `kmsd completion fish | source; complete --do-complete "kmsd config g"`, "get\tPrint the cluster's settings\n"},
		{"zsh", zshTypes, `"level": "warn"`},
	} {
		if got := command(t, root, env, tt.shell, "-c", tt.script); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.shell, got, tt.want)
		}
	}
	t.Run("first word", func(t *testing.T) { testFirstWord(t, append(env, "HOME="+bin, "TERM=dumb")) })
	t.Run("names", func(t *testing.T) { testNames(t, env) })
}

// typesLine starts the shell $1 with the setup $2, types $3, and prints the words that the line then has.
const typesLine = `
zmodload zsh/zpty
zpty shell $1
zpty -w shell "$2"'; echo "rea""dy"'
zpty -r -m shell output '*ready*'
zpty -w -n shell "$3"$'END\C-aprintf "<%s>" \n'
zpty -r -m shell output '*END>*'
print -r -- $output
`

// testFirstWord completes after a path in the home directory, and after an alias.
func testFirstWord(t *testing.T, env []string) {
	for _, first := range []string{"~/kmsd", "k"} {
		for shell, setup := range map[string]string{
			"bash --norc -i": "source <(kmsd completion bash); alias k=kmsd; complete -F _kmsd k",
			"zsh -f -i":      "bindkey -e; autoload -Uz compinit; compinit -D; source <(kmsd completion zsh); alias k=kmsd",
		} {
			got := command(t, root, env, "timeout", "120", "zsh", "-c", typesLine, "zsh", shell, setup, first+" secr\t")
			if !strings.Contains(got, "<secret><END>") {
				t.Errorf("%s: %s: got %q", shell, first, got)
			}
		}
		got := command(t, root, env, "fish", "-c", "kmsd completion fish | source; alias k=kmsd; complete --do-complete $argv[1]", first+" secr")
		if !strings.HasPrefix(got, "secret\t") {
			t.Errorf("fish: %s: got %q", first, got)
		}
	}
}

// testNames completes names from a server that also sends some which a shell would interpret.
func testNames(t *testing.T, env []string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Amzn-RequestId", "1") // without it, the client does not take the response for a node's
		fmt.Fprint(w, `{"names":["pay/db","a=b:c@d,e","x y","x'","x\"","x$(echo)","x*","xplain"]}`)
	}))
	defer server.Close()
	env = append(env, "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret", "TERM=dumb")
	start := "kmsd run --endpoint " + server.URL + " --secret"
	for _, tt := range []struct{ typed, want string }{
		{" p\td\t", "<pay/db>"},
		{"=p\t\t", "<--secret=pay/db>"},
		{" 'pay/d\t", "<pay/db>"},
		{" a\t", "<a=b:c@d,e>"},
		{" a=\t", "<a=b:c@d,e>"},
		{" a=b:c\t", "<a=b:c@d,e>"},
		{" a=b:c@d\t", "<a=b:c@d,e>"},
		{" x\t", "<xplain>"},
	} {
		for shell, setup := range map[string]string{
			"bash --norc -i": "source <(kmsd completion bash)",
			"zsh -f -i":      "bindkey -e; autoload -Uz compinit; compinit -D; source <(kmsd completion zsh)",
		} {
			// If a quote stays open, the shell waits forever.
			got := command(t, root, env, "timeout", "120", "zsh", "-c", typesLine, "zsh", shell, setup, start+tt.typed)
			if !strings.Contains(got, tt.want+"<END>") {
				t.Errorf("%s: %q: got %q, want %s", shell, tt.typed, got, tt.want)
			}
		}
	}
	for typed, want := range map[string]string{" ": "a=b:c@d,e\npay/\nxplain\n", "=pay/": "--secret=pay/db\n", " a=b:": "a=b:c@d,e\n", " 'pay/d": "pay/db\n"} {
		got := command(t, root, env, "fish", "-c", "kmsd completion fish | source; complete --do-complete $argv[1]", start+typed)
		if got != want {
			t.Errorf("fish: %q: got %q, want %q", typed, got, want)
		}
	}
}
