package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
)

// ErrStopBefore is returned by Recover if StopBefore is not an entry that it may drop.
var ErrStopBefore = errors.New("the recovery cannot stop before that log entry")

// An entryError is the failure of a log entry during a replay.
type entryError struct {
	index uint64
	err   error
}

func (e *entryError) Unwrap() error { return e.err }

func (e *entryError) Error() string { return e.err.Error() }

// adviseStopBefore adds advice to the error of a replay that has failed at an entry that can be dropped.
func adviseStopBefore(err error) error {
	if e, ok := errors.AsType[*entryError](err); ok && e.isDroppable() {
		return fmt.Errorf("%w. If every node fails at this entry, kmsd recover --stop-before %d recovers the state before it", err, e.index)
	}
	return err
}

// isDroppable reports whether the entry itself is at fault. It is not if it needs a newer release.
func (e *entryError) isDroppable() bool {
	causes := []error{fsm.ErrPanic, fsm.ErrInconsistent, fsm.ErrUndecodable, kmscrypto.ErrOpen}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(e.err, cause) })
}

// DroppedEntries describes the end of a log that a recovery leaves out.
type DroppedEntries struct {
	First, Last uint64
	// Since is when the leader appended the first one, or zero if that is unknown.
	Since time.Time
	// Cause is the error of the first one.
	Cause string
	// Commands counts the entries by the name of their command. Raft's own entries are not counted.
	Commands map[string]int
}

// replayBefore replays a stopped node's files into its own machine, up to the entry before first. That
// must be the entry at which a complete replay fails. If first is 0, it replays everything.
func replayBefore(n *Node, first uint64) (term uint64, dropped *DroppedEntries, err error) {
	if first != 0 {
		if dropped, err = findDropped(n, first); err != nil {
			return 0, nil, err
		}
	}
	a := n.applier()
	a.stopBefore = first
	term, err = n.replay(a)
	return term, dropped, adviseStopBefore(err)
}

func findDropped(n *Node, first uint64) (*DroppedEntries, error) {
	a := scratchApplier(n)
	_, err := n.replay(a)
	failure, isEntryError := errors.AsType[*entryError](err)
	switch {
	case err == nil:
		return nil, fmt.Errorf("%w: every entry can be applied", ErrStopBefore)
	case !isEntryError:
		return nil, err
	case failure.index != first || !failure.isDroppable():
		return nil, fmt.Errorf("%w: %w", ErrStopBefore, adviseStopBefore(err))
	}
	d := &DroppedEntries{First: first, Cause: failure.err.Error(), Commands: map[string]int{}}
	if d.Last, err = n.logs.LastIndex(); err != nil {
		return nil, err
	}
	for i := first; i <= d.Last; i++ {
		var entry raft.Log
		if err := n.logs.GetLog(i, &entry); err != nil {
			return nil, fmt.Errorf("log entry %d: %w", i, err)
		}
		if i == first {
			d.Since = entry.AppendedAt.UTC()
		}
		if entry.Type == raft.LogCommand {
			h, _, _ := a.keyring.OpenEntry(entry.Data) // the header is readable even if the rest is not
			d.Commands[fsm.Command{Type: fsm.Type(h.Type), Version: h.Version}.Name()]++
		}
	}
	return d, nil
}
