package cluster_test

import (
	"testing"
	"time"
)

// A leader's machine loses power while sending a snapshot, so the connection is never closed. There
// is no majority without the receiver's vote, and Raft reads snapshots in the goroutine that votes.
func TestLeaderVanishesSendingSnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		b.until("a leader", time.Minute, func() bool { return b.leads.Load() > 0 })
		lead := int(b.leads.Load()) - 1
		behind := (lead + 1) % 3
		b.stop(behind)
		for range 400 {
			b.writeOne(t.Context(), lead, b.nodes[lead].Load())
		}
		if err := b.nodes[lead].Load().Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.net.LosePowerAfter(lead, 64<<10)
		b.start(behind)
		b.until("the leader's machine to die", time.Minute, func() bool { return b.net.LostPower(lead) })
		before := b.writes.Load()
		b.until("writes without the leader", 15*time.Second, func() bool {
			b.writeOne(t.Context(), behind, b.nodes[behind].Load())
			return b.writes.Load() > before
		})
	})
}
