package main

import "slices"

// bugs are the planted bugs. Those marked "past" are faults that kmsd once had.
var bugs = slices.Concat(
	consensusBugs, storageBugs, leaseBugs, authorizationBugs, auditBugs, accidentBugs, siteBugs, historyBugs, damageBugs, trialBugs,
)

// skip returns an edit that leaves a function with a result at its beginning.
func skip(file, signature, result string) edit {
	return edit{file, signature + " {", signature + " { if BUG { return " + result + " };"}
}

// unless returns an edit that makes a condition false.
func unless(file, condition string) edit {
	return edit{file, "if " + condition + " {", "if !BUG && (" + condition + ") {"}
}

// omit returns an edit that leaves out a call which returns an error.
func omit(file, before, call string) edit {
	return edit{file, before + call, before + "func() error { if BUG { return nil }; return " + call + " }()"}
}

var consensusBugs = []bug{
	{"election-timeout-fixed", // past
		edit{"cluster/internal/consensus/timeouts.go", "extend := func(timeout, writes time.Duration) time.Duration {",
			"extend := func(timeout, writes time.Duration) time.Duration { if BUG { return timeout };"}},
	{"forward-waits-for-old-leader", // past
		skip("cluster/write_leaderwatch.go",
			"func (w *leaderWatch) bound(ctx context.Context, member string) (context.Context, context.CancelFunc)",
			"context.WithCancel(ctx)")},
	{"peers-file-not-written", // past
		omit("cluster/member_peers.go", "if err := ", "t.dir.writePeers(peers)")},
	{"running-node-misses-new-keys", // past
		edit{"cluster/rpc_hello.go", "if err == nil {\n\t\t\tif err := refresher.refresh(",
			"if err == nil && !(BUG && n.isCaughtUp()) {\n\t\t\tif err := refresher.refresh("}},
	{"uncommitted-entries-claimed", // past
		unless("cluster/stateloss_progress.go", "!claim.Forgotten")},
	{"previous-entry-not-in-snapshot", // past
		skip("cluster/internal/consensus/logmatch.go", "func (n *Raft) matchEntries(r raft.AppendEntriesRequest) *raft.AppendEntriesRequest", "&r")},
	{"emptied-log-rejects-entries", // past
		edit{"cluster/internal/consensus/logmatch.go", "if last > 0 || index !=", "if BUG || last > 0 || index !="}},
	{"unknown-outcome-reported-as-503",
		unless("cluster/write_forward.go", "ambiguous")},
	{"retry-creates-second-key",
		edit{"service/idempotency.go", `case c.InvocationID != "" && op.Once:`, `case c.InvocationID != "" && op.Once && !BUG:`}},
	{"abandoned-attempt-applied", // past
		edit{"fsm/store_attempts.go", "case a.Term == 0:", "case a.Term == 0 || BUG:"}},
	{"received-snapshot-ignored",
		edit{"cluster/raft_fsm.go", "plain, err := a.keyring.OpenStream(r)",
			"if BUG && a.machine.Index() > 0 { return nil }; plain, err := a.keyring.OpenStream(r)"}},
	{"commit-ignores-divergent-log",
		edit{"cluster/internal/consensus/commitrelay.go", "if c, ok := n.commits.next(); ok {",
			"if c := n.commits.announced.Load(); BUG && c != nil && *c != n.commits.relayed { n.commits.relayed = *c; " +
				"r := n.commitRequest(c.leader, c.term, c.index, c.term); r.PrevLogEntry = 0; " +
				"n.deliver(raft.RPC{Command: r, RespChan: make(chan raft.RPCResponse, 1)}) }; if c, ok := n.commits.next(); ok {"}},
	{"state-depends-on-map-order",
		edit{"fsm/store_txn.go", "s.time = t.time", "s.time = t.time; if BUG { for ms := range map[int64]bool{0: true, 1: true} { s.time += ms; break } }"}},
	{"term-not-stored",
		edit{"cluster/raftstore/db.go", "if err := consensus.ClearCandidate(",
			`if BUG && string(name) == "CurrentTerm" && value > 2 { return nil }; if err := consensus.ClearCandidate(`}},
}

