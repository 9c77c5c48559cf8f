package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup/compare"
	"github.com/kmsd/kmsd/server/doctor"
)

// RestoreMissingResult is the output of "kmsd restore --missing --json".
type RestoreMissingResult struct {
	// Items are those of kmsd backup compare before the restore.
	Items []compare.Item `json:"items"`
	// Resources are the ARNs of the resources that were restored or completed, and Skipped those with
	// undecided items that were not confirmed.
	Resources []string          `json:"restoredResources"`
	Skipped   []string          `json:"skipped,omitempty"`
	Refused   []RefusedResource `json:"refused,omitempty"`

	// toEnable has the commands for each restored key that is enabled in the source.
	toEnable [][]string
	// toHandOver has the commands that give the restored keys back to their teams.
	toHandOver []string
}

// A RefusedResource was not restored, or only in part.
type RefusedResource struct {
	ARN    string `json:"arn"`
	Reason string `json:"reason"`

	cause error
}

// restoreMissing adds the keys and values that only the source has.
func (c *Restore) restoreMissing(ctx context.Context, std *cli.Streams, o *opener) error {
	s, live, err := o.openBoth(ctx, c.File)
	if err != nil {
		return err
	}
	t := c.newTransfer(o, s, live)
	a := o.adviser(s, live)
	r := &RestoreMissingResult{Items: compareStates(live, s), Resources: []string{}}
	undecided, err := c.confirmMissing(ctx, std, t, a, r.Items)
	if err != nil {
		return err
	}
	var stopped error
	for _, parts := range r.choose(undecided) {
		arn := parts[0].Resource()
		err := t.sendParts(ctx, parts)
		if err == nil {
			r.Resources = append(r.Resources, arn)
			if key, ok := parts[0].Record.(*fsm.Key); ok {
				r.noteRestoredKey(s.Machine.Snapshot(), key)
				r.toHandOver = append(r.toHandOver, handOverCommands(s.Machine.View(), key)...)
			}
			continue
		}
		r.Refused = append(r.Refused, RefusedResource{ARN: arn, Reason: err.Error(), cause: err})
		if stopsRestore(err) {
			stopped = fmt.Errorf("%w\nThe restore has stopped. Repeat the command to continue it", err)
			break
		}
	}
	if c.JSON {
		w := a.listWriter(std.Err)
		w.handOvers(r.toHandOver)
		err = cmp.Or(std.JSON(r), w.Flush())
	} else {
		err = r.print(std.Out, a)
	}
	if err == nil && len(r.Skipped)+len(r.Refused) > 0 {
		err = cli.Exit(cli.ExitFailed)
	}
	return cmp.Or(stopped, err)
}

// stopsRestore reports whether further calls would fail too, because the cluster is not reachable or not serving.
func stopsRestore(err error) bool {
	failure, ok := errors.AsType[*adminclient.Error](err)
	if !ok {
		return errors.Is(err, context.Canceled)
	}
	return failure.Outcome != adminclient.Refused || failure.Code == awstypes.CodeServiceUnavailable
}

// confirmMissing prints what will be restored, and asks. It reports whether undecided items are included.
func (c *Restore) confirmMissing(ctx context.Context, std *cli.Streams, t *transfer, a *adviser, items []compare.Item) (undecided bool, err error) {
	w := a.listWriter(std.Err)
	if c.Yes && !c.JSON {
		w = a.listWriter(std.Out)
	}
	w.groups(items, destroyedItems, missingItems, undecidedValues)
	t.printAgreements(w, items)
	asks := !c.Yes && slices.ContainsFunc(items, isRestorable)
	if asks && slices.ContainsFunc(items, revocationItems.has) {
		w.groups(items, revocationItems)
		w.printf("Until you repeat these, whoever has lost access can read the restored values. To repeat them first, answer no.\n")
	}
	if err := w.Flush(); err != nil || !asks {
		return c.IncludeUndecided, err
	}
	question := "Restore the missing items? Type yes: "
	offersAll := slices.ContainsFunc(items, undecidedValues.has)
	switch {
	case offersAll && c.IncludeUndecided:
		question = "Restore the missing and the undecided items? Type yes: "
	case offersAll:
		question = "Type yes to restore only the missing items, or all to restore the undecided ones too: "
	}
	answer, err := std.Prompt(ctx, question)
	switch {
	case err != nil:
		return false, err
	case answer == "yes":
		return c.IncludeUndecided, nil
	case answer == "all" && offersAll:
		return true, nil
	}
	return false, cli.Usagef("not confirmed, nothing was done: answer yes, or pass --yes")
}

