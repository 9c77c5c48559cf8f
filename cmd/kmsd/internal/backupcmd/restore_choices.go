package backupcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
)

// A question is a decision about a rollback that has no default. Its answers are "keep" and other.
type question struct {
	harm, prompt, other, flags string
}

// Removing loses keys, but after a theft, keeping leaves the thief's values current.
var aboutNewer = question{
	harm: "remove newer keys or values",
	prompt: "Type keep to restore but keep the newer keys, key material and values (recommended, except after a theft),\n" +
		"or remove to restore and remove them: ",
	other: "remove",
	flags: "Pass --keep-newer (recommended, except after a theft) or --remove-newer",
}

// questionAboutNewer recommends nothing if what seems newer may have been revived by a rollback that was
// to the other side of a fork, or below fsm.VersionKeptRevocations.
func (a *adviser) questionAboutNewer() question {
	live, source := a.live.Machine.Snapshot(), a.source.Machine.Snapshot()
	q := aboutNewer
	if live.Contains(source.Position()) && !live.Continues(source) && !live.KnowsRevived(source) {
		const caveat = "The lost keys and values may include deleted ones that an earlier rollback brought back.\n"
		q.prompt = caveat + "Type keep to restore but keep them all,\nor remove to restore and remove them all: "
		q.flags = caveat + "Pass --keep-newer or --remove-newer"
	}
	return q
}

// Undoing revives leaked credentials and erased data, but a rollback often exists to undo a deletion.
var aboutRevocations = question{
	harm:   "bring back what was revoked or deleted after the backup",
	prompt: "Type keep to restore but keep the revocations and deletions,\nor undo to restore and bring back what they have ended: ",
	other:  "undo",
	flags:  "Pass --keep-revocations or --undo-revocations",
}

// aboutUndoing is aboutRevocations for a rollback that cannot keep them.
func aboutUndoing(why string) question {
	q := aboutRevocations
	q.prompt = "Revocations cannot be kept, because " + why + ".\nType undo to restore and bring back all that is listed: "
	q.flags = "Revocations cannot be kept, because " + why + ". Pass --undo-revocations"
	return q
}

// ask reports whether the answer is "keep".
func (q question) ask(ctx context.Context, std *cli.Streams) (keep bool, err error) {
	answer, err := std.Prompt(ctx, q.prompt)
	if err == nil && answer != "keep" && answer != q.other {
		err = cli.Usagef("not confirmed, nothing was done: answer keep or %s.\n%s", q.other, q.flags)
	}
	return answer == "keep", err
}

// refuseYes is the error for questions that --yes leaves open.
func refuseYes(open []question) error {
	var harms, flags []string
	for _, q := range open {
		harms = append(harms, q.harm)
		flags = append(flags, q.flags)
	}
	return cli.Usagef("nothing was done, because the rollback would %s, and --yes does not decide that.\n%s",
		strings.Join(harms, " and "), strings.Join(flags, "\n"))
}

// whyRevocationsCannotStay returns "" if the rollback can keep revocations.
func (a *adviser) whyRevocationsCannotStay() string {
	live, source := a.live.Machine.Snapshot(), a.source.Machine.Snapshot()
	switch {
	case a.live.Header.ClusterVersion < fsm.VersionKeptRevocations:
		return fmt.Sprintf("that needs cluster version %d, and the cluster has version %d", fsm.VersionKeptRevocations, a.live.Header.ClusterVersion)
	case !live.Contains(source.Position()):
		return "the source is not an earlier state of this cluster"
	case !live.Continues(source):
		return "the cluster was rolled back after the source was made, as with an undo file"
	}
	return ""
}

// checkChoice refuses to keep revocations where the cluster would.
func (a *adviser) checkChoice(choice fsm.RevocationChoice) error {
	why := a.whyRevocationsCannotStay()
	if choice != fsm.KeepRevocations || why == "" {
		return nil
	}
	return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("nothing was done. %s", aboutUndoing(why).flags)}
}

// openQuestions returns what the flags and the answers so far have not decided.
func (r *RestoreResult) openQuestions(a *adviser) (open []question) {
	losesNewer := slices.ContainsFunc(r.Changes, func(c fsm.Change) bool { return r.lossOf(&c) != noLoss && !r.revived[c] })
	if losesNewer && !r.KeepNewer && !r.removeNewer {
		open = append(open, a.questionAboutNewer())
	}
	if len(r.Ended) == 0 || r.Revocations != "" {
		return open
	}
	if why := a.whyRevocationsCannotStay(); why != "" {
		return append(open, aboutUndoing(why))
	}
	return append(open, aboutRevocations)
}

// confirm prints what the restore changes, and asks what the flags have not decided.
func (c *Restore) confirm(ctx context.Context, std *cli.Streams, r *RestoreResult, a *adviser) error {
	w := a.listWriter(std.Err)
	if c.Yes && !c.JSON {
		w = a.listWriter(std.Out)
	}
	if err := r.preview(w, a); err != nil {
		return err
	}
	open := r.openQuestions(a)
	if c.Yes && len(open) == 0 { // the summary follows the rollback
		return r.printWarnings(w, a)
	}
	if err := r.printBeforeDecision(w, a); err != nil {
		return err
	}
	switch {
	case len(open) == 0:
		return c.Ask(std, "This rolls back the whole cluster.")
	case c.Yes:
		return refuseYes(open)
	}
	return r.askAll(ctx, std, w, a)
}

// askAll asks the open questions. The answer "keep" changes the plan.
func (r *RestoreResult) askAll(ctx context.Context, std *cli.Streams, w listWriter, a *adviser) error {
	for {
		q := r.openQuestions(a)[0]
		keep, err := q.ask(ctx, std)
		if err != nil {
			return err
		}
		r.decide(q, keep)
		if keep {
			if err := r.preview(w, a); err != nil {
				return err
			}
		}
		if len(r.openQuestions(a)) == 0 {
			return nil
		}
		if err := r.printBeforeDecision(w, a); err != nil {
			return err
		}
	}
}

func (r *RestoreResult) decide(q question, keep bool) {
	switch {
	case q.other == aboutNewer.other:
		r.KeepNewer, r.removeNewer = keep, !keep
	case keep:
		r.Revocations = fsm.KeepRevocations
	default:
		r.Revocations = fsm.UndoRevocations
	}
}

// revocationChoice returns what the flags say, or "".
func (c *Restore) revocationChoice() fsm.RevocationChoice {
	switch {
	case c.KeepRevocations:
		return fsm.KeepRevocations
	case c.UndoRevocations:
		return fsm.UndoRevocations
	}
	return ""
}
