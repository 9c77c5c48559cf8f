package commands

import (
	_ "embed"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// overview is the help of kmsd itself. It names every command on one screen.
//
//go:embed help.txt
var overview string

// helpWord asks for help wherever a command is expected.
const helpWord = "help"

// expandHelp rewrites "help COMMAND", and a group without a command, to the form with --help. It returns
// other arguments unchanged.
func expandHelp(node *kong.Node, args []string) []string {
	var path []string
	asked := false
	for _, word := range args {
		if len(node.Children) == 0 {
			break // the command's own arguments could name a program that would get --help
		}
		if word == helpWord {
			asked = true
			continue
		}
		path = append(path, word)
		if node = childOf(node, word); node == nil {
			break
		}
	}
	if asked || node != nil && len(node.Children) > 0 {
		return append(path, "--help")
	}
	return args
}

// printHelp prints the help of kmsd, a group or a command.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	node := ctx.Selected()
	if node == nil {
		_, err := io.WriteString(ctx.Stdout, systemOverview())
		return err
	}
	if len(node.Children) == 0 {
		return printCommandHelp(options, ctx)
	}
	options.Compact, ctx.Model.HelpFlag.Hidden = true, true
	for _, command := range node.Leaves(true) {
		command.Help = firstSentence(command.Help)
	}
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}
	_, err := fmt.Fprintf(ctx.Stdout, "\nFor details and examples: kmsd help %s COMMAND\n", node.Path())
	return err
}

// printCommandHelp leaves the list of node settings to kmsd server.
func printCommandHelp(options kong.HelpOptions, ctx *kong.Context) error {
	command := ctx.Selected()
	hasSettings := slices.ContainsFunc(command.Flags, func(f *kong.Flag) bool { return f.Name == "cluster-listen" })
	if !hasSettings || command.Path() == "server" {
		return kong.DefaultHelpPrinter(options, ctx)
	}
	hideSettings(command)
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}
	_, err := io.WriteString(ctx.Stdout, "\nIt also takes the node settings as flags. To list them: kmsd help server\n")
	return err
}

// hideSettings hides the node settings, except for --data and those that the rest of the help mentions.
func hideSettings(command *kong.Node) {
	isSetting := settingFlags()
	texts := []string{"--data", command.Help, command.Detail}
	for _, flag := range command.Flags {
		if !isSetting[flag.Name] {
			texts = append(texts, flag.Help)
		}
	}
	mentioned := regexp.MustCompile(`--[a-z0-9-]+`).FindAllString(strings.Join(texts, " "), -1)
	for _, flag := range command.Flags {
		if isSetting[flag.Name] && !slices.Contains(mentioned, "--"+flag.Name) {
			flag.Hidden = true
		}
	}
}

// commandsNamed returns the commands whose last word is name, for someone who left out the group.
func commandsNamed(group *kong.Node, name string) string {
	var paths []string
	for _, command := range group.Leaves(true) {
		if command.Name == name {
			paths = append(paths, command.FullPath())
		}
	}
	slices.Sort(paths)
	return strings.Join(paths, " or ")
}
