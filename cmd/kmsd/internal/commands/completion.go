package commands

import (
	"embed"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// completions are the scripts by which shells complete command lines. They call "kmsd
// complete".
//
//go:embed completion
var completions embed.FS

// completionCmd is "kmsd completion".
type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"The shell: bash, zsh or fish."`
}

// Run prints the shell's script.
func (c *completionCmd) Run(std *cli.Streams) error {
	script, err := completions.ReadFile("completion/kmsd." + c.Shell)
	if err != nil {
		return err
	}
	_, err = std.Out.Write(script)
	return err
}

// completeCmd is "kmsd complete", which the shells' scripts run.
type completeCmd struct {
	Words []string `arg:"" optional:"" help:"The words of the command line after kmsd, up to the cursor."`
}

// Run prints a line for each candidate: the word, a tab and its help.
func (c *completeCmd) Run(std *cli.Streams) error {
	for _, w := range complete(treeToComplete(c.Words), c.Words) {
		if _, err := fmt.Fprintf(std.Out, "%s\t%s\n", w.text, w.help); err != nil {
			return err
		}
	}
	return nil
}

// treeToComplete builds the part of the command tree that completing the last word needs: the command
// that an earlier word names, or else all top-level commands without their flags and subcommands.
func treeToComplete(words []string) *kong.Node {
	commands := slices.Collect(reflect.TypeFor[commandTree]().Fields())
	for i := range len(words) - 1 {
		if slices.ContainsFunc(commands, func(c reflect.StructField) bool { return mayName(words[i], c) }) {
			return ParserFor(words[i:], cli.Process{}).Model.Node
		}
	}
	for i := range commands {
		commands[i].Type = reflect.TypeFor[struct{}]()
	}
	outline := reflect.New(reflect.StructOf(commands))
	return newParser(outline.Interface(), cli.Process{}).Model.Node
}

// A word is a candidate for the next word on the command line.
type word struct{ text, help string }

// complete returns the completions of the last word, which may be incomplete. It returns none where
// any text is allowed, such as a file name.
func complete(node *kong.Node, words []string) []word {
	if len(words) == 0 {
		return nil
	}
	var value *kong.Value // set if the next word is a flag's value
	var before int        // positional arguments so far
	last := len(words) - 1
	for _, w := range words[:last] {
		child := childOf(node, w)
		switch {
		case w == "=": // bash passes it as a word of its own
		case value != nil:
			value = nil
		case strings.HasPrefix(w, "-"):
			if !strings.Contains(w, "=") {
				value = valueOf(node, w)
			}
		case w == helpWord && len(node.Children) > 0:
		case child != nil:
			node = child
		default:
			before++
		}
	}
	typed := words[last]
	var list []word
	flag, _, assigned := strings.Cut(typed, "=")
	switch {
	case value != nil:
		typed = strings.TrimPrefix(typed, "=")
		list = valuesOf(value, "")
	case strings.HasPrefix(typed, "-") && assigned:
		list = valuesOf(valueOf(node, flag), flag+"=")
	case strings.HasPrefix(typed, "-"):
		list = flagsOf(node)
	case before < len(node.Positional):
		list = valuesOf(node.Positional[before], "")
	default:
		list = commandsOf(node)
	}
	return slices.DeleteFunc(list, func(w word) bool { return !strings.HasPrefix(w.text, typed) })
}

func childOf(node *kong.Node, name string) *kong.Node {
	i := slices.IndexFunc(node.Children, func(child *kong.Node) bool { return child.Name == name })
	if i < 0 {
		return nil
	}
	return node.Children[i]
}

// valueOf returns the value that a flag takes, nil if it takes none.
func valueOf(node *kong.Node, name string) *kong.Value {
	for _, flag := range slices.Concat(node.AllFlags(true)...) {
		if ("--"+flag.Name == name || slices.Contains(flag.Aliases, strings.TrimPrefix(name, "--"))) && !flag.IsBool() {
			return flag.Value
		}
	}
	return nil
}

// valuesOf returns the possible values of an enumeration.
func valuesOf(value *kong.Value, prefix string) []word {
	var list []word
	if value != nil && value.Enum != "" {
		for _, text := range value.EnumSlice() {
			list = append(list, word{text: prefix + text})
		}
	}
	return list
}

func flagsOf(node *kong.Node) []word {
	var list []word
	for _, flag := range slices.Concat(node.AllFlags(true)...) {
		list = append(list, word{"--" + flag.Name, firstSentence(flag.Help)})
	}
	return list
}

func commandsOf(node *kong.Node) []word {
	var list []word
	for _, child := range node.Children {
		if !child.Hidden {
			list = append(list, word{child.Name, firstSentence(child.Help)})
		}
	}
	return list
}

// firstSentence shortens a help text for a menu.
func firstSentence(help string) string {
	first, _, _ := strings.Cut(help, ". ")
	return strings.TrimSuffix(first, ".")
}