var storageBugs = []bug{
	{"raft-log-not-synced",
		edit{"cluster/raftstore/bolt.go", "NoSync:                  isScratch,", "NoSync: BUG,"}},
	{"journal-not-synced",
		omit("cluster/raftstore/journal.go", "if err := ", "j.file.Datasync()")},
	{"journal-not-replayed",
		edit{"cluster/raftstore/journal_format.go", "case l.Index <= last:", "case BUG || l.Index <= last:"}},
	{"full-journal-not-moved",
		edit{"cluster/raftstore/journal.go", "if l.accepts(logs) {",
			"if BUG && l.end == journalSize { l.end = pageSize }; if l.accepts(logs) {"}},
	{"raft-directory-not-synced", // past
		edit{"internal/sys/durable/dir.go", "func SyncDir(dir string) error {",
			`func SyncDir(dir string) error { if BUG && filepath.Base(dir) == "raft" { return nil };`}},
	{"file-renamed-before-sync",
		omit("internal/sys/durable/file.go", "if err := ", "Sync(f.tmp)")},
	{"rename-not-synced",
		omit("internal/sys/durable/file.go", "HitFile(f.path)\n\treturn ", "SyncDir(filepath.Dir(f.path))")},
	{"snapshot-not-synced",
		omit("cluster/snapstore/sink.go", "k.buffer.Flush(), ", "k.file.Sync()")},
	{"failed-log-write-ignored",
		edit{"cluster/raftstore/db.go", "return l.StoreLogs(logs)", "err := l.StoreLogs(logs); if BUG { return nil }; return err"}},
}

var leaseBugs = []bug{
	{"new-leader-does-not-wait",
		skip("cluster/lease/terms.go", "func (l *Leader) Clean(now Reading) bool", "true")},
	{"writes-do-not-wait",
		skip("cluster/lease/writes.go", "func (h hold) over(index uint64, now time.Duration) bool", "true")},
	{"leader-lease-outlasts-wait",
		edit{"cluster/lease/leader.go", "since := l.Quorum()\n\tif until := since.Boot + leaderLength - leaderMargin;",
			"since, length := l.Quorum(), leaderLength; if BUG { length = Length }\n\tif until := since.Boot + length - leaderMargin;"}},
	{"short-wait-for-followers",
		skip("cluster/lease/terms.go", "func (l *Leader) onlyPriorLeaderIsSilent() bool", "true")},
	{"lease-needs-no-index",
		edit{"cluster/read_view.go", "return leases.Fault(n.reading(), n.applied.Load())",
			"if BUG { return leases.Fault(n.reading(), 1<<62) }; return leases.Fault(n.reading(), n.applied.Load())"}},
	{"no-read-barrier",
		skip("cluster/read_view.go", "func (n *Node) Settle(ctx context.Context, index uint64) error", "nil")},
	{"read-index-not-applied",
		omit("cluster/read_index.go", "return ", "n.applied.Wait(ctx, index)")},
	{"read-index-without-quorum",
		unless("cluster/read_index.go", "!leads")},
}

var authorizationBugs = []bug{
	{"inactive-access-key-works",
		edit{"service/scope.go", "active = key.Status == fsm.StatusActive && ", "active = (BUG || key.Status == fsm.StatusActive) && "}},
	{"old-policy-stays-cached",
		edit{"service/authz_policycache.go", "v, ok := c.compiled.Load(key)",
			"for _, old := range c.list { if BUG && old.key.kind == key.kind { key = old.key; break } }; v, ok := c.compiled.Load(key)"}},
	{"denial-skips-read-barrier",
		edit{"service/audit_record.go", "if !isTransient(err) {", "if !BUG && !isTransient(err) {"}},
	{"unknown-key-skips-read-barrier",
		skip("service/readbarrier.go", "func (x *Scope) Settle(ctx context.Context) error", "nil")},
	{"revocation-not-awaited",
		edit{"cluster/write_propose.go", "if err := n.awaitStable(ctx, l, index); err != nil {",
			"if BUG && cmd.Type == fsm.TypeDeleteGrant { return out.result, index, nil }; if err := n.awaitStable(ctx, l, index); err != nil {"}},
	{"retirement-not-awaited",
		edit{"cluster/write_propose.go", "if err := n.awaitStable(ctx, l, index); err != nil {",
			"if BUG && cmd.Type == fsm.TypeSetRetirement { return out.result, index, nil }; if err := n.awaitStable(ctx, l, index); err != nil {"}},
	{"retired-material-decrypts",
		skip("service/kmsapi/retirement.go", "func checkCiphertextMaterial(r *service.Request, key *service.Key, materialID string) error", "nil")},
}

