package service

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// turnTimeout limits the wait for a turn. It is shorter than the cluster's timeout for one attempt.
	turnTimeout = 2 * time.Second
	// maxInLine limits the writes that hold or wait for the turn of one resource.
	maxInLine = 256
)

// errNotMyTurn makes a write wait for its turn and start again.
var errNotMyTurn = fmt.Errorf("%w: another write to the resource is in progress", errConflict)

// writeLines orders the leader's concurrent writes to one resource. Otherwise only one of them would win
// each round of attempts, and the others would run out. Correctness never depends on it: a write
// that gets no turn in time goes ahead, and its preconditions decide.
type writeLines struct {
	mu    sync.Mutex
	byARN map[string]*writeLine
}

type writeLine struct {
	holder  chan struct{} // full while a write has the turn; its senders are served in order
	members int           // guarded by writeLines.mu
}

// turn is one write's place in a line. It lasts for all of the write's attempts.
type turn struct {
	lines *writeLines
	arn   string
	line  *writeLine // nil if the write has not joined one
	held  bool
}

// contendedARN names the line of a write. Of the writes to a key, only those to its policy have one: grants
// do not conflict with each other.
func (r *Request) contendedARN() string {
	if r.op.rule(putKeyPolicy) != nil {
		return r.Keys[0].ARN
	}
	return r.Resource.ARN
}

// ask joins the resource's line, once, and returns errNotMyTurn if the write has to wait.
func (t *turn) ask(arn string) error {
	if t.arn != "" || arn == "" || arn == "*" {
		return nil
	}
	if t.arn, t.line = arn, t.lines.join(arn); t.line == nil {
		return nil
	}
	select {
	case t.line.holder <- struct{}{}:
		t.held = true
		return nil
	default:
		return errNotMyTurn
	}
}

// wait returns when the write has the turn, or has waited long enough.
func (t *turn) wait(ctx context.Context) {
	select {
	case t.line.holder <- struct{}{}:
		t.held = true
	case <-time.After(turnTimeout):
	case <-ctx.Done():
	}
}

func (t *turn) end() {
	if t.held {
		<-t.line.holder
	}
	if t.line != nil {
		t.lines.leave(t.arn)
	}
}

// join returns nil if the line is full.
func (l *writeLines) join(arn string) *writeLine {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byARN == nil {
		l.byARN = map[string]*writeLine{}
	}
	line := l.byARN[arn]
	if line == nil {
		line = &writeLine{holder: make(chan struct{}, 1)}
		l.byARN[arn] = line
	}
	if line.members == maxInLine {
		return nil
	}
	line.members++
	return line
}

func (l *writeLines) leave(arn string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	line := l.byARN[arn]
	if line.members--; line.members == 0 {
		delete(l.byARN, arn)
	}
}
