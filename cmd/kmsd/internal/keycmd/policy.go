package keycmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

type policyCmd struct {
	Set           *string `placeholder:"FILE" help:"Replace the whole policy, including its shares, after showing what changes. - is standard input, and needs --yes."`
	AllowNoEffect bool    `help:"With --set, save a new Deny even though it has no effect."`
	cli.Confirmation
	oneKey
}

// Validate refuses a flag that would be ignored.
func (c *policyCmd) Validate() error {
	if c.AllowNoEffect && c.Set == nil {
		return errors.New("--allow-no-effect needs --set")
	}
	return nil
}

// Run prints the policy, which is JSON with or without --json, or replaces it.
func (c *policyCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.Set != nil {
		std.ReserveInputFor(*c.Set)
	}
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	current, err := k.policy(ctx)
	if err != nil {
		return err
	}
	if c.Set == nil {
		return std.JSON(json.RawMessage(current))
	}
	return c.replace(ctx, std, k, current)
}

func (k *key) policy(ctx context.Context) (string, error) {
	var out struct{ Policy string }
	err := k.call(ctx, "GetKeyPolicy", nil, &out)
	return out.Policy, err
}

// replace saves the file's policy. PutKeyPolicy has no precondition, so it reads the policy again just before.
func (c *policyCmd) replace(ctx context.Context, std *cli.Streams, k *key, current string) error {
	file, err := readPolicyFile(ctx, std, *c.Set)
	if err != nil {
		return err
	}
	change, err := file.check(ctx, k, c.AllowNoEffect)
	if err != nil {
		return err
	}
	change.Changed = indentJSON(file.text) != indentJSON(current)
	if change.Changed && !c.Yes {
		change.replayed = k.replayRows(ctx, file.text)
		std.ShowNames(ctx, k.client, change.replayed, 1)
	}
	if err := change.print(std, current, file.text); err != nil {
		return err
	}
	if !change.Changed {
		return c.Report(std, change, "%s already has this policy.", c.Key)
	}
	if err := c.Ask(std, "This replaces the key's whole policy, including its shares."); err != nil {
		return err
	}
	latest, err := k.policy(ctx)
	if err != nil {
		return err
	}
	if latest != current {
		return refusef("somebody else has changed the policy in the meantime, so yours was not saved: print it again, and repeat your edit")
	}
	if err := k.call(ctx, "PutKeyPolicy", input{"Policy": file.text}, nil); err != nil {
		return err
	}
	return c.Report(std, change, "Replaced the policy of %s.", c.Key)
}

// A policyChange describes what a valid policy would change. --json prints it.
type policyChange struct {
	ARN      string               `json:"arn"`
	Changed  bool                 `json:"changed"`
	Access   *admin.AccessChanges `json:"access"` // nil if unknown
	Dropped  []string             `json:"droppedPrincipals"`
	Warnings []string             `json:"warnings"`

	replayed [][]string
}

// print shows the statements that differ, and then, next to the question, what that means.
func (c *policyChange) print(std *cli.Streams, current, proposed string) error {
	before := policytext.Statements(current)
	after := policytext.Statements(proposed)
	printMissing(std, "-", before, after)
	printMissing(std, "+", after, before)
	var rows [][]string
	if c.Access == nil {
		rows = [][]string{{"Access", "this node does not say who gains or loses it"}}
	} else if c.Changed {
		rows = append(accessRows("Gains access", c.Access.Gains), accessRows("Loses access", c.Access.Losses)...)
		if len(c.Access.Losses) > 0 {
			rows = append(rows, []string{"Note", "Someone whose own statement is removed can keep access through an IAM policy or a grant."})
		}
		if c.Access.Omitted > 0 {
			rows = append(rows, []string{"Not listed", fmt.Sprintf("%d more changes of access", c.Access.Omitted)})
		}
		for _, note := range c.Access.Notes {
			rows = append(rows, []string{"Note", note})
		}
	}
	rows = append(rows, c.replayed...)
	for _, principal := range c.Dropped {
		rows = append(rows, []string{"Left out", principal + ", which does not exist any more"})
	}
	for _, warning := range c.Warnings {
		rows = append(rows, []string{"Warning", warning})
	}
	return std.ErrTable(rows...)
}

// printMissing prints the statements that others lacks, with a sign before each line.
func printMissing(std *cli.Streams, sign string, statements, others []policytext.Statement) {
	for _, s := range statements {
		if slices.ContainsFunc(others, func(other policytext.Statement) bool { return s.Sid == other.Sid && s.Equal(other) }) {
			continue
		}
		for line := range strings.SplitSeq(indentJSON(s.Text), "\n") {
			_ = safetext.Fprintf(std.Err, "%s %s\n", sign, line) // the table that follows reports a broken stream
		}
	}
}

func accessRows(label string, changes []admin.AccessChange) (rows [][]string) {
	if len(changes) == 0 {
		return [][]string{{label, "nobody"}}
	}
	for _, change := range changes {
		text := change.Who + ": " + change.What
		if change.Conditional {
			text += " (under conditions)"
		}
		rows = append(rows, []string{label, text})
	}
	return rows
}

// indentJSON formats JSON for reading. It returns invalid JSON as it is.
func indentJSON(text string) string {
	var indented bytes.Buffer
	if json.Indent(&indented, []byte(strings.TrimSpace(text)), "", "  ") != nil {
		return text
	}
	return indented.String()
}