// printAgreements prints the commands with which the accounts give the consent that is still needed.
func (t *transfer) printAgreements(w listWriter, items []compare.Item) {
	live := t.live.Machine.View()
	needed := map[string][]string{}
	for _, item := range items {
		if !isRestorable(item) || item.Account == live.Meta().OperatorAccount {
			continue
		}
		overridden := t.withoutOwner != nil && item.Of == ""
		account, ok := live.Account(item.Account)
		if ok && !overridden && account.Agreed(item.Resource(), t.live.Header.Created.UnixMilli()) == 0 {
			needed[item.Account] = append(needed[item.Account], item.Resource())
		}
	}
	for _, account := range slices.Sorted(maps.Keys(needed)) {
		w.printf("The account %s has not agreed to these. Its administrator must run the following, with --endpoint:\n", account)
		arns := slices.Compact(slices.Sorted(slices.Values(needed[account])))
		for _, arn := range arns {
			w.printf("  %s\n", safetext.NewCommand("kmsd restore-agreement", arn))
		}
		if len(arns) > fsm.MaxAgreements {
			w.printf("An account holds %d agreements, and a restore frees them. Repeat both steps for the rest.\n", fsm.MaxAgreements)
		}
	}
}

// choose returns the confirmed items by resource, in the order in which they can be restored.
func (r *RestoreMissingResult) choose(undecided bool) (resources [][]*compare.Item) {
	places := map[string]int{}
	for i := range r.Items {
		item := &r.Items[i]
		switch place, seen := places[item.Resource()]; {
		case !isRestorable(*item):
		case item.Verdict == compare.Undecided && !undecided:
			r.Skipped = append(r.Skipped, item.Resource())
		case seen:
			resources[place] = append(resources[place], item)
		default:
			places[item.Resource()] = len(resources)
			resources = append(resources, []*compare.Item{item})
		}
	}
	r.Skipped = slices.Compact(r.Skipped)
	slices.SortStableFunc(resources, func(a, b []*compare.Item) int { return cmp.Compare(restoreOrder(a[0]), restoreOrder(b[0])) })
	return resources
}

// restoreOrder puts primary keys before their replicas, and keys before the values that they encrypt.
func restoreOrder(item *compare.Item) int {
	switch r := item.Record.(type) {
	case *fsm.Key:
		if r.Replica {
			return 1
		}
		return 0
	case *fsm.Material:
		return 1
	}
	return 2
}

// sendParts restores a whole resource, or the given materials or versions of one that exists.
func (t *transfer) sendParts(ctx context.Context, parts []*compare.Item) error {
	view := t.source.Machine.View()
	unwanted := func(name string) bool {
		return !slices.ContainsFunc(parts, func(i *compare.Item) bool { return i.Name == name })
	}
	var steps []fsm.KeptValue
	switch r := parts[0].Record.(type) {
	case *fsm.Key:
		kept, _ := view.BackupKey(r.Region, r.ID)
		_, err := t.sendKey(ctx, kept)
		return err
	case *fsm.Material:
		kept, _ := view.BackupKey(parts[0].Region, r.KeyID)
		kept.Materials = slices.DeleteFunc(kept.Materials, func(m fsm.Material) bool { return unwanted(m.ID) })
		if kept.Key.Origin == awstypes.OriginKMS { // the request must name one of its materials, but the live key keeps its own
			kept.Key.CurrentMaterial = r.ID
			_, err := t.sendKey(ctx, kept)
			return err
		}
		return errors.New("imported key material is not restored: its owner must import it again")
	case *fsm.Secret:
		steps = view.KeptSecret(r)
	case *fsm.Parameter:
		steps = view.KeptParameter(r)
	case *fsm.KMIPObject:
		steps = []fsm.KeptValue{{KMIPObject: r}}
	case *fsm.SecretVersion:
		secret, _ := view.Secret(r.Account, r.Region, r.Name)
		steps = slices.DeleteFunc(view.KeptSecret(secret), func(s fsm.KeptValue) bool { return unwanted(s.SecretVersion.ID) })
	case *fsm.ParameterVersion:
		parameter, _ := view.Parameter(r.ParameterID)
		steps = slices.DeleteFunc(view.KeptParameter(parameter), func(s fsm.KeptValue) bool {
			return unwanted(strconv.FormatInt(s.ParameterVersion.Number, 10))
		})
	}
	sent, err := t.sendSteps(ctx, steps)
	if err == nil && sent.Present > 0 {
		err = errOtherValue
	}
	return err
}

