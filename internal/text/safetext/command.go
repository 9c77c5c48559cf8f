package safetext

import (
	"slices"
	"strings"
)

// A Command is a command line that a message suggests. Whoever chooses one of its arguments or the value of one of
// its flags cannot make that word shell syntax or a flag.
type Command struct {
	name      string
	arguments []string
	flags     string
}

// NewCommand begins a command. The name is trusted, and includes the subcommands, as in "kmsd key show".
func NewCommand(name string, arguments ...string) Command {
	return Command{name: name, arguments: arguments}
}

// Flag adds a flag with its value. The name is trusted, and includes the dashes.
func (c Command) Flag(name, value string) Command {
	separator := " "
	if looksLikeFlag(value) {
		separator = "="
	}
	c.flags += " " + name + separator + ShellWord(value)
	return c
}

// Trusted adds flags that need no more quoting, such as "--yes". They may be empty.
func (c Command) Trusted(flags string) Command {
	if flags != "" {
		c.flags += " " + strings.TrimPrefix(flags, " ")
	}
	return c
}

// String returns the command for the user's shell. The arguments precede the flags, unless one looks like a flag.
// Then they come last, after "--", so nothing may be appended to the result.
func (c Command) String() string {
	var arguments strings.Builder
	for _, argument := range c.arguments {
		arguments.WriteString(" " + ShellWord(argument))
	}
	if slices.ContainsFunc(c.arguments, looksLikeFlag) {
		return c.name + c.flags + " " + ShellWord("--") + arguments.String()
	}
	return c.name + arguments.String() + c.flags
}

func looksLikeFlag(word string) bool { return strings.HasPrefix(word, "-") }
