package backupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/backup/compare"
	"github.com/kmsd/kmsd/server/doctor"
)

// preview plans the rollback with the choices so far, and prints what the earlier previews have not listed.
func (r *RestoreResult) preview(w listWriter, a *adviser) error {
	if err := a.checkChoice(r.Revocations); err != nil {
		return err
	}
	if err := r.plan(a.live, a.source.Backup); err != nil {
		return err
	}
	if r.listed != nil {
		r.printLists(w)
		return w.Flush()
	}
	r.listed, r.previewedAccess = map[string]bool{}, r.RegainedAccess
	w.printf("The backup was made at %s.\n", r.BackupCreated.Format(time.RFC3339))
	r.printLists(w)
	w.printf("All sessions will be revoked, so "+doctor.RestartClients+" afterward.\n"+
		"If the rollback goes ahead, it leaves an undo file, which can be decrypted with the identity of %s.\n", backup.Abbreviate(" or ", a.live.Header.Recipients...))
	return w.Flush()
}

// plan fills in what the rollback would do. Until revocations are kept, that is to undo them.
func (r *RestoreResult) plan(live, b *backupfile.Backup) error {
	now, then := live.Machine.Snapshot(), b.Machine.Snapshot()
	preview, err := now.PreviewRestore(then, r.KeepNewer, cmp.Or(r.Revocations, fsm.UndoRevocations))
	if refusal, ok := errors.AsType[*awstypes.Error](err); ok {
		message := refusal.Message
		if r.KeepNewer { // a key cannot be kept
			message += " Restore with --remove-newer instead, or choose another backup"
		}
		return &cli.ExitError{Code: cli.ExitRefused, Err: errors.New(message)}
	} else if err != nil {
		return err
	}
	r.Changes = preview.Changes
	if r.Changes == nil {
		r.Changes = []fsm.Change{} // for JSON
	}
	r.Ended, r.digest = preview.Endings, preview.Digest
	r.revived = r.findRevived(now, then)
	r.isPast = now.Continues(then)
	r.CanceledDeletions = canceledDeletions(r.Ended)
	r.NewRecipients = addedRecipients(live, b)
	outcome := preview.Outcome()
	r.RegainedAccess = compare.Reverted(now, then, outcome)
	if r.caller != nil {
		r.EndsOwnCredential = !isActive(outcome.View(), r.caller.AccessKeyID)
		r.ChangesOwnPermissions = changesPermissions(r.Changes, now.View(), r.caller.AccessKeyID)
	}
	return nil
}

// findRevived returns the losses that remain when everything newer is kept.
func (r *RestoreResult) findRevived(now, then *fsm.Snapshot) map[fsm.Change]bool {
	if !now.KnowsRevived(then) {
		return nil
	}
	changes := r.Changes
	if !r.KeepNewer {
		changes, _ = now.PlanRestore(then, true) // after a refusal, every loss counts as newer
	}
	revived := map[fsm.Change]bool{}
	for _, c := range changes {
		if c.LosesMaterial() || c.LosesValue() {
			revived[c] = true
		}
	}
	return revived
}

// A loss is what a change destroys.
type loss int

const (
	noLoss loss = iota
	lossOfRevived
	lossOfValue
	lossOfMaterial
)

func (r *RestoreResult) lossOf(c *fsm.Change) loss {
	switch {
	case r.revived[*c]:
		return lossOfRevived
	case c.LosesMaterial():
		return lossOfMaterial
	case c.LosesValue():
		return lossOfValue
	}
	return noLoss
}

func canceledDeletions(ended []fsm.Ending) (arns []string) {
	for _, e := range ended {
		if e.Fate == fsm.FateReinstated && (e.How == fsm.EndPendingDeletion || e.How == fsm.EndDestroyed) && strings.HasPrefix(e.Name, "arn:") {
			arns = append(arns, e.Name)
		}
	}
	slices.Sort(arns)
	return arns
}

type changeGroup struct {
	title  string
	effect fsm.Fate
	lost   loss
}

