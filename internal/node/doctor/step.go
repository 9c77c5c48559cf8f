package doctor

import (
	"io"
	"path"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// An Action is a block of commands for one machine. Each runs only if the one before it has succeeded.
type Action struct {
	// On names the machine.
	On       string   `json:"on"`
	Commands []string `json:"commands"`
	// Then is the action that follows, where only one can be given.
	Then *Action `json:"then,omitempty"`
}

// Here is the place of an action that runs where the advice was printed.
const Here = "this machine"

// RestartClients is part of each notice that sessions end, because SDKs keep a session until it nears its expiry.
const RestartClients = "restart the clients that use a role session"

// PrintActions prints the next step, in a form that can be pasted into a shell.
func PrintActions(w io.Writer, actions ...Action) error {
	var text strings.Builder
	opening := "Next"
	for _, first := range actions {
		for a := &first; a != nil; a = a.Then {
			text.WriteString(opening + ", on " + safetext.Line(a.On) + ":\n" + a.block())
			opening = "Then"
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}

func (a *Action) block() string {
	lines := make([]string, len(a.Commands))
	for i, command := range a.Commands {
		lines[i] = "  " + safetext.Line(command)
	}
	return strings.Join(lines, " &&\n") + "\n"
}

// SetAside returns the commands that move backups from their directory or bucket into a subdirectory, where nodes do not look.
func SetAside(files ...string) []string {
	dir, _ := path.Split(files[0])
	aside := safetext.ShellWord(dir + "set-aside/")
	var words []string
	for _, file := range files {
		words = append(words, safetext.ShellWord(file))
	}
	if strings.Contains(dir, "://") {
		return []string{"aws s3 mv " + words[0] + " " + aside + " --profile STORE-PROFILE --endpoint-url STORE-URL"}
	}
	return []string{"sudo -u kmsd mkdir -p " + aside, "sudo -u kmsd mv " + strings.Join(words, " ") + " " + aside}
}
