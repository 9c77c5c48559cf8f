package cluster

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/kmsd/kmsd/fsm"
)

// A removed node's log can have acknowledged writes beyond its stored position, if it crashed or was
// cut off. These lines in the file REMOVED keep its successor from deleting their only copy.
const (
	// markForked is written by a node that knows of a fork, or cannot rule one out.
	markForked = "forked\n"
	// markLogEnd is followed by the position at the end of the log.
	markLogEnd = "log ends at "
)

// removalMark returns the line for the file REMOVED, or "" if none is needed.
func (h *nodeHistory) removalMark(n *Node) string {
	if h.Isolated() {
		return markForked
	}
	if n.cfg.RemovedDirs == "" {
		return "" // no successor will delete the directory
	}
	reached := h.copy.Reached()
	if reached.Mark == 0 {
		return ""
	}
	if lost := n.stateLoss.Load(); lost != nil && (lost.end.Index == 0 || lost.end.Index > reached.Index) {
		return markForked // the files that were set aside are unreadable, or have more
	}
	if reached.Index >= n.raft.LastIndex() {
		return ""
	}
	state, err := h.copy.Replay()
	if err != nil {
		n.log.Warn("cannot replay this removed node's log, so its data directory will be kept", "err", err)
		return markForked
	}
	end := state.Position()
	return fmt.Sprintf("%s%d %d\n", markLogEnd, end.Mark, end.Index)
}

// applyRemovalMark adds what removalMark has recorded in the directory.
func (k *keptDir) applyRemovalMark() {
	text, err := dataDir(k.path).read(fileRemoved)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	if _, numbers, ok := strings.Cut(string(text), markLogEnd); ok {
		var end fsm.Position
		_, err = fmt.Sscan(numbers, &end.Mark, &end.Index)
		k.positions = append(k.positions, end)
	}
	if err != nil || strings.Contains(string(text), markForked) {
		k.unknown = true
	}
}

// removedDir describes the former data directory of a node that was removed. It returns false if that
// holds no state. A node from before cluster version 12 has no position, and counts as contained.
func (d dataDir) removedDir() (keptDir, bool) {
	nested, nestedErr := d.keptDirs()
	node, nodeErr := d.readNode()
	p, err := d.readPosition(node.NodeID)
	k := keptDir{path: string(d), positions: []fsm.Position{p.Position}}
	hadMarks := d.hasAny(fileReceipts)
	k.unknown = errors.Join(nestedErr, nodeErr, err) != nil || (hadMarks && p.Mark == 0) || d.hasDiverged()
	k.applyRemovalMark()
	for _, inner := range nested {
		k.positions = append(k.positions, inner.positions...)
		k.unknown = k.unknown || inner.unknown
	}
	return k, d.hasAny(dirRaft, dirLostRaft) || len(nested) > 0
}
