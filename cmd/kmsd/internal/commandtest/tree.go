package commandtest

import (
	"regexp"
	"slices"

	"github.com/alecthomas/kong"
)

// Destructive matches the commands that destroy data or take access away.
var Destructive = regexp.MustCompile(`\b(delete|destroy|purge|remove|revoke|close|disable|leave|recover|rotate-recovery|recipients)\b|` +
	`\breset(-root|-policy)?$|^(restore|resume|repair-time)$`)

// HasFlag reports whether a command has a flag of its own.
func HasFlag(command *kong.Node, name string) bool {
	return slices.ContainsFunc(command.Flags, func(f *kong.Flag) bool { return f.Name == name })
}
