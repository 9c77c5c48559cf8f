package server

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/doctor"
)

// identityWarnings warns of refused clones, and of lost Raft state while no leader resends it.
func identityWarnings(s *cluster.Status) (out []warning) {
	for _, c := range s.Clones {
		text := fmt.Sprintf("a copy of member %s was started while the member was running, and was refused: it ran on %s, "+
			"and holds all keys. Switch it off, and wipe it once kmsd doctor reports nothing else", cmp.Or(c.Name, c.ID), c.Address)
		out = append(out, doctor.WarnClone.New(text))
	}
	if s.StateLoss {
		text := doctor.WarnStateLost.Title + ": start all voters. If they elect no leader, kmsd doctor names the next step"
		out = append(out, doctor.WarnStateLost.New(text))
	}
	return out
}

// refusedLinkResult explains why the node that answers at a member's address is of no use. to describes
// the member. Only another member proves a replacement: any other node with the cluster's ID may be this
// member after a recovery, and removing it would disable its fence.
func refusedLinkResult(l *cluster.Link, to string, s *cluster.Status, links []cluster.Link) doctor.Result {
	isFound := func(other cluster.Link) bool { return other.NodeID == l.Found.NodeID }
	isMember := l.Found.NodeID == s.NodeID || slices.ContainsFunc(links, isFound)
	var result doctor.Result
	switch {
	case l.Found.ClusterID != s.ClusterID:
		result = doctor.Ports.Fail("a node of another cluster answers in place of "+to, l.TCP,
			doctor.FixRemovePeer(l.NodeID)+"  # if it is gone for good; if it has moved, correct its cluster.advertise and start it")
	case l.Found.NodeID != l.NodeID && isMember:
		result = doctor.Ports.Fail("another node has replaced "+to+", which is still a member", l.TCP, doctor.FixRemovePeer(l.NodeID))
	default:
		result = doctor.Ports.Fail(to+" answers, but the handshake is refused. Either node may have the newer data", l.TCP, doctor.RunOnNode)
		return doctor.Labeled(result, doctor.KindRefused, l.NodeID)
	}
	return doctor.Labeled(result, doctor.KindReplaced, l.NodeID)
}
