package commandtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/test/manual"
)

// TestCommandsDocument compares docs/reference/commands.md with the command line.
func TestCommandsDocument(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	commands := commandModel().Leaves(true)
	common := map[string]bool{"help": true}
	for _, group := range []struct{ name, example string }{{"account", "whoami"}, {"admin", "status"}, {"client", "k8s-plugin"}} {
		example := commands[slices.IndexFunc(commands, func(n *kong.Node) bool { return n.Name == group.example })]
		flags := slices.DeleteFunc(slices.Clone(example.Flags), func(f *kong.Flag) bool { return f.Name == "key" || f.Name == "socket" })
		b.WriteString("### Common flags of " + group.name + " commands\n\n")
		writeFlags(&b, flags, map[string]bool{"help": true})
		for _, f := range flags {
			common[f.Name+f.Help] = true
		}
	}
	for _, s := range config.Settings() {
		common[s.Flag+s.Tag.Get("help")] = true
	}
	for _, n := range commands {
		writeCommand(&b, n, common)
	}
	wantGenerated(t, manual.Commands, "the command line", b.String())
}

// writeCommand writes a command's section, without the flags that it has in common with others.
func writeCommand(b *strings.Builder, n *kong.Node, common map[string]bool) {
	usage := n.FullPath()
	for _, arg := range n.Positional {
		usage += " " + arg.Summary()
	}
	has, endpoint := map[string]bool{}, ""
	for _, f := range n.Flags {
		if f.Required {
			usage += " --" + f.Name + "=" + f.FormatPlaceHolder()
		}
		has[f.Name] = true
		if f.Name == "endpoint" {
			endpoint = f.Help
		}
	}
	b.WriteString("### " + n.FullPath() + "\n\n")
	if usage != n.FullPath() {
		b.WriteString("`" + usage + "`\n\n")
	}
	b.WriteString(n.Help)
	switch {
	case has["cluster-listen"]:
		b.WriteString(" It accepts the [node settings](configuration.md#node-settings) as flags.")
	case has["members"]:
		b.WriteString(" With `--members` it is an [admin command](#common-flags-of-admin-commands).")
	case endpoint == "":
	case strings.HasPrefix(endpoint, "URL of a node"):
		b.WriteString(" This is an [account command](#common-flags-of-account-commands).")
	case strings.HasPrefix(endpoint, "URL of a KMS node"):
		b.WriteString(" This is a [client command](#common-flags-of-client-commands).")
	default:
		b.WriteString(" This is an [admin command](#common-flags-of-admin-commands).")
	}
	b.WriteString("\n\nExample: `" + n.Tag.Get("example") + "`\n\n")
	for _, arg := range n.Positional {
		b.WriteString("- `" + arg.Name + "`: " + arg.Help + "\n")
	}
	if len(n.Positional) > 0 {
		b.WriteString("\n")
	}
	writeFlags(b, n.Flags, common)
}

// writeFlags writes a table of flags, unless all of them are left out.
func writeFlags(b *strings.Builder, flags []*kong.Flag, without map[string]bool) {
	rows := ""
	for _, f := range flags {
		if f.Hidden || without[f.Name] || without[f.Name+f.Help] {
			continue
		}
		names := "`--" + f.Name + "`"
		for _, env := range f.Envs {
			names += ", `" + env + "`"
		}
		byDefault := ""
		if f.Default != "" {
			byDefault = "`" + f.Default + "`"
		}
		rows += "| " + names + " | " + byDefault + " | " + strings.ReplaceAll(f.Help, "|", `\|`) + " |\n"
	}
	if rows != "" {
		b.WriteString("| flag, environment variable | default | description |\n|---|---|---|\n" + rows + "\n")
	}
}
