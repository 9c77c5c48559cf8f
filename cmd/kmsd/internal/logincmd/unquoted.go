package logincmd

import (
	"regexp"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// plainWindowsPath matches a path that cmd.exe and all of AWS's tools read as the same single word.
var plainWindowsPath = regexp.MustCompile(`^[\w:\\.~-]+$`)

// unquotedProgram returns the first word of credential_process on Windows. It cannot have quotes: the SDK for Go
// passes the setting to cmd.exe with a backslash before each, which cmd.exe does not remove.
func unquotedProgram(path string, isInPath bool) (string, error) {
	switch {
	case plainWindowsPath.MatchString(path):
		return path, nil
	case isInPath:
		return "kmsd", nil
	}
	return "", cli.Usagef("a profile cannot name the program %s\nPut it into PATH as kmsd.exe, or move it to a path of only ASCII letters and digits", path)
}
