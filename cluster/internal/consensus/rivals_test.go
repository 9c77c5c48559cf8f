package consensus

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// newTestRivals returns the rivals of the voter "b", one of three.
func newTestRivals(t *testing.T) *rivals {
	return newRivals(t.Context(), func() []string { return []string{"a", "b", "c"} }, newElectionTimer(), 500*time.Millisecond)
}

func preVoteOf(id string) *raft.RequestPreVoteRequest {
	return &raft.RequestPreVoteRequest{ID: []byte(id), Term: 2}
}

// A member without a vote neither ends the wait for the other voter, nor goes first.
func TestOnlyVotersAreRivals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const later = 30 * time.Millisecond
		r := newTestRivals(t)
		r.saw(preVoteOf("z"))
		time.AfterFunc(later, func() { r.saw(preVoteOf("a")) })
		began, response := time.Now(), &raft.RequestPreVoteResponse{Term: 2, Granted: true}
		err := r.ask("a", preVoteOf("b"), response, func() error { return nil })
		if took := time.Since(began); err != nil || took != later {
			t.Errorf("the candidate waited %v, want %v: %v", took, later, err)
		}
	})
}

func TestFormerRivalsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRivals(t)
		for i := range 10 {
			time.Sleep(time.Minute)
			r.saw(preVoteOf(fmt.Sprint("member ", i)))
		}
		if len(r.last) != 1 {
			t.Errorf("%d requests are kept, want the last one", len(r.last))
		}
	})
}

// The better candidate's request for a vote follows its pre-vote request by a round trip.
func TestDistantRivalGetsItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 150 * time.Millisecond
		r, began := newTestRivals(t), time.Now()
		err := r.ask("c", preVoteOf("b"), &raft.RequestPreVoteResponse{Term: 2, Granted: true}, func() error {
			time.Sleep(roundTrip)
			r.saw(preVoteOf("c"))
			return nil
		})
		if took := time.Since(began); err != nil || took <= 2*roundTrip {
			t.Errorf("the worse candidate went ahead after %v: %v", took, err)
		}
	})
}
