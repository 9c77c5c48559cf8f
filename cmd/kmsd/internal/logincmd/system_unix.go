//go:build unix

package logincmd

import (
	"runtime"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

const hasAdminCommands = true

// desktopBrowser returns nil if there is no desktop.
func desktopBrowser(std *cli.Streams) browser {
	switch {
	case runtime.GOOS == "darwin" && std.Interactive():
		return browserProgram("open")
	case std.Getenv("DISPLAY") != "" || std.Getenv("WAYLAND_DISPLAY") != "":
		return browserProgram("xdg-open")
	}
	return nil
}

// pathForProfile returns the name by which a profile refers to a file.
func pathForProfile(path string) (string, error) { return path, nil }

// processWord returns a word of credential_process, which AWS's tools split as a shell does.
func processWord(word string) string { return safetext.ShellWord(word) }

// processProgram returns the first word of credential_process.
func processProgram(program string) (string, error) {
	if strings.ContainsAny(program, "#;\r\n") {
		return "", cli.Usagef("a profile cannot name the program %q: move it to a path without # and ;", program)
	}
	return processWord(program), nil
}
