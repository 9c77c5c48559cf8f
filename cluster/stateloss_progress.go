package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// fileProgress is the file in which this node records the other members' progress.
	fileProgress = "seen.json"
	// progressTimeout is how long the progress exchange waits for further replies after the first. At
	// startup, the node does not participate in Raft until the exchange is done. This adds no delay,
	// because Raft waits longer than this for a leader.
	progressTimeout = time.Second
	// firstReplyTimeout bounds one attempt to get a first reply at startup. It is enough for slow links and disks.
	firstReplyTimeout = 8 * time.Second
)

// A peerProgress describes a member's Raft progress, according to its own files or to another
// member's records.
type peerProgress struct {
	// Starts is the member's start count. Process is the random ID of the process with that count,
	// or 0 if it is unknown.
	Starts  uint64 `cbor:"1,keyasint" json:"starts"`
	Process uint64 `cbor:"2,keyasint,omitempty" json:"process,omitempty"`
	// Term is the member's current term, and Index is a log entry that it had. Other members record
	// only committed entries, because a leader may replace any other entry.
	Term  uint64 `cbor:"3,keyasint,omitempty" json:"term,omitempty"`
	Index uint64 `cbor:"4,keyasint,omitempty" json:"index,omitempty"`
	// Forgotten is set if the member has lost state and is starting with empty files. Term and
	// Index are then its former values and no longer prove anything.
	Forgotten bool `cbor:"5,keyasint,omitempty" json:"forgotten,omitempty"`
}

// A progressReply is the reply to a starting member.
type progressReply struct {
	You peerProgress `cbor:"1,keyasint"` // the responder's record of the requester
	Me  peerProgress `cbor:"2,keyasint"`
}

// missingFrom compares a member's own progress m with another member's record of it. It describes
// what is missing from the member's disk, or returns "" if nothing is.
func (m peerProgress) missingFrom(known peerProgress) string {
	switch {
	case known.Starts > m.Starts, known.Starts == m.Starts && known.Process != m.Process && known.Process != 0:
		return fmt.Sprintf("it has started %d times, but the disk records %d", known.Starts, m.Starts-1)
	case known.Forgotten:
		return ""
	case known.Term > m.Term:
		return fmt.Sprintf("it was in term %d, but the disk records term %d", known.Term, m.Term)
	case known.Index > m.Index:
		return fmt.Sprintf("it had log entry %d, but the log on disk ends at %d", known.Index, m.Index)
	}
	return ""
}

// A progressTracker records the progress of the other members. It is safe for concurrent use.
type progressTracker struct {
	dir dataDir
	// writeMu is held while the file is written. mu must not be held during the write, because
	// every heartbeat reply needs it.
	writeMu sync.Mutex
	mu      sync.Mutex
	peers   map[string]peerProgress // guarded by mu
}

