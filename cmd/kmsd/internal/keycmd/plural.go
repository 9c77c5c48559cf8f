package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// parallelChanges is the number of keys that change at once.
	parallelChanges = 16
	// changeWait is how long a call is repeated while the cluster throttles it or is unavailable.
	changeWait       = 2 * time.Minute
	progressInterval = 5 * time.Second
)

// A pluralChange is what a command does to each of many keys.
type pluralChange struct {
	// verb and done name the change, as in "disable" and "Disabled".
	verb, done string
	// plan returns the calls that a key needs, or the reason why it cannot change. It must give the same answer twice.
	plan func(k *admin.InventoryKey) (steps []updateStep, obstacle string)
	// needs is an action whose facts the change depends on, besides kms:DescribeKey.
	needs string
	// warn, if set, returns lines for the question about the keys that will change.
	warn func(keys []*admin.InventoryKey) []string
	// command returns the same command for another argument. Only a change that takes a prefix needs it.
	command func(argument string) safetext.Command
	// resume, if set, returns the command that continues the run, because repeating it would change keys twice.
	resume func(selected []admin.InventoryKey) safetext.Command
	// listsKeys reserves standard output for the keys that have or may have changed.
	listsKeys bool
}

// pluralResult is what --json prints for many keys. A command can read it from standard input.
type pluralResult struct {
	// Keys have changed, or may have.
	Keys []keyReference `json:"keys"`
	// Unchanged counts the keys that needed nothing, and Skipped those of a prefix that cannot change.
	Unchanged int `json:"unchanged"`
	Skipped   int `json:"skipped"`
	Failed    int `json:"failed"`
	// Unknown counts the failures that may have taken effect. Their keys are in Keys.
	Unknown  int `json:"unknown"`
	NotTried int `json:"notTried"`
}

type keyReference struct {
	ARN string `json:"keyArn"`
}

// A pluralRun applies a pluralChange to the keys of a command.
type pluralRun struct {
	pluralChange
	*manyKeys
	std *cli.Streams

	mu           sync.Mutex // guards the following, and the output
	result       pluralResult
	changed      int
	lastProgress time.Time
}

// changeAll asks once, and changes the keys. It decides from the inventory, so each key costs only its writes.
func (c *manyKeys) changeAll(ctx context.Context, std *cli.Streams, change pluralChange) error {
	s, err := c.selectKeys(ctx, std, change.command)
	if err != nil {
		return err
	}
	r := &pluralRun{pluralChange: change, manyKeys: c, std: std, result: pluralResult{Keys: []keyReference{}}}
	todo, notes := r.choose(s)
	if err := r.confirm(todo, notes); err != nil {
		return err
	}
	advice := "To finish, run the same command again"
	if r.resume != nil && len(todo) > 0 {
		advice = "To continue if this stops early"
		if c.readsInput() {
			advice += ", with the same input"
		}
		advice += ": " + c.withTarget(std, r.resume(s.keys)).String()
		fmt.Fprintln(std.Err, advice) // the process may be killed
	}
	// A closed terminal must not end the process before it has reported the calls that are running.
	ctx, stop := std.UntilHangup(ctx)
	defer stop()
	r.result.NotTried, r.lastProgress = len(todo), time.Now()
	retrier := transfer.NewRetrier(std, "the cluster", changeWait)
	_, stopped := kmsclient.ReadEach(parallelChanges, todo, func(k *admin.InventoryKey) (none struct{}, err error) {
		if ctx.Err() != nil {
			return none, cli.ErrInterrupted
		}
		partly, err := r.changeKey(ctx, s.client, retrier, k)
		return none, r.record(k, partly, err)
	})
	if stopped == nil && ctx.Err() != nil && r.result.Failed > 0 {
		stopped = cli.ErrInterrupted
	}
	return r.finish(stopped, advice)
}

// choose returns the keys that will change, and notes on the others. A key that cannot change is a failure only if
// the user has named it, because a prefix also has the keys of erased customers.
func (r *pluralRun) choose(s *selection) (todo []*admin.InventoryKey, notes []string) {
	for _, name := range s.missing {
		r.fail(name, errors.New("not found among the keys that you may list in this Region"))
	}
	skipped := map[string]int{}
	for i := range s.keys {
		k := &s.keys[i]
		steps, obstacle := r.plan(k)
		switch {
		case k.State == "":
			r.fail(nameOf(k), errors.New("no permission: kms:DescribeKey"))
		case slices.Contains(k.Denied, r.needs):
			r.fail(nameOf(k), errors.New("no permission: "+r.needs))
		case obstacle != "" && r.readsInput():
			r.fail(nameOf(k), fmt.Errorf("cannot %s a key that is %s", r.verb, obstacle))
		case obstacle != "":
			skipped[obstacle]++
			r.result.Skipped++
		case len(steps) == 0:
			r.result.Unchanged++
		default:
			todo = append(todo, k)
		}
	}
	for _, obstacle := range slices.Sorted(maps.Keys(skipped)) {
		notes = append(notes, fmt.Sprintf("Skipped, because they are %s: %d.", obstacle, skipped[obstacle]))
	}
	return todo, counted(notes, "Left out, because you may not read their tags", s.unreadable)
}

