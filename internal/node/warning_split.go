package node

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/wire/admin"
)

// splitPrefix starts each warning that an old cluster and a recovered one are both running.
const splitPrefix = "two clusters are running: "

// splitAdvice ends each of those warnings, because either side may have the only copy of a key.
const splitAdvice = " and compare its data directory with the cluster that you keep. " + afterCompare + ". Only then wipe it"

// splitWarnings returns one warning for each node on the other side of a recovery.
func splitWarnings(former, recovered []cluster.SplitNode, isFenced func(id string) bool) []string {
	var out []string
	for _, m := range former {
		text := "is back after kmsd recover, and keys made there are not in this cluster. Take it out of the load balancer, stop it,"
		switch {
		case isFenced(m.ID):
			text = "is fenced, and serves no clients. It may have writes that this cluster lacks: stop it,"
		case m.Rival:
			text = "was recovered too, so both clusters accept writes, and neither fences the other. " +
				"Choose one and send all clients to it. Stop each node of the other,"
		}
		out = append(out, splitPrefix+"former member "+describeSplitNode(m)+" "+text+splitAdvice)
	}
	for _, m := range recovered {
		out = append(out, splitPrefix+"member "+describeSplitNode(m)+" was recovered into a new cluster, and keys made here are not "+
			"in it. Send clients to the new cluster. Stop each node of this one,"+splitAdvice)
	}
	return out
}

// addFenceStatus reports a fence, also if the node that took over is gone.
func (n *Node) addFenceStatus(out *admin.GetStatusResponse) {
	out.Fenced = n.cluster.Fenced() != nil
	if out.Fenced {
		text := cluster.ErrFenced.Error() + ". If that was a mistake, run kmsd unfence. Otherwise stop this node," + splitAdvice
		warn(out, warning{text, compareStopped(n.cfg.DataDir)})
	}
}

func describeSplitNode(m cluster.SplitNode) string {
	if m.Address == "" {
		return cmp.Or(m.Name, m.ID)
	}
	return cmp.Or(m.Name, m.ID) + " at " + m.Address
}

// addSplitWarnings adds the split warnings that other members report. They concern the whole
// cluster, but nodes that joined after the recovery cannot detect the other side themselves.
func addSplitWarnings(out *admin.GetStatusResponse, members []admin.Member) {
	for _, m := range members {
		for _, w := range m.Warnings {
			if strings.HasPrefix(w, splitPrefix) && !slices.Contains(out.Warnings, w) {
				warn(out, warning{w, fixCompareFormer})
			}
		}
	}
}
