package cluster

import (
	"log/slog"
	"sync"
	"sync/atomic"
)

// These are the exit codes for fatal conditions.
const (
	// ExitUndecodable means that a log entry or snapshot cannot be applied, or that this node's
	// state differs from a majority's and cannot be rebuilt. A restart does not help.
	ExitUndecodable = 70
	// ExitRestart means that this process cannot continue, but a restart may help.
	ExitRestart = 75
)

// fatalState records the first fatal condition of a node.
type fatalState struct {
	log    *slog.Logger
	once   sync.Once
	failed atomic.Bool
	done   chan struct{}
	code   int   // written before done is closed
	err    error // written before done is closed
	// stopServing revokes this node's right to serve. It runs before done is closed.
	stopServing func()
}

func newFatalState(log *slog.Logger, drop func()) *fatalState {
	return &fatalState{log: log, done: make(chan struct{}), stopServing: drop}
}

// refuse makes the node reject all further calls. The caller must then call fail.
func (f *fatalState) refuse() {
	f.failed.Store(true)
	f.stopServing()
}

// fail makes the node reject all further calls and records the reason. Only the first call has an
// effect.
func (f *fatalState) fail(code int, err error) {
	f.once.Do(func() {
		f.refuse()
		f.code, f.err = code, err
		if code == 0 {
			f.log.Info("this node is exiting", "why", err)
		} else {
			f.log.Error("fatal condition: this node stops serving", "exit_code", code, "err", err)
		}
		close(f.done)
	})
}

// An ExitError is returned by Open for a fatal condition. The process should exit with its code.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }
func (e *ExitError) Unwrap() error { return e.Err }

// Fatal returns a channel that is closed when the node has failed. The node then serves no more
// calls, and the process should exit with the code from FatalError.
func (n *Node) Fatal() <-chan struct{} { return n.fatal.done }

// FatalError returns the exit code and the reason why Fatal was closed, or 0 and nil while it is
// open. With ErrLeft and ErrRemoved the code is 0, because nothing has failed: the node is just no
// longer a member. The error never contains the bytes of a log entry.
func (n *Node) FatalError() (code int, err error) {
	select {
	case <-n.fatal.done:
		return n.fatal.code, n.fatal.err
	default:
		return 0, nil
	}
}
