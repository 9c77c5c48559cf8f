package cluster

import "testing"

// A restored disk reuses the start count of a process that ran after the image was taken.
func TestRepeatedClaimFindsTheSameLoss(t *testing.T) {
	tracker := progressTracker{peers: map[string]peerProgress{"a": {Starts: 2, Process: 1}}}
	claim := peerProgress{Starts: 2, Process: 3}
	for attempt := range 2 { // the first reply is lost
		if known, _ := tracker.learn("a", claim); claim.missingFrom(known) == "" {
			t.Errorf("attempt %d finds nothing missing", attempt)
		}
	}
	next := peerProgress{Starts: 3, Process: 5}
	for attempt := range 2 {
		if known, _ := tracker.learn("a", next); next.missingFrom(known) != "" {
			t.Errorf("attempt %d of the next process: %s", attempt, next.missingFrom(known))
		}
	}
}
