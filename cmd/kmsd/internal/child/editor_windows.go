package child

import (
	"os/exec"

	"golang.org/x/sys/windows"
)

func defaultEditor() string { return "notepad" }

// editorCommand accepts a command line, or a program's path with spaces and without quotes.
func editorCommand(editor, path string) (*exec.Cmd, error) {
	words, err := windows.DecomposeCommandLine(editor)
	if _, missing := findProgram(editor); missing == nil || err != nil {
		words = []string{editor}
	}
	return command(words[0], append(words[1:], path))
}
