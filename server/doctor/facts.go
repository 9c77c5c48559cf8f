package doctor

import (
	"slices"

	"github.com/kmsd/kmsd/fsm"
)

// Facts are what a node tells kmsd doctor besides its results, so that it can choose the next step.
// Later releases may add fields.
type Facts struct {
	Host  Host `json:"host"`
	Leads bool `json:"leads,omitempty"`
	// Starting is set during the first seconds of the process, when other members may not accept it yet.
	Starting bool `json:"starting,omitempty"`
	// Custody is the setting api.custody.
	Custody string `json:"custody,omitempty"`
	// Members includes the node itself.
	Members []Peer `json:"members,omitempty"`

	// LostState is set while the node waits for a resync. LostLog has the term and the index of the last
	// entry in the files that it has set aside.
	LostState bool      `json:"lostState,omitempty"`
	LostLog   [2]uint64 `json:"lostLog,omitzero"`
	// History is the end of each of the newest stretches of the node's history, beginning with its
	// position. A node that has a leader sends none.
	History []fsm.Position `json:"history,omitempty"`
	// BackupAhead is the newest automatic backup that this history does not contain.
	BackupAhead string `json:"backupAhead,omitempty"`
}

// A Peer is a member as a node knows it. Without a state, the node knows only its ID and Address.
type Peer struct {
	ID       string `json:"id"`
	Name     string `json:"name,omitempty"`
	Address  string `json:"address,omitempty"`
	Endpoint string `json:"endpoint,omitempty"`
	Voter    bool   `json:"voter,omitempty"`
}

// Position returns the node's position, or zero if it is unknown.
func (f *Facts) Position() fsm.Position {
	if len(f.History) == 0 {
		return fsm.Position{}
	}
	return f.History[0]
}

// Contains reports whether the node's history is known to contain another node's.
func (f *Facts) Contains(other *Facts) bool {
	p := other.Position()
	reaches := func(end fsm.Position) bool { return end.Mark == p.Mark && end.Index >= p.Index }
	return p.Mark != 0 && slices.ContainsFunc(f.History, reaches)
}
