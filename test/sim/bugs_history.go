package main

// historyBugs break the invariants of clones and reverted disks, in the order of DESIGN.md.
var historyBugs = []bug{
	// 1
	{"fork-not-noticed", skip("cluster/internal/history/copy.go", "func (c *Copy) contains(p Point) (bool, error)", "true, nil")},
	{"position-not-stored", skip("cluster/history.go", "func (h *nodeHistory) storePosition() error", "nil")},
	{"backups-of-lost-history-deleted", edit{"server/backup_names.go", "(b.position.Mark == 0 || ", "(BUG || b.position.Mark == 0 || "}},
	// 2
	{"term-and-index-prove-descent",
		edit{"cluster/internal/history/copy.go", "	if own := c.hashAt(p.Index);",
			"	if e := new(raft.Log); BUG && c.Log.GetLog(p.Index, e) == nil && e.Term == p.Term { return true, nil }; if own := c.hashAt(p.Index);"}},
	// 3
	{"uncommitted-entry-taken-for-fork", edit{"cluster/internal/history/copy.go", "own.Term == theirs.Term &&", "(BUG || own.Term == theirs.Term) &&"}},
	// 4
	{"forked-member-proves-state-loss", skip("cluster/history.go", "func (h *nodeHistory) isForeign(ctx context.Context, member string) bool", "false")},
	{"clone-admitted", edit{"cluster/stateloss_clone.go", "case len(process) != 8 ||", "case BUG || len(process) != 8 ||"}},
	// 5
	{"lost-revocation-not-listed",
		edit{"server/backup/compare/compare.go", "if c.here.isBeforeFork(d.HereIndex) {\n\t\t\treturn true, false", "if c.here.isBeforeFork(d.HereIndex) {\n\t\t\treturn !BUG, false"}},
	{"lost-key-taken-for-destroyed", edit{"server/backup/compare/compare.go", "case l.destroyed:", "case l.destroyed || BUG:"}},
}
