//go:build netns

package integration_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"
)

// A register is a piece of state that is on or off. One client toggles it, and one client per node
// reads it.
type register struct {
	name string
	// off is the code of the error by which a node says that the register is off.
	off string
	// set switches the register through a node.
	set func(ctx context.Context, at int, v value) error
	// look makes a request that only succeeds if the register is on.
	look func(ctx context.Context, at int) error
	// remove deletes resources that count against a quota. It is nil if there are none.
	remove func(ctx context.Context, at int) error

	mu      sync.Mutex
	history []porcupine.Operation // guarded by mu
}

const (
	// registerLife bounds the length of a history that is checked in one piece.
	registerLife = 10 * time.Second
	// writePause is the interval between writes to a register. readPause is the interval between
	// reads, over all nodes.
	writePause = 30 * time.Millisecond
	readPause  = 15 * time.Millisecond
	// setTimeout is longer than an election.
	setTimeout = 4 * time.Second
	// afterUnknown is how long a register is still read after a write with an unknown outcome. The
	// write may take effect, but must not be undone afterward.
	afterUnknown = 500 * time.Millisecond
	// afterAbandoned is how long a register is still read while an abandoned attempt may arrive. It
	// outlasts a partition and TCP's next retransmission.
	afterAbandoned = 6 * time.Second
)

// readTimeouts are chosen at random. A node that is waiting for a leader takes seconds to respond.
// The short timeouts make requests arrive just as it resumes.
var readTimeouts = []time.Duration{300 * time.Millisecond, time.Second, 3 * time.Second}

// live runs clients on the register until its lifetime is over or ctx is done, and checks their
// history.
func (c *chaos) live(ctx context.Context, r *register) error {
	reading, end := context.WithCancel(ctx)
	defer end()
	var readers sync.WaitGroup
	for at := range c.hosts {
		readers.Go(func() { c.keepReading(reading, r, at) })
	}
	err := c.keepWriting(ctx, r)
	end()
	readers.Wait()
	if err != nil {
		return err
	}
	if r.remove != nil {
		limited, cancel := context.WithTimeout(ctx, setTimeout)
		defer cancel()
		_ = r.remove(limited, rand.IntN(len(c.hosts))) // leftovers are harmless
	}
	return checkHistory(c.artifacts, r.name, r.history)
}

// keepWriting toggles the register until the outcome of a call is unknown. It uses the same node as long
// as that node responds.
func (c *chaos) keepWriting(ctx context.Context, r *register) error {
	w := &retryingWriter{chaos: c, at: rand.IntN(len(c.hosts))}
	next := off
	pace := time.NewTicker(writePause)
	defer pace.Stop()
	for end := c.now() + registerLife; c.now() < end || w.hasAbandoned; {
		began, followsAbandoned := c.now(), w.hasAbandoned
		result, err := w.call(ctx, r, next)
		input := historyInput{next, c.hosts[w.at].m.name}
		switch result {
		case acknowledged:
			c.tally.add(&c.tally.writes)
			r.note(0, input, next, began, c.now())
			if followsAbandoned { // the abandoned attempt would now undo this write
				c.tally.add(&c.tally.abandoned)
				wait(ctx, time.After(afterAbandoned))
				return nil
			}
			next = map[value]value{on: off, off: on}[next]
		case retryable:
			c.tally.add(&c.tally.refused)
		case unknown:
			c.tally.add(&c.tally.unknown)
			r.note(0, input, next, began, never)
			wait(ctx, time.After(afterUnknown))
			return nil
		case denied:
			return fmt.Errorf("%s: setting it %s through %s: %w", r.name, next, input.at, err)
		}
		if !wait(ctx, pace.C) {
			return nil
		}
	}
	return nil
}

// wait returns false when ctx ends first.
func wait(ctx context.Context, tick <-chan time.Time) bool {
	select {
	case <-tick:
		return true
	case <-ctx.Done():
		return false
	}
}

func (c *chaos) keepReading(ctx context.Context, r *register, at int) {
	pace := time.NewTicker(readPause * time.Duration(len(c.hosts)))
	defer pace.Stop()
	for wait(ctx, pace.C) {
		began := c.now()
		limited, cancel := context.WithTimeout(ctx, readTimeouts[rand.IntN(len(readTimeouts))])
		err := r.look(limited, at)
		cancel()
		if ctx.Err() != nil {
			return
		}
		seen := r.seen(err)
		c.tally.read(seen != "")
		if seen != "" {
			r.note(1+at, historyInput{"", c.hosts[at].m.name}, seen, began, c.now())
		}
	}
}

func (r *register) note(client int, d historyInput, v value, called, returned time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history = append(r.history, porcupine.Operation{ClientId: client, Input: d, Output: v, Call: int64(called), Return: int64(returned)})
}

// seen returns the register value that a response implies, or nothing if the node was unavailable
// or did not respond.
func (r *register) seen(err error) value {
	var e smithy.APIError
	switch {
	case err == nil:
		return on
	case !errors.As(err, &e), httpStatus(err) >= http.StatusInternalServerError, isThrottled(err):
		return ""
	case e.ErrorCode() == r.off:
		return off
	}
	return value(e.ErrorCode() + ": " + e.ErrorMessage())
}

func httpStatus(err error) int {
	var answer *awshttp.ResponseError
	if !errors.As(err, &answer) {
		return 0
	}
	return answer.HTTPStatusCode()
}

// writeOutcome is like outcomeOf, but also knows IAM's codes. It relies on the service's guarantee
// that a call had no effect if it was throttled or got status 503.
func writeOutcome(err error) outcome {
	switch status := httpStatus(err); {
	case status == http.StatusServiceUnavailable, isThrottled(err):
		return retryable
	case status >= http.StatusInternalServerError:
		return unknown
	}
	return outcomeOf(err)
}

func isThrottled(err error) bool { return strings.HasPrefix(code(err), "Throttling") }
