package cluster_test

import (
	"testing"
	"time"
)

// A dial to a member that drops all packets would end only at its timeout.
func TestCloseDoesNotWaitForDials(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		lead := b.leader()
		unreachable := (lead + 1) % 3
		b.isolate(unreachable)
		b.node(lead).CutConnections()
		time.Sleep(time.Second)
		lead = b.leader(lead, (lead+2)%3)
		began := time.Now()
		b.stop(lead)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("Close took %v", took)
		}
	})
}
