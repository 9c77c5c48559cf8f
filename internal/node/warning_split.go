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

// splitWarnings returns one warning for each node on the other side of a recovery.
func splitWarnings(former, recovered []cluster.SplitNode, isFenced func(id string) bool) []string {
	var out []string
	for _, m := range former {
		if isFenced(m.ID) {
			out = append(out, splitPrefix+"former member "+describeSplitNode(m)+" is fenced, and serves no clients. "+
				"Make a backup there if it may have accepted writes, then stop it and wipe its disk")
			continue
		}
		out = append(out, splitPrefix+"former member "+describeSplitNode(m)+" is back after kmsd recover, and keys made there are not "+
			"in this cluster. Take it out of the load balancer, make a backup there if clients have used it, then stop it and wipe its disk")
	}
	for _, m := range recovered {
		out = append(out, splitPrefix+"member "+describeSplitNode(m)+" was recovered into a new cluster, and keys made here are not "+
			"in it. Send clients to the new cluster, make a backup here if clients have used this one, then stop its nodes and wipe their disks")
	}
	return out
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
				warn(out, warning{w, fixBackupOld})
			}
		}
	}
}

// splitFix returns the command that backs up the old cluster. A fenced node answers only on its socket.
func (n *Node) splitFix() command {
	if n.cluster.Fenced() != nil {
		return fixBackupHere
	}
	return fixBackupOld
}
