package logincmd

import (
	"path/filepath"

	"golang.org/x/sys/windows"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const hasAdminCommands = false

// desktopBrowser calls Windows itself, because "cmd /c start" would interpret the link.
func desktopBrowser(*cli.Streams) browser {
	return func(link string) error {
		wide, err := windows.UTF16PtrFromString(link)
		if err != nil {
			return err
		}
		return windows.ShellExecute(0, nil, wide, nil, nil, windows.SW_SHOWNORMAL)
	}
}

// pathForProfile returns the name by which a profile refers to a file. If that helps, it has the directory's short
// name, which is ASCII without spaces: the AWS CLI reads a profile in the local code page, and the SDKs as UTF-8.
func pathForProfile(path string) string {
	dir, err := windows.UTF16PtrFromString(filepath.Dir(path))
	if err != nil || plainWindowsPath.MatchString(path) {
		return path
	}
	buffer := make([]uint16, windows.MAX_LONG_PATH)
	if _, err := windows.GetShortPathName(dir, &buffer[0], windows.MAX_LONG_PATH); err != nil {
		return path
	}
	short := filepath.Join(windows.UTF16ToString(buffer), filepath.Base(path))
	if !plainWindowsPath.MatchString(short) { // a volume can have short names turned off
		return path
	}
	return short
}

// processWord returns a word of credential_process as it is. No valid URL has a character that is special to cmd.exe.
func processWord(word string) string { return word }

// processProgram returns the first word of credential_process.
func processProgram(program string, isInPath bool) (string, error) {
	return unquotedProgram(pathForProfile(program), isInPath)
}
