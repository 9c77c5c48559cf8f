package gossip_test

import "testing"

func TestPingNeedsTheMembersAnswer(t *testing.T) {
	t.Parallel()
	first, second := start(t, node1, nil), start(t, node2, nil)
	await(t, "an answer", func() bool { return first.Ping(t.Context(), node2, second.addr) == nil })
	if first.Ping(t.Context(), node3, second.addr) == nil {
		t.Error("another member's answer was accepted")
	}
}
