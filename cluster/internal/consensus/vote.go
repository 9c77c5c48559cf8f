package consensus

import (
	"slices"

	"github.com/hashicorp/raft"
)

// The names under which Raft stores its term and its vote. The library does not export them.
const (
	VarTerm          = "CurrentTerm"
	VarVoteTerm      = "LastVoteTerm"
	VarVoteCandidate = "LastVoteCand" // the candidate's address
)

// nobody is a candidate that matches no member. Raft would treat an empty name as not having voted.
const nobody = "nobody"

// ClearCandidate must precede each SetUint64 of a store. Raft stores a vote in two calls: the term, then
// the candidate. A crash between them would record a vote in the new term for the old term's candidate.
// The node would repeat that vote without checking the candidate's log (hashicorp/raft#661), and a
// candidate that lacks an acknowledged write could become leader. After ClearCandidate, such a node grants
// no vote in that term.
func ClearCandidate(vars raft.StableStore, name []byte) error {
	if string(name) != VarVoteTerm {
		return nil
	}
	return vars.Set([]byte(VarVoteCandidate), []byte(nobody))
}

// asVoter returns the ID under which Raft should see a candidate. Raft refuses a candidate that is not a
// voter in this node's configuration. If this node has missed the promotion and the leader has failed,
// the cluster might then never elect another. Comparing the logs is enough (section 4.1 of Ongaro's
// dissertation), so such a candidate gets the ID of a voter. Raft uses the ID only for that check, and
// records the vote by address.
func (n *Raft) asVoter(candidate []byte) []byte {
	if voters := n.Voters(); len(voters) > 0 && !slices.Contains(voters, string(candidate)) {
		return []byte(voters[0])
	}
	return candidate
}