var errOtherValue = errors.New("the cluster has another value with the same version ID or number")

func (r *RestoreMissingResult) print(to io.Writer, a *adviser) error {
	w := a.listWriter(to)
	w.printf("Restored: %s.\n", plural.Counted(len(r.Resources), "resource"))
	if len(r.Resources) > 0 {
		w.printf("Restored customer managed keys are disabled, with the default policy. Existing keys and secrets keep their current material and version.\n")
	}
	if len(r.Skipped) > 0 {
		w.printf("Skipped, because they may have been destroyed on purpose. --include-undecided restores them:\n")
	}
	for _, arn := range r.Skipped {
		w.printf("  %s\n", arn)
	}
	if len(r.Refused) > 0 {
		w.printf("Not restored. Remove the cause, and repeat the command:\n")
	}
	for _, refused := range r.Refused {
		w.printf("  %s: %s\n", refused.ARN, refused.Reason)
	}
	if slices.ContainsFunc(r.Refused, isParameterConflict) {
		w.printf("If you save a parameter's values and delete it to make room for the source's, add --include-undecided.\n")
	}
	w.groups(r.Items, changeItems, undecidedChanges, revocationItems)
	r.printKeysToEnable(w)
	w.handOvers(r.toHandOver)
	if len(r.Skipped) > 0 {
		w.printf(undecidedAdvice)
	}
	isStuck := len(r.Resources) == 0 && len(r.Skipped)+len(r.Refused) > 0
	if isStuck && slices.ContainsFunc(r.Refused, mayWorkLater) {
		w.printf("Do not discard the source before you have compared it again.\n")
		return w.Flush()
	}
	if setAside := a.setAside(); isStuck && setAside != nil {
		w.printf("Run the commands above, one at a time. Continue only if you need none of the items that were not restored. The source is kept.\n")
		_ = doctor.PrintActions(w, *setAside)
		return w.Flush()
	}
	w.printf("Run the commands above, one at a time. Do not discard the source before you have compared it again.\n")
	_ = doctor.PrintActions(w, a.compareAgain())
	return w.Flush()
}

// mayWorkLater is false for a conflict with the cluster's own writes, which the operator may prefer.
func mayWorkLater(refused RefusedResource) bool {
	isConflict := hasConflictCode(refused.cause) || errors.Is(refused.cause, errOtherValue)
	return !isConflict
}

func isParameterConflict(refused RefusedResource) bool {
	return strings.Contains(refused.ARN, ":ssm:") && hasConflictCode(refused.cause)
}

func hasConflictCode(err error) bool {
	refusal, ok := errors.AsType[*adminclient.Error](err)
	return ok && refusal.Code == awstypes.CodeConflict
}

// noteRestoredKey enables a key only once it has its own policy again, because the default one may allow more.
func (r *RestoreMissingResult) noteRestoredKey(source *fsm.Snapshot, key *fsm.Key) {
	if key.State != awstypes.Enabled || key.Manager != awstypes.ManagerCustomer {
		return
	}
	var commands []string
	if policy, _ := source.View().PolicyText(key.PolicyHash); policy != iam.DefaultKeyPolicy(key.Account) {
		commands = append(commands, compare.PolicyCommand(source, key))
	}
	r.toEnable = append(r.toEnable, append(commands, "kmsd key enable "+safetext.ShellWord(key.ARN())))
}

func (r *RestoreMissingResult) printKeysToEnable(w listWriter) {
	if len(r.toEnable) > 0 {
		w.printf("These keys were enabled in the source. Nothing under them can be decrypted until you run:\n")
	}
	for _, commands := range r.toEnable {
		w.command(commands...)
	}
}
