package fsm

import "slices"

// maxRollbacks limits Cluster.Rollbacks.
const maxRollbacks = 32

// A Rollback records a RestoreState.
type Rollback struct {
	// Index is the log index of the rollback, and To that of its backup. The states between them were
	// discarded. To is 0 if the backup is not in the cluster's history, or if that is unknown.
	Index uint64 `cbor:"1,keyasint"`
	To    uint64 `cbor:"2,keyasint,omitempty"`
	// BackupTime is that of RestoreOptions.
	BackupTime int64 `cbor:"3,keyasint,omitempty"`
}

// Continues reports whether this state has grown from an earlier one by clients' changes, so that whatever it
// lacks was ended. That is false for the other side of a fork, and for a state that a rollback has discarded.
func (s *Snapshot) Continues(earlier *Snapshot) bool {
	return s.Contains(earlier.Position()) && s.View().Meta().continues(earlier.Index())
}

// continues is Continues for a log index of the cluster's history.
func (c *Cluster) continues(index uint64) bool {
	_, discarded := c.discardedBy(index)
	return index != 0 && !discarded
}

// discardedBy follows the current content back through the rollbacks, and returns the one that skips
// a log index. An index before all recorded rollbacks counts as discarded by an unknown one.
func (c *Cluster) discardedBy(index uint64) (_ Rollback, discarded bool) {
	until := ^uint64(0)
	for _, r := range slices.Backward(c.recordedRollbacks()) {
		switch {
		case r.Index > until: // a later rollback has undone this one
		case index >= r.Index, index == r.To:
			return Rollback{}, false
		case index > r.To:
			return r, true
		default:
			until = r.To
		}
	}
	return Rollback{}, true
}

// recordedRollbacks returns the recorded rollbacks. The first entry stands for all that came before the records
// began, and has the Index 0 if there were none.
func (c *Cluster) recordedRollbacks() []Rollback {
	if len(c.Rollbacks) == 0 {
		return []Rollback{{Index: c.Restored}}
	}
	return c.Rollbacks
}

// rollbacksWith returns the value of Rollbacks after a RestoreState at a log index.
func (c *Cluster) rollbacksWith(command *RestoreState, index uint64) []Rollback {
	if command.Revocations == nil {
		return nil
	}
	next := Rollback{Index: index, To: command.Revocations.BackupIndex, BackupTime: command.Options.BackupTime}
	all := append(slices.Clip(c.recordedRollbacks()), next)
	return all[max(0, len(all)-maxRollbacks):]
}
