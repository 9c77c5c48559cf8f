package server

import (
	"cmp"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// splitAdvice ends each warning about two clusters, because either side may have the only copy of a key.
const splitAdvice = " and compare its data directory with the cluster that you keep. " + afterCompare

// splitWarnings returns one warning for each node on the other side of a recovery.
func splitWarnings(former, recovered []cluster.SplitNode, isFenced func(id string) bool) (out []warning) {
	for _, m := range former {
		kind := doctor.WarnTwoClusters
		text := "is back after kmsd recover, and keys made there are not in this cluster. Take it out of the load balancer, stop it,"
		switch {
		case isFenced(m.ID):
			text = "is fenced, and serves no clients. It may have writes that this cluster lacks: stop it,"
		case m.Rival:
			kind = doctor.WarnRival
			text = "was recovered too, so both clusters accept writes, and neither fences the other. " +
				"Choose one and send all clients to it. Stop each node of the other,"
		}
		text = kind.Title + ": former member " + describeSplitNode(m) + " " + text + splitAdvice
		out = append(out, kind.About(cmp.Or(m.Name, m.Address, m.ID), text))
	}
	for _, m := range recovered {
		text := doctor.WarnSucceeded.Title + ": member " + describeSplitNode(m) + " was recovered into a new cluster, and keys made here are not " +
			"in it. Send clients to the new cluster. Stop each node of this one," + splitAdvice
		out = append(out, doctor.WarnSucceeded.About(m.ID, text))
	}
	return out
}

// addFenceStatus reports a fence, also if the node that took over is gone.
func (n *Server) addFenceStatus(out *admin.GetStatusResponse) {
	out.Fenced = n.cluster.Fenced() != nil
	if out.Fenced {
		text := cluster.ErrFenced.Error() + ". If that was a mistake, run kmsd unfence. Otherwise stop this node," + splitAdvice
		warn(out, doctor.WarnFenced.New(text))
	}
}

func describeSplitNode(m cluster.SplitNode) string {
	if m.Address == "" {
		return cmp.Or(m.Name, m.ID)
	}
	return cmp.Or(m.Name, m.ID) + " at " + m.Address
}
