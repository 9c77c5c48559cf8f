package doctor

import (
	"io"
	"path"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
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
	var lines []string
	var notes strings.Builder
	for _, fix := range a.Commands {
		command, note := SplitFix(safetext.Line(fix))
		lines = append(lines, "  "+command)
		if note != "" {
			notes.WriteString("Note: " + note + "\n")
		}
	}
	return strings.Join(lines, " &&\n") + "\n" + notes.String()
}

// commented matches a command with a comment. A # in a quoted word begins none.
var commented = lazyre.New(`^((?:'[^']*'|\\.|[^'\\])*?) +# (.*)$`)

// SplitFix separates a fix from its comment, which an interactive zsh would take for arguments.
func SplitFix(fix string) (command, note string) {
	if match := commented.FindStringSubmatch(fix); match != nil {
		return match[1], match[2]
	}
	return fix, ""
}

// PrintFix prints a fix at an indentation of at least one, and its comment on the next line.
func PrintFix(w io.Writer, indent int, fix string) error {
	command, note := SplitFix(safetext.Line(fix))
	margin := strings.Repeat(" ", indent-1)
	text := margin + " fix: " + command + "\n"
	if note != "" {
		text += margin + "note: " + note + "\n"
	}
	_, err := io.WriteString(w, text)
	return err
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
