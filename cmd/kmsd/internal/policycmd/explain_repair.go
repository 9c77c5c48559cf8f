package policycmd

import (
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/wire/admin"
)

// printRepairs prints the commands that would allow a denied call, if there are any.
func (c *Explain) printRepairs(std *cli.Streams, e *admin.ExplainResponse) error {
	flags := std.Target
	if !c.HasEndpoint() { // the admin socket has answered, and the variables or the login may name another cluster
		flags += " --endpoint URL"
	}
	resource, _ := kms.ParseARN(e.Resource)
	previous := ""
	for _, r := range e.Repairs {
		heading := "To allow it, an administrator of account " + resource.Account + " can run:"
		if r.MayRun && c.HasEndpoint() {
			heading = "To allow it, run:"
		}
		if heading != previous {
			if err := std.Printf("\n%s\n", heading); err != nil {
				return err
			}
		}
		previous = heading
		var words []string
		for _, argument := range r.Arguments {
			words = append(words, safetext.ShellWord(argument))
		}
		if err := std.Printf("  kmsd %s%s\n    That lets %s.\n", strings.Join(words, " "), flags, r.Effect); err != nil {
			return err
		}
	}
	return nil
}
