package commands

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/version"
)

// manCmd is "kmsd man".
type manCmd struct{}

// Run prints the manual page.
func (*manCmd) Run(std *cli.Streams) error {
	_, err := std.Out.Write([]byte(manualPage(Model())))
	return err
}

// manualPage formats the command tree as a man page in man(7) markup. Flags that several commands
// share are listed once, after all commands.
func manualPage(app *kong.Application) string {
	var b strings.Builder
	shared := sharedFlags(app)
	fmt.Fprintf(&b, ".TH KMSD 1 \"\" \"kmsd %s\"\n.SH NAME\nkmsd \\- %s\n", version.Current().Version, roff(strings.TrimSuffix(app.Help, ".")))
	fmt.Fprintf(&b, ".SH SYNOPSIS\n.B kmsd\n.I command\n.RI [ flags ]\n.SH DESCRIPTION\n%s", paragraphs(app.Detail))
	b.WriteString(".SH COMMANDS\n")
	for _, command := range app.Leaves(true) {
		fmt.Fprintf(&b, ".SS %s\n%s\n%s", roff("kmsd "+command.Summary()), roff(command.Help), paragraphs(command.Detail))
		for _, arg := range command.Positional {
			writeOption(&b, arg.Summary(), arg)
		}
		var others []string
		for _, flag := range slices.Concat(command.AllFlags(true)...) {
			if slices.ContainsFunc(shared, func(f *kong.Flag) bool { return sameFlag(f, flag) }) {
				others = append(others, "--"+flag.Name)
				continue
			}
			writeOption(&b, flag.String(), flag.Value)
		}
		fmt.Fprintf(&b, ".PP\nCommon flags: %s.\n", roff(strings.Join(others, ", ")))
	}
	b.WriteString(".SH COMMON FLAGS\n")
	for _, flag := range shared {
		writeOption(&b, flag.String(), flag.Value)
	}
	b.WriteString(".SH SEE ALSO\nhttps://github.com/kmsd/kmsd\n")
	return b.String()
}

// sharedFlags returns the flags that more than one command has.
func sharedFlags(app *kong.Application) []*kong.Flag {
	var seen, shared []*kong.Flag
	for _, command := range app.Leaves(true) {
		for _, flag := range slices.Concat(command.AllFlags(true)...) {
			same := func(f *kong.Flag) bool { return sameFlag(f, flag) }
			switch {
			case !slices.ContainsFunc(seen, same):
				seen = append(seen, flag)
			case !slices.ContainsFunc(shared, same):
				shared = append(shared, flag)
			}
		}
	}
	return shared
}

func sameFlag(a, b *kong.Flag) bool {
	return a.Name == b.Name && a.Help == b.Help && a.Default == b.Default
}

// writeOption writes a flag or an argument with its help.
func writeOption(b *strings.Builder, name string, value *kong.Value) {
	fmt.Fprintf(b, ".TP\n.B %s\n%s\n", roff(name), roff(kong.DefaultHelpValueFormatter(value)))
}

// paragraphs writes a command's detailed help: indented lines are shown as they are.
func paragraphs(text string) string {
	var b strings.Builder
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		switch {
		case paragraph == "":
		case strings.HasPrefix(paragraph, "    "):
			fmt.Fprintf(&b, ".PP\n.RS 4\n.nf\n%s\n.fi\n.RE\n", roff(strings.ReplaceAll(paragraph, "\n    ", "\n")[4:]))
		default:
			fmt.Fprintf(&b, ".PP\n%s\n", roff(paragraph))
		}
	}
	return b.String()
}

// roff escapes the characters that man(7) would interpret as a request or render differently.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", "\\(ga", "~", `\(ti`, "^", `\(ha`).Replace(text)
	return strings.ReplaceAll("\n"+text, "\n.", "\n\\&.")[1:]
}
