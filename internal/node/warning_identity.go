package node

import (
	"cmp"
	"fmt"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/node/doctor"
)

// identityWarnings warns of refused clones, and of lost Raft state while no leader resends it.
func identityWarnings(s *cluster.Status) (out []warning) {
	for _, c := range s.Clones {
		text := fmt.Sprintf("a copy of member %s was started while the member was running, and was refused: it ran on %s, "+
			"and holds all keys. Switch it off or wipe it", cmp.Or(c.Name, c.ID), c.Address)
		out = append(out, warning{text, fixClone})
	}
	if s.StateLoss {
		const text = "Raft state was lost, and no leader has resent it: start all voters. " +
			"If they elect no leader, trust the disk of one that has lost state, which may lose the last acknowledged writes"
		out = append(out, warning{text, fixTrustDisk})
	}
	return out
}

// refusedLinkResult explains why the node that answers at a member's address is of no use. to describes
// the member. Of two nodes that do not accept each other, the one without a leader is the outdated one.
func refusedLinkResult(l *cluster.Link, to string, s *cluster.Status) doctor.Result {
	switch {
	case l.Found.ClusterID != s.ClusterID:
		return doctor.Ports.Fail("a node of another cluster answers in place of "+to, l.TCP,
			doctor.FixRemovePeer(l.NodeID)+"  # if it is gone for good; if it has moved, correct its cluster.advertise and start it")
	case s.LeaderID == "":
		return doctor.Ports.Fail("a node of this cluster answers at the address of "+to+", but the handshake is refused, so this node may be outdated",
			l.TCP, doctor.FixOutdated(s.NodeID))
	case l.Found.NodeID != l.NodeID:
		return doctor.Ports.Fail("another node has replaced "+to+", which is still a member", l.TCP, doctor.FixRemovePeer(l.NodeID))
	}
	return doctor.Ports.Fail(to+" answers, but the handshake is refused, so it may be outdated", l.TCP, doctor.FixOutdated(l.NodeID))
}
