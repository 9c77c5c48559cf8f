//go:build unix

package child

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// defaultEditor names vim itself if there is one. Where vi is a script that starts it, isVim could not tell.
func defaultEditor() string {
	if _, err := exec.LookPath("vim"); err == nil {
		return "vim"
	}
	return "vi"
}

var (
	needsShell = lazyre.New(`[;&|\n]|^\s*command\s`)
	variable   = lazyre.New(`^\s*\w+=`)
	vimName    = lazyre.New(`^([gmn]?vim|vim\.\w+)$`)
)

// withoutCopies keeps vim from writing a file's text to its history, swap, backup and undo files.
var withoutCopies = []string{"-i", "NONE", "-n", "-c", "silent! set nobackup nowritebackup noundofile"}

// editorCommand lets the shell read the editor's arguments, as git does. A single program replaces the shell, which
// would otherwise take its signals.
func editorCommand(editor, path string) (*exec.Cmd, error) {
	start := "exec "
	switch {
	case needsShell.MatchString(editor):
		start = ""
	case variable.MatchString(editor):
		start = "exec env "
	}
	arguments := []string{"-c", start + editor + ` "$@"`, "sh"}
	if isVim(editor) {
		arguments = append(arguments, withoutCopies...)
	}
	return exec.Command("/bin/sh", append(arguments, path)...), nil
}

// isVim follows links, because other programs named vi refuse vim's flags.
func isVim(editor string) bool {
	last := editor[strings.LastIndexAny(editor, ";&|\n")+1:] // the command that gets the file
	words := slices.DeleteFunc(strings.Fields(last), func(w string) bool { return w == "env" || w == "command" || variable.MatchString(w) })
	if len(words) == 0 {
		return false
	}
	program, _ := exec.LookPath(strings.Trim(words[0], `"'`))
	resolved, _ := filepath.EvalSymlinks(program)
	return vimName.MatchString(filepath.Base(resolved)) || vimName.MatchString(filepath.Base(words[0]))
}
