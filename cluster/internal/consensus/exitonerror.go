package consensus

import (
	"errors"
	"runtime"

	"github.com/hashicorp/raft"
)

var errStore = errors.New("the store of Raft failed")

// exitOnError calls start, which must start Raft with the stores that it is passed. These wrap log and
// vars, and never return an error. A storage error is fatal for the node, and Raft must not handle
// it: Raft panics when it cannot write its term, and continues after most other errors. So on an
// error, the wrappers exit the calling goroutine instead of returning. Its deferred calls run, so
// that a leader steps down immediately and a follower rejects the pending request.
//
// exitOnError itself always returns. The node's own goroutines use the original log and vars, and do
// receive the errors.
func exitOnError(log raft.LogStore, vars raft.StableStore, start func(raft.LogStore, raft.StableStore) error) error {
	done := make(chan error, 1)
	go func() {
		err := errStore // unless start returns
		defer func() { done <- err }()
		err = start(exitingLog{log}, exitingVars{vars})
	}()
	return <-done
}

// exitingLog is the log store that Raft uses. It exits the calling goroutine on an error.
type exitingLog struct{ raft.LogStore }

// IsMonotonic implements raft.MonotonicLogStore. Otherwise a follower whose log conflicts with a snapshot
// would keep the conflicting entries and request the snapshot forever (hashicorp/raft#697).
func (s exitingLog) IsMonotonic() bool { return true }

func (s exitingLog) FirstIndex() (uint64, error) {
	i, err := s.LogStore.FirstIndex()
	return i, exitIf(err)
}

func (s exitingLog) LastIndex() (uint64, error) {
	i, err := s.LogStore.LastIndex()
	return i, exitIf(err)
}

func (s exitingLog) GetLog(index uint64, log *raft.Log) error {
	return exitIf(s.LogStore.GetLog(index, log))
}

func (s exitingLog) StoreLog(log *raft.Log) error     { return exitIf(s.LogStore.StoreLog(log)) }
func (s exitingLog) StoreLogs(logs []*raft.Log) error { return exitIf(s.LogStore.StoreLogs(logs)) }
func (s exitingLog) DeleteRange(first, last uint64) error {
	return exitIf(s.LogStore.DeleteRange(first, last))
}

// exitingVars is like exitingLog, for the term and the vote.
type exitingVars struct{ raft.StableStore }

func (s exitingVars) Set(key, val []byte) error { return exitIf(s.StableStore.Set(key, val)) }
func (s exitingVars) SetUint64(key []byte, val uint64) error {
	return exitIf(s.StableStore.SetUint64(key, val))
}

// exitIf exits the goroutine if there is an error. A missing entry is not an error here.
func exitIf(err error) error {
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		runtime.Goexit()
	}
	return err
}
