package server

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// copyCheckInterval is how often the node looks for gaps in its copies of other nodes' audit logs.
	copyCheckInterval = 30 * time.Second
	// maxLaggingChecks is how many checks in a row may find a copy behind before the status warns.
	maxLaggingChecks = 4
)

// copyGaps holds the results of the last check, so that the status need not wait for a disk.
type copyGaps struct {
	warnings atomic.Pointer[[]warning]
	lagging  atomic.Pointer[map[string]int] // by member: the checks in a row that have found its copy behind
}

// watchCopies checks the copies and the node's own log until ctx is done. A gap counts once two checks have found it, because it
// may be about to be filled.
func (n *Server) watchCopies(ctx context.Context) {
	var previous []warning
	var lagged map[string]int
	for sleep.For(ctx, copyCheckInterval) {
		found := append(n.findOwnDamage(), n.findCopyGaps(ctx)...)
		lasting := slices.DeleteFunc(slices.Clone(found), func(w warning) bool { return !slices.Contains(previous, w) })
		n.copyGaps.warnings.Store(new(lasting[:min(len(lasting), maxMissingRanges)]))
		previous = found

		lagging := map[string]int{}
		for _, member := range n.cluster.OtherMembers() {
			if n.logCopies.Lags(member) {
				lagging[member] = lagged[member] + 1
			}
		}
		n.copyGaps.lagging.Store(&lagging)
		lagged = lagging
	}
}

// findCopyGaps returns a warning for each gap that neither retention nor the operator has accepted.
func (n *Server) findCopyGaps(ctx context.Context) (warnings []warning) {
	copies := n.searchableLogs()[1:]
	n.index.CheckFileEnds(ctx, copies)
	for _, gap := range n.index.Gaps(copies) {
		last := gap.First + gap.Records - 1
		if gap.Node == n.cluster.ID() || n.logCopies.IsExpectedGap(gap.Node, gap.First, last, time.Unix(gap.To, 0)) {
			continue
		}
		file, accepted := n.acceptanceOf(gap)
		if accepted {
			continue
		}
		text := fmt.Sprintf("this node's searches lack part of another node's audit log: records %d to %d of %s. "+
			"If another node's search has them, stop this node, move %s* out of the audit directory, and start it to fetch them again. "+
			"To accept the gap, create the file %s",
			gap.First, last, cmp.Or(gap.Name, gap.Node), filepath.Join(n.cfg.AuditDir, "nodes", gap.Node), file)
		warnings = append(warnings, doctor.WarnAuditGap.About(file, text))
	}
	return warnings
}

// findOwnDamage returns a warning for each damaged range of the node's own log that the operator has not accepted.
func (n *Server) findOwnDamage() (warnings []warning) {
	if !n.index.HasSuspects() {
		return nil
	}
	for _, gap := range n.index.Gaps(n.searchableLogs()[:1]) {
		last := gap.First + gap.Records - 1
		file, accepted := n.acceptanceOf(gap)
		if accepted || !n.auditLog.IsDamage(gap.First, last) {
			continue
		}
		text := fmt.Sprintf("this node's searches lack part of its own audit log: records between %d and %d are damaged. "+
			"Search for them on another node, and check the disk. To accept the gap, create the file %s", gap.First, last, file)
		warnings = append(warnings, doctor.WarnAuditGap.About(file, text))
	}
	return warnings
}

// acceptanceOf returns the file with which the operator accepts a gap, and whether it exists.
func (n *Server) acceptanceOf(gap search.Gap) (file string, exists bool) {
	file = filepath.Join(n.auditStateDir(), fmt.Sprintf("accepted-%s-%d-%d", gap.Node, gap.First, gap.First+gap.Records-1))
	_, err := os.Stat(file)
	return file, err == nil
}

func (c *copyGaps) lastWarnings() []warning {
	if warnings := c.warnings.Load(); warnings != nil {
		return *warnings
	}
	return nil
}

// copyLagWarnings warns of the healthy members whose new records do not reach this node.
func (n *Server) copyLagWarnings(members []admin.Member) (warnings []warning) {
	lagging := n.copyGaps.lagging.Load()
	if lagging == nil {
		return nil
	}
	for _, m := range members {
		if m.Healthy && (*lagging)[m.MemberID] > maxLaggingChecks && n.logCopies.Lags(m.MemberID) {
			text := "this node's searches lack the newest part of another node's audit log: the copy of " + cmp.Or(m.Name, m.MemberID) +
				" is behind. Keep more than 11% or 11 GiB of the audit volume free, and let this node reach that member's cluster port"
			warnings = append(warnings, doctor.WarnAuditCopyLags.New(text))
		}
	}
	return warnings
}
