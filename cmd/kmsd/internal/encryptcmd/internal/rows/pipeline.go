package rows

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const (
	// window is the most lines that wait for an earlier one, or for the output.
	window           = 256
	flushInterval    = 100 * time.Millisecond
	progressInterval = 5 * time.Second
)

// A job is a line on its way from the input to the output.
type job struct {
	number   int
	row      *row
	finished chan struct{} // closed once result is set
	result
}

// process handles the rows concurrently, and reports and writes them in the order of the input. No call is
// running when it returns.
func process(ctx context.Context, in io.Reader, c Config, handle handler, report *report) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	ordered := make(chan *job, window)
	unhandled := make(chan *job, window)
	go read(ctx, newInput(in), ordered, unhandled) // not awaited, because a read cannot be interrupted
	pace := rate.NewLimiter(cmp.Or(rate.Limit(c.Rate), rate.Inf), 1)
	for range kmsclient.MaxReads {
		workers.Go(func() { work(ctx, unhandled, pace, handle) })
	}
	out := &output{w: cmp.Or(c.Output, io.Discard)}
	err := collect(ctx, ordered, out, report, !c.NoProgress)
	err = cmp.Or(err, out.flush(ctx))
	if err != nil {
		report.printCounts()
	}
	return err
}

// read sends each line to ordered, and those that need calls to unhandled as well.
func read(ctx context.Context, in *input, ordered, unhandled chan<- *job) {
	send := func(to chan<- *job, j *job) {
		select {
		case to <- j:
		case <-ctx.Done():
		}
	}
	for ctx.Err() == nil {
		r, err := in.next()
		if err == io.EOF && ctx.Err() == nil { // Ctrl-C also ends the program that exports
			close(ordered)
			return
		}
		j := &job{number: in.number, row: r, finished: make(chan struct{}), err: err}
		send(ordered, j)
		if err == nil && len(r.ciphertext) > 0 {
			send(unhandled, j)
		} else {
			close(j.finished)
		}
		if stopsRun(err) {
			return
		}
	}
}

func work(ctx context.Context, jobs <-chan *job, pace *rate.Limiter, handle handler) {
	for {
		select {
		case <-ctx.Done():
			return
		case j := <-jobs:
			j.err = pace.Wait(ctx)
			if j.err == nil {
				j.result = handle(ctx, j.row)
			}
			close(j.finished)
		}
	}
}

// collect waits for each job in turn, until the input ends or an error stops the run.
func collect(ctx context.Context, ordered <-chan *job, out *output, report *report, showProgress bool) error {
	flush := time.Tick(flushInterval)
	var progress <-chan time.Time
	if showProgress {
		progress = time.Tick(progressInterval)
	}
	var current *job
	var err error
	for err == nil {
		// A nil channel is never ready, so this waits either for a job or for its result.
		var next <-chan *job
		var finished <-chan struct{}
		if current == nil {
			next = ordered
		} else {
			finished = current.finished
		}
		select {
		case current = <-next:
			if current == nil {
				return nil
			}
		case <-finished:
			err = deliver(ctx, current, out, report)
			current = nil
		case <-flush:
			err = out.flush(ctx)
		case <-progress:
			if !report.std.AwaitsCode() {
				report.printCounts()
			}
		case <-ctx.Done():
			err = cli.ErrInterrupted
		}
	}
	return err
}

// deliver counts a finished job, and writes its row if that has changed.
func deliver(ctx context.Context, j *job, out *output, report *report) error {
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	if stopsRun(j.err) {
		return fmt.Errorf("stopped at line %d: %w", j.number, j.err)
	}
	report.add(j)
	if j.rewrapped == nil {
		return nil
	}
	return out.add(ctx, j.row.withRewrapped(j.rewrapped))
}
