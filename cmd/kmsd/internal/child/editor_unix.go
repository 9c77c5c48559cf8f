//go:build unix

package child

import "os/exec"

const defaultEditor = "vi"

// editorCommand lets the shell read the editor's arguments, as git does. The editor replaces the shell, which would
// otherwise take its signals. env admits a command that begins with variables.
func editorCommand(editor, path string) (*exec.Cmd, error) {
	return exec.Command("/bin/sh", "-c", "exec env "+editor+` "$@"`, "sh", path), nil
}
