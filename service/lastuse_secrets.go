package service

import (
	"context"
	"slices"
	"sync"

	"github.com/kmsd/kmsd/fsm"
)

// secretReadLog holds the first reads of the day of secrets' versions until they are in the
// replicated state. Like lastUseLog, it has this node's reads and those that other nodes sent to it.
type secretReadLog struct {
	// pending maps each fsm.SecretRead to whether the state already had it in the last round. It is
	// kept for one more round, for calls that are decided from an older View.
	pending sync.Map
}

func (l *secretReadLog) add(reads ...fsm.SecretRead) {
	for _, read := range reads {
		if _, ok := l.pending.Load(read); !ok {
			l.pending.Store(read, false)
		}
	}
}

func (l *secretReadLog) empty() bool {
	for range l.pending.Range {
		return false
	}
	return true
}

// unreplicated returns the reads that the state lacks, and forgets the others.
func (l *secretReadLog) unreplicated(view *fsm.View) (reads []fsm.SecretRead) {
	for key, replicated := range l.pending.Range {
		switch read := key.(fsm.SecretRead); {
		case read.ChangesState(view):
			reads = append(reads, read)
		case replicated.(bool):
			l.pending.Delete(key)
		default:
			l.pending.Store(key, true)
		}
	}
	return reads
}

// NoteSecretRead notes that the call reads a version of a secret. The date reaches the replicated
// state in the background, at most once a day.
func (r *Request) NoteSecretRead(s *fsm.Secret, versionID string) {
	if today := r.Now - r.Now%dayMillis; r.View.SecretAccess(s).DayOf(versionID) < today {
		r.service.secretReads.add(fsm.SecretRead{Secret: s.Ref(), VersionID: versionID, Day: today})
	}
}

// LastSecretRead returns the day on which a version was last read, or 0. It includes today's reads
// on this node that are not replicated yet.
func (r *Request) LastSecretRead(s *fsm.Secret, versionID string) int64 {
	today := r.Now - r.Now%dayMillis
	if _, ok := r.service.secretReads.pending.Load(fsm.SecretRead{Secret: s.Ref(), VersionID: versionID, Day: today}); ok {
		return today
	}
	return r.View.SecretAccess(s).DayOf(versionID)
}

// replicateSecretReads is like replicateLastUse, for the reads of secrets.
func (s *Service) replicateSecretReads(ctx context.Context) error {
	if s.secretReads.empty() {
		return nil
	}
	view, err := s.cluster.View(ctx)
	if err != nil {
		return err
	}
	for reads := range slices.Chunk(s.secretReads.unreplicated(view), fsm.MaxSecretReads) {
		if err := s.proposeOrForward(ctx, &fsm.RecordSecretReads{Entries: reads}, forwardedCall{SecretReads: reads}); err != nil {
			return err
		}
	}
	return nil
}
