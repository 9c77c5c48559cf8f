package policycmd

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// undividedActions are those of the keys whose use --only cannot limit.
var undividedActions = []string{"kms:DeriveSharedSecret", "kms:Encapsulate", "kms:Decapsulate"}

// printRepairs prints the commands that would allow a denied call, if there are any.
func (c *Explain) printRepairs(ctx context.Context, std *cli.Streams, e *admin.ExplainResponse) error {
	flags := std.Target
	if !c.HasEndpoint() { // the admin socket has answered, and the variables or the login may name another cluster
		flags += " --endpoint URL"
	}
	resource, _ := awstypes.ParseARN(e.Resource)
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
		if err := std.Printf("  %s\n    That lets %s.\n", repairCommand(r.Arguments).Trusted(flags), r.Effect); err != nil {
			return err
		}
		if !slices.Contains(undividedActions, e.Action) && c.isFirstShare(ctx, std, e, r) {
			if err := std.Printf("    --only limits it to one use.\n"); err != nil {
				return err
			}
		}
	}
	return nil
}

// repairCommand returns the command for a repair's words, whose flags come last and have one value each.
func repairCommand(words []string) safetext.Command {
	if flag := len(words) - 2; flag >= 0 && strings.HasPrefix(words[flag], "--") {
		return repairCommand(words[:flag]).Flag(safetext.ShellWord(words[flag]), words[flag+1])
	}
	return safetext.NewCommand("kmsd", words...)
}

// isFirstShare reports whether a repair shares a key with someone who is known to have no share of it. With an
// earlier share, --only would take away the use that this allows.
func (c *Explain) isFirstShare(ctx context.Context, std *cli.Streams, e *admin.ExplainResponse, r admin.Repair) bool {
	if !r.MayRun || !c.HasEndpoint() || !strings.HasPrefix(e.Action, "kms:") {
		return false
	}
	client, err := c.Resolve(std)
	if err != nil {
		return false
	}
	key, _ := awstypes.ParseARN(e.Resource)
	list, err := client.InRegion(key.Region).Shares(ctx, e.Resource)
	isInRepair := func(s admin.KeyShare) bool {
		return slices.ContainsFunc(r.Arguments, func(word string) bool { return strings.EqualFold(path.Base(word), path.Base(s.Name)) })
	}
	return err == nil && len(list.Edited) == 0 && !slices.ContainsFunc(list.Shares, isInRepair)
}
