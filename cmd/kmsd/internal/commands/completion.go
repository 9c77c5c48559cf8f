package commands

import (
	"context"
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
func (c *completeCmd) Run(ctx context.Context, std *cli.Streams) error {
	list, query := complete(treeToComplete(c.Words), c.Words)
	if query != nil {
		list = query.candidates(ctx, std)
	}
	for _, w := range list {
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

// complete returns the completions of the last word, which may be incomplete, or else the query for them. It
// returns neither where any text is allowed, such as a file name.
func complete(node *kong.Node, words []string) ([]word, *nameQuery) {
	if len(words) == 0 {
		return nil, nil
	}
	last := len(words) - 1
	at := positionAfter(node, words[:last])
	typed := words[last]
	var list []word
	var prefix string
	value := at.value
	flag, _, assigned := strings.Cut(typed, "=")
	switch {
	case at.inProgram:
	case value != nil:
	case strings.HasPrefix(typed, "-") && assigned:
		value, prefix = valueOf(at.node, flag), flag+"="
	case strings.HasPrefix(typed, "-"):
		list = flagsOf(at.node)
	case at.arguments < len(at.node.Positional):
		value = at.node.Positional[at.arguments]
	default:
		list = commandsOf(at.node)
	}
	if _, hasValue := at.flags["value"]; hasValue && value != nil && at.node.Path() == "secret find" {
		return nil, nil // the word may be the sought value, which must not reach the audit log
	}
	if kind := kindOfName(at.node, value); kind != "" {
		takesPrefix := kind == "key" && value.Tag.PlaceHolder == "PREFIX/"
		return nil, &nameQuery{kind: kind, typed: typed[len(prefix):], flag: prefix, flags: at.flags, takesPrefix: takesPrefix}
	}
	list = append(list, valuesOf(value, prefix)...)
	return slices.DeleteFunc(list, func(w word) bool { return !strings.HasPrefix(w.text, typed) }), nil
}

// A position describes the words before the cursor.
type position struct {
	node      *kong.Node
	value     *kong.Value       // set if the next word is a flag's value
	arguments int               // positional arguments so far
	flags     map[string]string // the last value of each flag
	inProgram bool              // the next word belongs to another program, as after "kmsd run --"
}

func positionAfter(node *kong.Node, words []string) position {
	at := position{node: node, flags: map[string]string{}}
	for _, w := range words {
		child := childOf(at.node, w)
		flag, text, assigned := strings.Cut(w, "=")
		isFlag := strings.HasPrefix(w, "-")
		switch {
		case at.value != nil:
			at.flags[at.value.Name] = w
			at.value = nil
		case (w == "--" || !isFlag) && len(at.node.Positional) > 0 && at.node.Positional[0].Passthrough:
			at.inProgram = true
			return at
		case isFlag && assigned:
			at.flags[strings.TrimPrefix(flag, "--")] = text
		case isFlag:
			at.value = valueOf(at.node, w)
			at.flags[strings.TrimPrefix(w, "--")] = ""
		case w == helpWord && len(at.node.Children) > 0:
		case child != nil:
			at.node = child
		default:
			at.arguments++
		}
	}
	return at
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
