package backupcmd

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// A tally counts the entries of a list by their kind.
type tally map[string]int

func (t tally) print(w listWriter, title string) {
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(t)) {
		counts = append(counts, fmt.Sprintf("%s (%d)", kind, t[kind]))
	}
	if len(counts) > 0 {
		w.printf("  %s: %s\n", title, strings.Join(counts, ", "))
	}
}

// printSummary counts the entries of each list, which may be thousands of lines above.
func (r *RestoreResult) printSummary(w listWriter) {
	if len(r.Changes) == 0 && len(r.Ended) == 0 {
		w.printf("Nothing differs.\n")
		return
	}
	w.printf("Summary:\n")
	for _, g := range changeGroups {
		changes := tally{}
		for _, c := range r.changesIn(g) {
			changes[c.Kind]++
		}
		changes.print(w, g.title)
	}
	ended, access := tally{}, tally{}
	for _, e := range r.Ended {
		ended[e.Kind+" "+e.How]++
	}
	ended.print(w, r.endedTitle())
	for _, item := range r.RegainedAccess {
		access[item.Kind]++
	}
	access.print(w, "ACCESS MAY COME BACK")
	if r.revived != nil && slices.ContainsFunc(r.Changes, func(c fsm.Change) bool { return c.Fate == fsm.FateKept && c.Kind == fsm.ChangeOfKey }) {
		w.printf("A kept key that an earlier rollback brought back is destroyed again, unless a kept value needs it: in 30 days, or on its date if it is already pending deletion.\n")
	}
	if slices.ContainsFunc(r.Changes, func(c fsm.Change) bool { return c.Fate == fsm.FateSuperseded }) {
		w.printf("To get a value that is not restored, run kmsd restore FILE --resource ARN afterward.\n")
	}
}

// printBeforeDecision writes what must be in view at a question or a refusal.
func (r *RestoreResult) printBeforeDecision(w listWriter, a *adviser) error {
	r.printSummary(w)
	if r.KeepNewer {
		w.printf("Keys that clients create until the restore takes effect are kept and disabled, too. New values are also kept.\n")
	}
	return r.printWarnings(w, a)
}

// printWarnings writes what the rollback means for the caller, and for the backup recipients.
func (r *RestoreResult) printWarnings(w listWriter, a *adviser) error {
	r.printCallerWarning(w)
	if err := a.printNewRecipients(w); err != nil {
		return err
	}
	return w.Flush()
}

// printDone ends with the commands. It lists those that take access away again if an answer has changed them.
func (r *RestoreResult) printDone(w listWriter, a *adviser) error {
	if !reflect.DeepEqual(r.RegainedAccess, r.previewedAccess) {
		w.groups(r.RegainedAccess, regainedAccess)
	}
	r.printSummary(w)
	w.printf("The cluster is restored to %s. No key, secret or parameter is deleted or rotated on schedule until you run kmsd resume.\n", r.BackupCreated.Format(time.RFC3339))
	fmt.Fprintf(w, "To undo the restore: %s\n", a.reading("restore", r.UndoFile, undoRevocations))
	if r.EndsOwnCredential || r.ChangesOwnPermissions {
		w.printf("If you may no longer run that, %s.\n", undoOnNode)
	}
	return w.Flush()
}