var auditBugs = []bug{
	{"record-not-synced",
		unless("audit/store/writer.go", "l.cfg.Sync")},
	{"no-periodic-sync",
		omit("audit/store/synced.go", "_ = ", "l.syncSegment(l.current.Load())")},
	{"no-rewrite-after-failed-sync",
		omit("audit/store/writer.go", "return ", "persist(l.cfg.Dir, p.name, p.size)")},
	{"audit-file-name-not-synced",
		omit("audit/store/writer.go", "return ", "syncDir(l.cfg.Dir)")},
	{"next-leader-writes-no-records",
		skip("service/leader_loop.go", "func (s *Service) recoverRecord(ctx context.Context, p fsm.PendingAudit) error", "nil")},
	{"reopened-copy-not-synced", // past
		unless("audit/store/writer.go", `seg.inherited != ""`)},
	{"torn-line-stays",
		omit("audit/store/recover.go", "err = ", "cut(dir, newest, p.size, log)")},
	{"torn-block-stays",
		omit("audit/store/blockfile.go", "err = ", "cut(dir, f, p.size, log)")},
	{"read-served-without-record",
		edit{"service/audit_record.go", "err != nil {\n\t\t\treturn s.auditFailure(ctx, r, nil, err)",
			"err != nil && !BUG {\n\t\t\treturn s.auditFailure(ctx, r, nil, err)"}},
	{"denial-not-recorded",
		edit{"service/audit_record.go", "if r.skipsAudit() || s.suppress(r) {", "if BUG || r.skipsAudit() || s.suppress(r) {"}},
	{"request-body-in-record",
		edit{"service/scope.go", "c.Principal = c.caller(c.Principal)",
			"if BUG { c.Source.UserAgent = string(c.Body) }; c.Principal = c.caller(c.Principal)"}},
}

// accidentBugs are all faults that kmsd once had.
var accidentBugs = []bug{
	{"one-clock-moves-the-time",
		skip("cluster/time_sample.go", "func (l *leadership) confirmTime(ctx context.Context, wall int64) int64", "wall")},
	{"clock-jump-destroys",
		skip("cluster/internal/clocks/verdict.go", "func (s State) NeedsResume(jump int64) bool", "false")},
	{"time-not-repaired",
		edit{"service/adminapi/time.go", "return fsm.RepairTime{", "if BUG { return fsm.AcceptTime{}, out, err }; return fsm.RepairTime{"}},
	{"backups-expire-by-wall-clock",
		edit{"server/backup_round.go", "clocks := n.cluster.Clocks()", "clocks := n.cluster.Clocks(); if BUG { clocks.Trusted = clocks.Wall }"}},
	{"audit-files-expire-by-wall-clock",
		skip("server/clocks.go", "func (n *Server) retentionTime() time.Time", "time.Now()")},
	{"backup-named-by-wrong-clock",
		skip("server/backup_retention.go", "func (r *backupRound) otherTime(ownClock time.Time) time.Time", "time.Time{}")},
	{"last-backups-expire",
		skip("server/backup_retention.go",
			"func (r *backupRound) withoutNewest(ctx context.Context, old []backupEntry) ([]backupEntry, error)", "old, nil")},
	{"nearly-full-leader-stays",
		edit{"cluster/health_fitness.go", "if len(better) == 0 ||", "if BUG && l.n.unhealthy.Load() == nil && l.n.healthError() != nil || len(better) == 0 ||"}},
	{"members-dialed-by-name-only",
		skip("cluster/peernet/route.go", "func (p *Port) addresses(nodeID string) []string", "p.cfg.Resolve(nodeID)")},
	{"members-dialed-by-name-only",
		edit{"cluster/write_leadertransfer.go", "if 2*(1+len(reached)) >", "if BUG || 2*(1+len(reached)) >"}},
	{"failed-leader-sends-heartbeats",
		unless("cluster/internal/consensus/transport.go", "t.n.cfg.Failed()")},
	{"damaged-raft-log-opened",
		edit{"cluster/raftstore/bolt_check.go", "boltcheck.Walk(f, info.Size(), c.visit)", "boltcheck.Walk(f, info.Size(), c.visit); if BUG { return c, nil }"}},
	{"damaged-audit-line-stops-node",
		edit{"audit/store/mirror.go", "return l.resumeAfterBreak(broken)", "if BUG { return p, err }; return l.resumeAfterBreak(broken)"}},
}