// changeGroups are the headings of the list. Lost key material comes last.
var changeGroups = []changeGroup{
	{"Revived", fsm.FateRevived, noLoss},
	{"Reverted to the backup", fsm.FateReverted, noLoss},
	{"Kept, because the backup lacks them (keys are disabled)", fsm.FateKept, noLoss},
	{"Not restored, because a kept secret or parameter replaces them", fsm.FateSuperseded, noLoss},
	{"Removed", fsm.FateRemoved, noLoss},
	{"Deleted again, because an earlier rollback brought them back", fsm.FateRemoved, lossOfRevived},
	{"VALUES ARE LOST", fsm.FateRemoved, lossOfValue},
	{"KEY MATERIAL IS LOST, and data encrypted under it can no longer be decrypted", fsm.FateRemoved, lossOfMaterial},
}

// regainedAccess is the heading of RestoreResult.RegainedAccess.
var regainedAccess = itemGroup{
	`ACCESS MAY COME BACK, because these changes are undone ("there" is the cluster now). Repeat the intended ones afterward, with credentials of their account`,
	compare.Revocation, false,
}

// printLists puts the list with commands last.
func (r *RestoreResult) printLists(w listWriter) {
	for _, g := range changeGroups {
		var lines []string
		for _, c := range r.changesIn(g) {
			line := describeChange(&c)
			wasListedAsLost := c.Fate == fsm.FateKept && r.listed[string(fsm.FateRemoved)+line]
			if !wasListedAsLost && r.markListed(string(c.Fate)+line) {
				lines = append(lines, line)
			}
		}
		printList(w, g.title, lines)
	}
	var ended []string
	for _, e := range r.Ended {
		if line := describeChange(&e.Change) + ": " + e.How; r.markListed(line) {
			ended = append(ended, line)
		}
	}
	printList(w, r.endedTitle(), ended)
	var access []compare.Item
	for _, item := range r.RegainedAccess {
		if r.markListed("access " + describeItem(&item)) {
			access = append(access, item)
		}
	}
	w.groups(access, regainedAccess)
}

// markListed records an entry of a list, and reports whether it is new.
func (r *RestoreResult) markListed(entry string) (isNew bool) {
	isNew = !r.listed[entry]
	r.listed[entry] = true
	return isNew
}

func (r *RestoreResult) changesIn(g changeGroup) (changes []fsm.Change) {
	for _, c := range r.Changes {
		if c.Fate == g.effect && r.lossOf(&c) == g.lost {
			changes = append(changes, c)
		}
	}
	return changes
}

// endedTitles are the headings of what was ended, by the choice about it.
var endedTitles = map[fsm.RevocationChoice]string{
	"":                  "ENDED after the backup. The other lists assume that the rollback undoes this",
	fsm.UndoRevocations: "ENDED after the backup. THE ROLLBACK UNDOES THIS",
	fsm.KeepRevocations: "Ended after the backup, and staying so (destroyed keys return pending deletion)",
}

func (r *RestoreResult) endedTitle() string {
	if !r.isPast {
		return "THE ROLLBACK BRINGS THESE BACK. The cluster may have ended them, or lost them"
	}
	return endedTitles[r.Revocations]
}

// printList sorts the lines, and prints nothing if there are none.
func printList(w io.Writer, title string, lines []string) {
	if len(lines) == 0 {
		return
	}
	slices.Sort(lines)
	fmt.Fprintf(w, "%s:\n  %s\n", title, strings.Join(lines, "\n  "))
	if len(lines) > 1 {
		fmt.Fprintf(w, "  (%d in all)\n", len(lines))
	}
}

// describeChange names a resource with its owner.
func describeChange(c *fsm.Change) string {
	text := c.Kind + " " + c.Name
	if c.Of != "" || !strings.Contains(c.Name, c.Account) && c.Kind != "settings" {
		text += " of " + cmp.Or(c.Of, "account "+c.Account)
	}
	return safetext.Line(text)
}
