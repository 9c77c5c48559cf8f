package cluster

import (
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// A Survey describes what a running node's disk holds, even if no leader has let it apply that.
type Survey struct {
	// State is the applied state or, without a leader, the state at the end of the log.
	State *fsm.Snapshot
	// Position is where the node's copy of the history ends, or zero if that is unknown.
	Position fsm.Position
	// Addresses has the cluster address of each other member, by ID.
	Addresses map[string]string
	Voters    []string
	Uptime    time.Duration
	// LostState is set while the node waits for a resync. The files that it has set aside end at LostTerm and LostIndex.
	LostState           bool
	LostTerm, LostIndex uint64
}

// SurveyOf examines a node. Without a leader it may replay the log, which is slow.
func SurveyOf(n *Node) *Survey {
	s := &Survey{State: n.machine.Snapshot(), Addresses: map[string]string{}, Voters: n.raft.Voters(), Uptime: n.clock.Boot() - n.started}
	for _, id := range n.peers.otherIDs() {
		s.Addresses[id] = n.peers.remembered()[id].address
	}
	if loss := n.stateLoss.Load(); loss != nil {
		s.LostState = true
		s.LostTerm, s.LostIndex = loss.end.Term, loss.end.Index
		s.Position = n.history.copy.Reached().Position
		return s
	}
	isCutOff := n.knownLeader() == "" || n.history.Isolated()
	if isCutOff && n.applied.Load() < n.raft.LastIndex() {
		replayed, _, err := n.replayCopy()
		if err != nil {
			return s
		}
		s.State = replayed
	}
	s.Position = s.State.Position()
	return s
}