func openProgressTracker(dir dataDir, log *slog.Logger) (*progressTracker, error) {
	w := &progressTracker{dir: dir, peers: map[string]peerProgress{}}
	if err := dir.readJSON(fileProgress, &w.peers); errors.Is(err, errMalformed) {
		log.Warn("the record of the other members' progress is damaged and was reset: check the disk", "err", err)
		clear(w.peers)
		return w, w.save()
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return w, nil
}

// note records the progress in a member's heartbeat reply. The file is written only if the start
// count has changed, so heartbeats normally cause no disk write.
func (w *progressTracker) note(id string, m peerProgress) error {
	if _, changed := w.learn(id, m); !changed {
		return nil
	}
	return w.save()
}

// noteClaim records the progress that a member reports at startup, and returns the previous record.
func (w *progressTracker) noteClaim(id string, m peerProgress) (before peerProgress, err error) {
	before, changed := w.learn(id, m)
	if !changed && m.Index <= before.Index {
		return before, nil
	}
	return before, w.save()
}

func (w *progressTracker) save() error {
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	w.mu.Lock()
	all := maps.Clone(w.peers)
	w.mu.Unlock()
	return w.dir.writeChecked(fileProgress, all)
}

// learn updates a member's record in memory and returns the previous one. changed reports whether
// the member has restarted, has lost state or has recovered from a state loss.
func (w *progressTracker) learn(id string, m peerProgress) (before peerProgress, changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before = w.peers[id]
	if m.Starts < before.Starts {
		return before, false
	}
	next := m
	if !m.Forgotten && !before.Forgotten {
		next.Term, next.Index = max(m.Term, before.Term), max(m.Index, before.Index)
	}
	if before.Process != 0 && m.Starts == before.Starts { // a repeated request must find the same evidence
		next.Process = before.Process
	}
	w.peers[id] = next
	return before, m.Starts != before.Starts || m.Forgotten != before.Forgotten
}

// hasStarted reports whether a member is known to have run.
func (w *progressTracker) hasStarted(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.peers[id].Starts > 0
}

// withStateLoss returns the members that are known to have lost state.
func (w *progressTracker) withStateLoss() map[string]peerProgress {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := maps.Clone(w.peers)
	maps.DeleteFunc(out, func(_ string, m peerProgress) bool { return !m.Forgotten })
	return out
}

// answerProgress replies to a starting member with this node's record of its progress.
func (n *Node) answerProgress(from string, body []byte) (peernet.Status, []byte) {
	var claim peerProgress
	if err := decodeCBOR(body, &claim); err != nil {
		return statusFailed, nil
	}
	known, err := n.progress.noteClaim(from, claim)
	if err != nil {
		n.log.Error("cannot store a member's start count", "member", from, "err", err)
	}
	if n.stateLoss.Load() != nil && n.history.HasCut() {
		known = peerProgress{} // it is from another history, which this node cannot show without its state
	}
	return statusOK, encodeCBOR(progressReply{You: known, Me: n.ownProgress()})
}

// ownProgress returns this node's progress according to its own files.
func (n *Node) ownProgress() peerProgress {
	m := peerProgress{Starts: n.startCount, Process: n.processID}
	if l := n.stateLoss.Load(); l != nil {
		m.Term, m.Index, m.Forgotten = l.Term, l.Index, true
		return m
	}
	m.Term, m.Index = n.raft.CurrentTerm(), n.raft.LastIndex()
	return m
}

// exchangeProgress reports this node's progress to the other members and returns their previous
// records of it. It returns none if the timeout passes before the first reply. Members that refuse
// the request are left out.
//
// The node reports its applied index rather than its last log index. A leader may truncate the
// entries in between, and an intact disk would then appear to have been rolled back.
func (n *Node) exchangeProgress(timeout time.Duration) map[string]progressReply {
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	deadline := time.AfterFunc(timeout, cancel)
	defer deadline.Stop()
	claim := n.ownProgress()
	if !claim.Forgotten {
		claim.Index = n.applied.Load()
	}
	type answer struct {
		id string
		r  *progressReply
	}
	others := n.peers.otherIDs()
	answers := make(chan answer, len(others))
	for _, id := range others {
		n.work.Go(func() { answers <- answer{id, n.exchangeProgressWith(ctx, id, encodeCBOR(claim))} })
	}
	out := map[string]progressReply{}
	for range others {
		if a := <-answers; a.r != nil {
			if len(out) == 0 {
				deadline.Reset(progressTimeout)
			}
			out[a.id] = *a.r
		}
	}
	return out
}

func (n *Node) exchangeProgressWith(ctx context.Context, id string, claim []byte) *progressReply {
	for delay := forwardRetryDelay; ; delay = min(2*delay, progressTimeout/4) {
		status, body, _, err := n.callPool.Call(ctx, id, kindProgress, claim, false)
		if err == nil {
			r := new(progressReply)
			if status != statusOK || decodeCBOR(body, r) != nil {
				return nil
			}
			return r
		}
		if !sleep.For(ctx, delay) {
			return nil
		}
	}
}