// counted adds a line with a number, unless that is 0.
func counted(lines []string, label string, n int) []string {
	if n == 0 {
		return lines
	}
	return append(lines, fmt.Sprintf("%s: %d.", label, n))
}

func (r *pluralRun) confirm(todo []*admin.InventoryKey, notes []string) error {
	lines := []string{fmt.Sprintf("Keys to %s: %d. Keys that need nothing: %d.", r.verb, len(todo), r.result.Unchanged)}
	if r.warn != nil && len(todo) > 0 {
		lines = append(lines, r.warn(todo)...)
	}
	question := strings.Join(append(lines, notes...), "\n")
	cannotAsk := r.readsInput() && !r.std.Interactive()
	if !r.Yes && len(todo) > 0 && !cannotAsk {
		return r.Ask(r.std, question)
	}
	fmt.Fprintln(r.std.Err, question)
	if !r.Yes && len(todo) > 0 {
		return cli.Usagef("not confirmed, nothing was done\nStandard input has the keys, so it cannot have an answer: pass --yes")
	}
	return nil
}

// changeKey makes a key's calls until one fails. partly reports whether any has succeeded.
func (r *pluralRun) changeKey(ctx context.Context, client *kmsclient.Client, retrier *transfer.Retrier, k *admin.InventoryKey) (partly bool, err error) {
	steps, _ := r.plan(k)
	for i, step := range steps {
		_ = retrier.Do(ctx, func() error { // after an interrupt, its own error lacks the call's outcome
			err = client.Call(ctx, step.action, step.in, nil)
			return err
		})
		if err != nil {
			return i > 0, err
		}
	}
	return true, nil
}

// record reports a key's outcome at once, so that it survives the process. It returns an error if the run must stop.
func (r *pluralRun) record(k *admin.InventoryKey, partly bool, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.NotTried--
	unknown := kmsclient.OutcomeOf(err) == kmsclient.Unknown
	if unknown {
		r.result.Unknown++
	}
	if err != nil {
		r.fail(nameOf(k), err)
	} else {
		r.changed++
	}
	if partly || unknown {
		r.result.Keys = append(r.result.Keys, keyReference{k.KeyARN})
		if err := r.list(k); err != nil {
			return err
		}
	}
	if time.Since(r.lastProgress) >= progressInterval && !r.std.AwaitsCode() {
		r.lastProgress = time.Now()
		r.say("%s %s so far, %d to go.", r.done, plural.Counted(r.changed, "key"), r.result.NotTried)
	}
	if kmsclient.AffectsAllKeys(err) || kmsclient.Code(err) == awstypes.CodeValidation {
		return err
	}
	return nil
}

func (r *pluralRun) list(k *admin.InventoryKey) error {
	if !r.listsKeys || r.JSON {
		return nil
	}
	err := r.std.Printf("%s\n", k.KeyARN)
	if err != nil {
		r.say("Missing from the output: %s", k.KeyARN)
	}
	return err
}

func (r *pluralRun) finish(stopped error, advice string) (err error) {
	summary := r.done + " " + plural.Counted(r.changed, "key") + "."
	if r.listsKeys && !r.JSON {
		r.say("%s", summary)
	} else {
		err = r.Report(r.std, r.result, "%s", summary)
	}
	stopped = cmp.Or(stopped, err)
	if r.result.Failed+r.result.NotTried == 0 {
		return stopped
	}
	problem := plural.Counted(r.result.Failed, "key") + " failed"
	if r.result.Unknown > 0 {
		problem += fmt.Sprintf(" (%d with an unknown outcome)", r.result.Unknown)
	}
	if stopped != nil {
		problem = fmt.Sprintf("%v\nStopped early: %s, %d not tried", stopped, problem, r.result.NotTried)
	}
	if r.listsKeys && len(r.result.Keys) > 0 {
		advice += ", and keep both outputs: each lists only the keys of its own run"
	}
	code := cli.ExitFailed
	if r.result.Unknown > 0 {
		code = cli.ExitUnknown
	}
	return &cli.ExitError{Code: code, Err: fmt.Errorf("%s\n%s", problem, advice)}
}

func (r *pluralRun) fail(name string, err error) {
	r.result.Failed++
	r.say("kmsd: %s: %s", name, transfer.Summary(err))
}

// say prints a line to standard error, on which the change does not depend.
func (r *pluralRun) say(format string, args ...any) {
	_ = safetext.Fprintf(r.std.Err, format+"\n", args...)
}

func nameOf(k *admin.InventoryKey) string {
	if len(k.Aliases) == 0 {
		return k.KeyID
	}
	return k.KeyID + " (" + cli.KeyName(k.Aliases[0]) + ")"
}
