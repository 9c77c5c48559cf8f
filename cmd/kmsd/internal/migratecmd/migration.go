package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

const (
	// workers bounds the calls in flight, and the items whose values are in memory.
	workers          = 8
	progressInterval = 5 * time.Second
)

// A source is only read.
type source interface {
	fmt.Stringer
	list(ctx context.Context) ([]*entry, error)
	// needsList reports whether list includes values of a kind.
	needsList(kind string) bool
	// locator returns a function that gives the beginning of an item's location, or "" if list would not show
	// that the item exists. listed is the result of list.
	locator(ctx context.Context, listed []*entry) (func(kind, name string) string, error)
	// read returns nil if the item no longer exists.
	read(ctx context.Context, e *entry) (*item, error)
	// argumentsFor returns the end of a command line that selects one entry. Nothing may follow it.
	argumentsFor(e *entry) string
}

type migration struct {
	warnedUntagged sync.Once

	*options
	std    *cli.Streams
	source source
	target *store
	// Either key is the ARN of --key, or keys is set.
	key  string
	keys *keyPlan
}

func (m *migration) run(ctx context.Context, from source) error {
	m.source = from
	fmt.Fprintf(m.std.Err, "Planning the copy from %s to %s.\n", from, m.target)
	entries, err := m.plan(ctx)
	if err != nil {
		return fmt.Errorf("nothing was copied: %w", err)
	}
	if len(entries) == 0 {
		return errors.New("the source has nothing to copy: write names without * and paths without data/, and check the Region or namespace")
	}
	if err := m.printPlan(entries); err != nil {
		return err
	}
	if aws, isAWS := from.(*awsSource); isAWS && m.keys == nil {
		m.warnOfOneKey(ctx, aws, entries)
	}
	m.warnOfPolicies(entries)
	if !m.DryRun {
		if err := m.carryOut(ctx, entries); err != nil {
			return err
		}
	}
	if n := count(entries, statusRefused) + count(entries, statusFailed); n > 0 {
		return fmt.Errorf("%d of %d cannot be copied, for the reasons above%s%s", n, len(entries), outdatedNames(entries), m.findAdvice(entries))
	}
	if names := outdatedNames(entries); m.DryRun && names != "" {
		fmt.Fprintln(m.std.Err, names)
	}
	return nil
}

// findAdvice says how to see the plan's advice again, if the result has been printed below it.
func (m *migration) findAdvice(entries []*entry) string {
	hasAdvice := slices.ContainsFunc(entries, func(e *entry) bool { return e.Status == statusRefused && len(e.Remedies) > 0 })
	if m.JSON || !hasAdvice || count(entries, statusCopied) == 0 {
		return ""
	}
	return "\nRun the same command again to see what to do about them"
}

// carryOut asks for confirmation, unless it only tags equal values, and then writes.
func (m *migration) carryOut(ctx context.Context, entries []*entry) (err error) {
	pending := where(entries, (*entry).writes)
	if len(pending) > 0 {
		question := fmt.Sprintf("%d of %d will be copied", len(pending), len(entries))
		if m.key != "" {
			question += ", under " + m.key
		}
		if err := m.Ask(m.std, question+"."); err != nil {
			return err
		}
		err = m.copyKeys(ctx, entries)
	}
	if err == nil {
		values := where(entries, func(e *entry) bool { return e.Kind != kindKey && (e.writes() || e.needsTags()) })
		err = m.each(ctx, "Copied", statusFailed, values, m.copy)
	}
	if len(pending) > 0 || count(entries, statusFailed) > 0 {
		err = cmp.Or(err, m.printResult(entries))
	}
	if err != nil {
		return &cli.ExitError{Code: cli.ExitFailed, Err: fmt.Errorf("%w%s\nRun the same command again to continue", err, outdatedNames(entries))}
	}
	return nil
}

// each processes entries concurrently and reports its progress. An error gives its entry the status
// failure, unless it affects all entries.
func (m *migration) each(parent context.Context, verb, failure string, entries []*entry, process func(context.Context, *entry) error) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	var next, done atomic.Int64
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(entries)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				if err := process(ctx, entries[i]); affectsAll(err) {
					entries[i].fail(failure, err)
					cancel(fmt.Errorf("%q: %w", entries[i].Source, err))
				} else if err != nil && ctx.Err() == nil {
					entries[i].fail(failure, err)
				}
				done.Add(1)
			}
		})
	}
	finished := make(chan struct{})
	go func() { running.Wait(); close(finished) }()
	for {
		select {
		case <-time.After(progressInterval):
			if !m.std.AwaitsCode() {
				fmt.Fprintf(m.std.Err, "%s %d of %d.\n", verb, done.Load(), len(entries))
			}
		case <-finished:
			if parent.Err() != nil {
				return cli.ErrInterrupted
			}
			return context.Cause(ctx)
		}
	}
}

// affectsAll reports whether the other entries would fail in the same way.
func affectsAll(err error) bool { return transfer.AffectsAll(err) || errors.Is(err, errVaultToken) }
