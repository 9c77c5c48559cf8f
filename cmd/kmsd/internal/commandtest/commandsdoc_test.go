package commandtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestCommandsDocument compares docs/reference/commands.md with the command line.
func TestCommandsDocument(t *testing.T) {
	t.Parallel()
	doc := commandsDocument{common: map[string]bool{}, describedAt: map[string]string{}}
	commands := commandModel().Leaves(true)
	for _, group := range []struct{ name, example string }{{"account", "whoami"}, {"admin", "status"}, {"client", "k8s-plugin"}} {
		example := commands[slices.IndexFunc(commands, func(n *kong.Node) bool { return n.Name == group.example })]
		doc.writeCommonFlags(group.name, example.Flags)
	}
	for _, s := range config.Settings() {
		doc.common[s.Flag+s.Tag.Get("help")] = true
	}
	for _, n := range commands {
		doc.writeCommand(n)
	}
	wantGenerated(t, manual.Commands, "the command line", doc.String())
}

// commandsDocument builds the command reference, in which each flag is described once.
type commandsDocument struct {
	strings.Builder
	// common holds the name and help of each node setting, and of each flag that a group of commands shares.
	common map[string]bool
	// describedAt maps the description of any other flag to the first command that has it.
	describedAt map[string]string
}

// writeCommonFlags writes the flags of a group of commands, taking them from one of its commands.
func (d *commandsDocument) writeCommonFlags(group string, flags []*kong.Flag) {
	d.WriteString("### Common flags of " + group + " commands\n\n")
	for _, f := range flags {
		if f.Hidden || f.Name == "key" || f.Name == "socket" {
			continue
		}
		d.WriteString(describeFlag(f))
		d.common[f.Name+f.Help] = true
	}
	d.WriteString("\n")
}

// writeCommand writes a command's section. A flag that is described further up gets a link.
func (d *commandsDocument) writeCommand(n *kong.Node) {
	d.WriteString("### " + n.FullPath() + "\n\n")
	if usage := commandUsage(n); usage != n.FullPath() {
		d.WriteString("`" + usage + "`\n\n")
	}
	d.WriteString(n.Help + "\n\nExample: `" + n.Tag.Get("example") + "`\n\n")
	list := ""
	for _, arg := range n.Positional {
		list += "- `" + arg.Name + "`: " + arg.Help + "\n"
	}
	var others []string
	var repeated []*kong.Flag
	for _, f := range n.Flags {
		description := describeFlag(f)
		switch {
		case f.Hidden || d.common[f.Name+f.Help]:
		case description == "- `--yes`: Do not ask for confirmation.\n":
			others = append(others, "`--yes`") // the page's introduction describes it
		case d.describedAt[description] != "":
			repeated = append(repeated, f)
		default:
			list += description
			d.describedAt[description] = n.FullPath()
		}
	}
	others = append(others, d.linkFlags(repeated)...)
	if link := linkCommonFlags(n); link != "" {
		others = append(others, link)
	}
	if list != "" {
		d.WriteString(list + "\n")
	}
	if len(others) > 0 {
		d.WriteString("Also: " + strings.Join(others, "; ") + ".\n\n")
	}
}

// linkFlags names flags that are already described, with one link for each command that describes some.
func (d *commandsDocument) linkFlags(flags []*kong.Flag) (links []string) {
	var commands []string
	names := map[string][]string{}
	for _, f := range flags {
		command := d.describedAt[describeFlag(f)]
		if names[command] == nil {
			commands = append(commands, command)
		}
		names[command] = append(names[command], "`--"+f.Name+"`")
	}
	for _, command := range commands {
		link := "[" + strings.TrimPrefix(command, "kmsd ") + "](#" + strings.ReplaceAll(command, " ", "-") + ")"
		links = append(links, strings.Join(names[command], ", ")+" as in "+link)
	}
	return links
}

// commandUsage returns a command with its arguments and required flags.
func commandUsage(n *kong.Node) string {
	usage := n.FullPath()
	for _, arg := range n.Positional {
		usage += " " + arg.Summary()
	}
	for _, f := range n.Flags {
		if f.Required {
			usage += " --" + f.Name + "=" + f.FormatPlaceHolder()
		}
	}
	return usage
}

// linkCommonFlags returns a link to the flags of a command's group, or "" if it is in none.
func linkCommonFlags(n *kong.Node) string {
	help := map[string]string{}
	for _, f := range n.Flags {
		help[f.Name] = f.Help
	}
	const admin = "[admin flags](#common-flags-of-admin-commands)"
	switch {
	case help["cluster-listen"] != "":
		return "[node settings](configuration.md#node-settings) as flags"
	case help["members"] != "":
		return admin + ", with `--members`"
	case help["endpoint"] == "":
		return ""
	case strings.HasPrefix(help["endpoint"], "URL of a node"):
		return "[account flags](#common-flags-of-account-commands)"
	case strings.HasPrefix(help["endpoint"], "URL of a KMS node"):
		return "[client flags](#common-flags-of-client-commands)"
	}
	return admin
}

// describeFlag returns a flag's list item, with its environment variables and its default.
func describeFlag(f *kong.Flag) string {
	item := "- `--" + f.Name + "`"
	for _, env := range f.Envs {
		item += ", `" + env + "`"
	}
	item += ": " + strings.ReplaceAll(f.Help, "<", `\<`) // Markdown would take <dir> for HTML
	if f.Default != "" {
		item += " Default: `" + f.Default + "`."
	}
	return item + "\n"
}
