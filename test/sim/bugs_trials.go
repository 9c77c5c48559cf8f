package main

// trialBugs break the checks of the trials, in the order of DESIGN.md.
var trialBugs = []bug{
	// Progress
	{"stalled-leader-stays", skip("cluster/health_stepdown.go", "func (c *leaderCheck) isStalled() bool", "false")},       // past
	{"stalled-follower-is-healthy", skip("cluster/health_stall.go", "func (m *stallMeter) followerError() error", "nil")}, // past
	{"snapshot-loop-is-progress", // past
		edit{"cluster/health_stall.go", "if !last.waiting ||", "if BUG && next.copying || !last.waiting ||"}},
	{"stalled-leader-exits",
		edit{"cluster/health_stepdown.go", "others := c.askVoters()", "if BUG { n.fatal.fail(ExitRestart, errBehind) }; others := c.askVoters()"}},
	{"stalled-leaders-take-turns", skip("cluster/health_stepdown.go", "func (c *leaderCheck) areBusy(others survey) bool", "false")},
	{"stalled-leaders-take-turns", skip("cluster/health_stepdown.go", "func (s *stepDowns) isPaused(now time.Duration) bool", "false")},
	{"heartbeats-wait-for-disk", skip("cluster/internal/consensus/deliver.go", "func (n *Raft) answerHeartbeat(m raft.RPC) bool", "false")}, // past
	{"requests-of-any-size", unless("cluster/internal/consensus/batch.go", "i > 0 && size+len(entry.Data) > limit")},                        // past
	{"snapshot-has-fixed-timeout", edit{"cluster/peernet/raft.go", "	return Serial(t)", "	if BUG { t.TimeoutScale = 1 << 30 }; return Serial(t)"}},
	// Backups
	{"deleted-backup-counts", edit{"server/backup_watch.go", "case isUseless || isGone:", "case isUseless || isGone && !BUG:"}},               // past
	{"old-identity-counts", edit{"fsm/cluster_backupfiles.go", "next.RecipientAdded = t.index", "if !BUG { next.RecipientAdded = t.index }"}}, // past
	// Audit
	{"displaced-audit-file-not-noticed", skip("audit/store/displaced.go", "func (l *Log) isDisplaced() bool", "false")},
	{"missing-records-not-reported", skip("audit/store/missing.go", "func (l *Log) Missing() []Missing", "nil")}, // past
	{"accepted-loss-still-reported", skip("audit/store/missing.go", "func (v *inventory) dropAccepted()", "")},
	// Endings
	{"used-key-deleted-unannounced", edit{"service/adminapi/deadline/finder.go", "lastUsed = use.Time", "if !BUG { lastUsed = use.Time }"}}, // past
	{"refusals-known-to-one-node", edit{"server/deadline_watch.go", "add(refusal)", "if !BUG { add(refusal) }"}},
	{"expiry-unannounced", skip("service/adminapi/deadline/finder.go", "func (f *Finder) isNear(expiry int64) bool", "false")}, // past
	// False alarms
	{"complete-audit-file-is-missing", edit{"audit/store/inventory.go", "info.Size() >= s.Size", "info.Size() > s.Size || !BUG && info.Size() == s.Size"}},
}
