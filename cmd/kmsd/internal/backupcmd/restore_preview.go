package backupcmd

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
)

// confirm prints what the restore changes and asks, unless the flags have decided. The answer "keep" turns
// --keep-newer on.
func (c *Restore) confirm(ctx context.Context, std *cli.Streams, r *RestoreResult, a *adviser) error {
	w := std.Err
	if c.Yes && !c.JSON {
		w = std.Out
	}
	preview := func() error {
		if err := r.plan(a.live, a.source.Backup); err != nil {
			return err
		}
		if err := r.print(w, a.live.Header.Recipients); err != nil {
			return err
		}
		return a.printNewRecipients(w)
	}
	if err := preview(); err != nil {
		return err
	}
	loses := slices.ContainsFunc(r.Changes, func(c fsm.Change) bool { return lossOf(&c) != noLoss })
	if !loses || c.KeepNewer || c.RemoveNewer {
		return c.Ask(std, "This rolls back the whole cluster.")
	}
	keep, err := c.askAboutNewer(ctx, std)
	if err != nil || !keep {
		return err
	}
	r.KeepNewer = true
	return preview()
}

// askAboutNewer accepts only a choice by name. Removing loses keys, but after a theft, keeping leaves the thief's values current.
func (c *Restore) askAboutNewer(ctx context.Context, std *cli.Streams) (keep bool, err error) {
	const flags = "Pass --keep-newer (recommended, except after a theft) or --remove-newer"
	if c.Yes {
		return false, cli.Usagef("nothing was done, because the rollback would remove newer keys or values, and --yes does not decide that.\n%s", flags)
	}
	answer, err := std.Prompt(ctx, "Type keep to restore but keep the newer keys, key material and values (recommended, except after a theft),\n"+
		"or remove to restore and remove them: ")
	if err != nil {
		return false, err
	}
	if answer != "keep" && answer != "remove" {
		return false, cli.Usagef("not confirmed, nothing was done: answer keep or remove.\n%s", flags)
	}
	return answer == "keep", nil
}

// A loss is what a change destroys.
type loss int

const (
	noLoss loss = iota
	lossOfValue
	lossOfMaterial
)

func lossOf(c *fsm.Change) loss {
	switch {
	case c.LosesMaterial():
		return lossOfMaterial
	case c.LosesValue():
		return lossOfValue
	}
	return noLoss
}

// canceledDeletions returns the keys and secrets that stay after the changes, and whose deletion the backup does not know.
func canceledDeletions(changes []fsm.Change, live, backup *fsm.View) (arns []string) {
	for _, c := range changes {
		stays := c.Fate == fsm.FateReverted || c.Fate == fsm.FateKept
		if stays && awaitsDeletion(live, &c) && !awaitsDeletion(backup, &c) {
			arns = append(arns, c.Name)
		}
	}
	slices.Sort(arns)
	return arns
}

// awaitsDeletion reports whether a change concerns a key or secret that is scheduled for deletion in a state.
func awaitsDeletion(v *fsm.View, c *fsm.Change) bool {
	arn, _ := awstypes.ParseARN(c.Name)
	switch c.Kind {
	case fsm.ChangeOfKey:
		key, ok := v.Key(c.Region, strings.TrimPrefix(arn.Resource, "key/"))
		return ok && (key.State == awstypes.PendingDeletion || key.State == awstypes.PendingReplicaDeletion)
	case "secret":
		name, _, _ := strings.CutLast(strings.TrimPrefix(arn.Resource, "secret:"), "-")
		secret, ok := v.Secret(c.Account, c.Region, name)
		return ok && secret.ARN() == c.Name && secret.DeletionDate != 0
	}
	return false
}

// changeGroups are the headings of the list. Lost key material comes last, next to the question.
var changeGroups = []struct {
	title  string
	effect fsm.Fate
	lost   loss
}{
	{"Revived", fsm.FateRevived, noLoss},
	{"Reverted to the backup", fsm.FateReverted, noLoss},
	{"Kept, because the backup lacks them (keys are disabled)", fsm.FateKept, noLoss},
	{"Not restored, because a kept secret or parameter replaces them", fsm.FateSuperseded, noLoss},
	{"Removed", fsm.FateRemoved, noLoss},
	{"VALUES ARE LOST", fsm.FateRemoved, lossOfValue},
	{"KEY MATERIAL IS LOST, and data encrypted under it can no longer be decrypted", fsm.FateRemoved, lossOfMaterial},
}

// print writes the changes, and names the undo file with its recipients.
func (r *RestoreResult) print(to io.Writer, recipients []string) error {
	w := bufio.NewWriter(to)
	fmt.Fprintf(w, "The backup was made at %s.\n", r.BackupCreated.Format(time.RFC3339))
	for _, g := range changeGroups {
		var lines []string
		for _, c := range r.Changes {
			if c.Fate == g.effect && lossOf(&c) == g.lost {
				lines = append(lines, describeChange(&c))
			}
		}
		if len(lines) == 0 {
			continue
		}
		slices.Sort(lines)
		fmt.Fprintf(w, "%s:\n  %s\n", g.title, strings.Join(lines, "\n  "))
		if len(lines) > 1 {
			fmt.Fprintf(w, "  (%d in all)\n", len(lines))
		}
	}
	if len(r.Changes) == 0 {
		fmt.Fprintln(w, "Nothing differs.")
	}
	if slices.ContainsFunc(r.Changes, func(c fsm.Change) bool { return c.Fate == fsm.FateSuperseded }) {
		fmt.Fprintln(w, "To get a value that is not restored, run kmsd restore FILE --resource ARN afterward.")
	}
	if slices.ContainsFunc(r.Changes, func(c fsm.Change) bool { return c.Kind == "blocked subject" && c.Fate != fsm.FateRevived }) {
		fmt.Fprintln(w, "PEOPLE WHO WERE BLOCKED AFTER THE BACKUP CAN SIGN IN AGAIN. To repeat the blocks, run kmsd backup compare on the undo file afterward.")
	}
	if slices.ContainsFunc(r.Changes, func(c fsm.Change) bool { return c.Kind == fsm.ChangeOfRetirement && c.Fate == fsm.FateRemoved }) {
		fmt.Fprintln(w, "RETIRED KEY MATERIAL DECRYPTS AGAIN, and also encrypts if the backup predates its rotation. To repeat the retirements, run kmsd backup compare on the undo file afterward.")
	}
	if len(r.CanceledDeletions) > 0 {
		fmt.Fprintf(w, "THE ROLLBACK CANCELS THE DELETION of these. If they must be erased, delete them again afterward:\n  %s\n",
			strings.Join(r.CanceledDeletions, "\n  "))
	}
	if r.KeepNewer {
		fmt.Fprintln(w, "Keys that clients create until the restore takes effect are kept and disabled, too. New values are also kept.")
	}
	fmt.Fprintf(w, "All sessions will be revoked, so "+doctor.RestartClients+" afterward.\nThe current state is saved in the undo file %s,\nwhich can be decrypted with the identity of %s.\n",
		r.UndoFile, strings.Join(recipients, " or "))
	return w.Flush()
}

// describeChange names a resource with its owner.
func describeChange(c *fsm.Change) string {
	text := c.Kind + " " + c.Name
	if c.Of != "" || !strings.Contains(c.Name, c.Account) && c.Kind != "settings" {
		text += " of " + cmp.Or(c.Of, "account "+c.Account)
	}
	return safetext.Line(text)
}
