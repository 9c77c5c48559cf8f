// Package rows is the engine of "kmsd rewrap --rows". It reads a table's ciphertexts as JSON Lines, and moves
// them to another key or service. It keeps no state between runs, and its memory does not grow with the table.
//
// Trust: whoever can write to the table chooses the ciphertexts and their contexts. A header only selects whom
// to ask: the key that a service reports decides where a row may go, so that a planted ciphertext reaches no
// key of other readers. Errors quote no ciphertext, because a column may hold plaintext by mistake.
package rows

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/text/plural"
)

// Config describes a run.
type Config struct {
	Target *kmsclient.Client
	// BetweenServices is set if the rows come from another service. Source is that service, or nil for Check.
	BetweenServices bool
	Source          *kmsclient.Client
	// FromKey and Key are as the user has typed them. Both are set, or neither.
	FromKey, Key string
	// Rate limits the rows per second, unless it is 0.
	Rate int
	// Output receives the changed rows. It is nil for a dry run and for Check.
	Output     io.Writer
	NoProgress bool

	isCheck bool
}

// A result is the outcome for one row. If the row is neither done nor failed, the table still needs an update.
type result struct {
	done      bool
	key       string // the ARN of the key that has opened the row, if any has
	newKey    string
	rewrapped []byte
	err       error
}

// A handler makes the calls for one row. It is called concurrently.
type handler func(context.Context, *row) result

// Rewrap writes a new ciphertext for each row of standard input that needs one.
func Rewrap(ctx context.Context, std *cli.Streams, c Config) error {
	report := newReport(std, "rewrapped")
	if c.Output == nil {
		report.verb = "to rewrap"
	}
	report.showsKeys = true
	if err := run(ctx, std, c, report); err != nil {
		return err
	}
	report.printCounts()
	if report.Failed > 0 {
		return cli.Summaryf(report.lastFailure, "%s failed", plural.Counted(report.Failed, "row"))
	}
	return nil
}

// Check prints the Counts of standard input, and fails unless the move is complete.
func Check(ctx context.Context, std *cli.Streams, c Config) error {
	if c.Key == "" && c.BetweenServices {
		fmt.Fprintln(std.Err, "Any key of the target counts as done. Before you disable one of them, check with --from-key OLD --key NEW.")
	} else if c.Key == "" {
		fmt.Fprintln(std.Err, "The current material of any key counts as done. Before you disable a whole key, check with --from-key OLD --key NEW.")
	}
	c.isCheck = true
	report := newReport(std, "remaining")
	if err := run(ctx, std, c, report); err != nil {
		return err
	}
	if err := std.JSON(report.Counts); err != nil {
		return err
	}
	switch {
	case report.Remaining+report.Failed > 0:
		return cli.Summaryf(report.lastFailure, "the move is not complete: %d remaining, %d failed", report.Remaining, report.Failed)
	case report.Done == 0:
		return errors.New("the input has no ciphertext: check the export")
	}
	return nil
}

func run(ctx context.Context, std *cli.Streams, c Config, report *report) error {
	target := newService(std, "the target", c.Target, &report.calls)
	var handle handler
	var err error
	switch {
	case !c.BetweenServices:
		handle, err = prepareInside(ctx, c, target)
	case c.Source == nil:
		handle, err = prepareCheck(ctx, c, target)
	default:
		handle, err = prepareBetween(ctx, c, newService(std, "the source", c.Source, &report.calls), target)
	}
	if err != nil {
		return err
	}
	keepsKeys := !c.BetweenServices && c.Key == "" // new material changes no key's ARN
	if c.isCheck || !keepsKeys {
		handle = checkingContextKey(handle)
	}
	return process(ctx, std.In, c, handle, report)
}

// stopsRun reports whether the following rows would fail in the same way.
func stopsRun(err error) bool {
	return err != nil && (errors.Is(err, errInput) || errors.Is(err, cli.ErrInterrupted) || transfer.AffectsAll(err))
}
