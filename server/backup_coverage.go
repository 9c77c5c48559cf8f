package server

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// unbackedCheckInterval is how often a node with a backup target checks for keys that are in no backup.
const unbackedCheckInterval = time.Second

// backupCoverage tracks the keys and values that are missing from backups.
type backupCoverage struct {
	target atomic.Pointer[config.BackupTarget] // nil without backup.dir, and until it was inspected
	// listed are the files that backup.dir had at the last listing. hasForeign is set if some were of another series.
	listed     atomic.Pointer[[]string]
	hasForeign atomic.Bool
	// repeatedLoss is set while the replacements of a lost backup are lost too.
	repeatedLoss atomic.Pointer[warning]
	// madeRoom is when this node last deleted an hourly backup for lack of room, or nil.
	madeRoom atomic.Pointer[time.Time]

	mu                 sync.Mutex
	anywhere, offNodes unbackedTracker // guarded by mu
}

// An unbackedTracker tracks the keys that are missing from one kind of backup.
type unbackedTracker struct {
	counter fsm.UnbackedCounter
	unbacked
}

// unbacked is the count of keys missing from one kind of backup, and when this node first noticed
// them. That time cannot be derived from the state, because reimported or restored key material
// keeps its original creation time.
type unbacked struct {
	admin.KeyCount
	since time.Time // zero if nothing is missing
}

func (u unbacked) nonEmpty() bool { return u.KeyCount != admin.KeyCount{} }

func (u unbacked) longerThan(d time.Duration, now time.Time) bool {
	return u.nonEmpty() && now.Sub(u.since) > d
}

func (s *unbackedTracker) update(state *fsm.Snapshot, backup fsm.BackupMark, now time.Time) unbacked {
	s.Keys, s.KeyMaterials = s.counter.Count(state, backup)
	s.Values = s.counter.CountValues(state, backup)
	switch made := time.UnixMilli(backup.Made); {
	case !s.nonEmpty():
		s.since = time.Time{}
	case s.since.IsZero() || s.since.After(now):
		s.since = now
	case made.After(s.since) && !made.After(now): // anything missing from a backup is newer than that backup
		s.since = made
	}
	return s.unbacked
}

// unbacked returns the keys that are in no backup at all, and those in no backup stored off the
// nodes.
func (n *Server) unbacked() (anywhere, offNodes unbacked) {
	c := &n.coverage
	c.mu.Lock()
	defer c.mu.Unlock()
	state, now := n.cluster.State(), n.cfg.now() // read under the lock, so that the counters never see an older state
	meta := state.View().Meta()
	if meta == nil {
		return anywhere, offNodes
	}
	marks := meta.Coverage()
	return c.anywhere.update(state, marks.Any, now), c.offNodes.update(state, marks.OffNodes, now)
}

// watchUnbacked records when keys start to be missing from backups, even while a backup hangs.
func (n *Server) watchUnbacked(ctx context.Context) {
	for ctx.Err() == nil {
		n.unbacked()
		sleep.For(ctx, unbackedCheckInterval)
	}
}

// targetLacksChanges reports whether an extra backup is needed. Manual backups do not replace it,
// because the cluster does not know what happens to them.
func (n *Server) targetLacksChanges() bool {
	state := n.cluster.State()
	meta := state.View().Meta()
	if meta == nil {
		return false
	}
	marks := meta.Coverage()
	mark := marks.Automatic
	if target := n.coverage.target.Load(); target != nil && target.OffNodes && marks.OffNodes.Index < mark.Index {
		mark = marks.OffNodes // the last automatic backup went to a node's disk
	}
	return state.ChangedSince(mark.Index)
}

// lacksRootKey reports whether the root key was rotated after a backup, which then cannot replace a lost seal.
func lacksRootKey(state *fsm.Snapshot, backup fsm.BackupMark) bool {
	terms := state.View().Keyring()
	if len(terms) == 0 || backup.Index == 0 {
		return false
	}
	rewrapped := terms[0].ModIndex
	return backup.Index < rewrapped && rewrapped <= state.Index()
}

// reportUnbacked adds the counts of keys missing from backups, and the related warnings, to a
// status.
func (n *Server) reportUnbacked(meta *fsm.Cluster, out *admin.GetStatusResponse) {
	anywhere, offNodes := n.unbacked()
	out.Unbacked = &anywhere.KeyCount
	target := n.coverage.target.Load()
	if target != nil {
		warn(out, doctor.WarnBackupDir.Each(target.Warnings)...)
		for _, w := range doctor.WarnBackupsLeft.Each(target.Abandoned) {
			if strings.Contains(n.cfg.Backups.Dir, "://") {
				w.Command = "aws s3 rm OLD-BACKUP-URL"
			}
			warn(out, w)
		}
	}
	if lastBackupIsUncounted(meta) && anywhere.nonEmpty() {
		out.Unbacked = nil
		warn(out, uncountedWarnings(&n.cfg.Backups, target, anywhere, offNodes, n.cfg.now())...)
		return
	}
	out.OnlyOnNodes = &offNodes.KeyCount
	warn(out, coverageWarnings(&n.cfg.Backups, target, anywhere, offNodes, n.cfg.now())...)
}

// coverageWarnings returns the warnings about keys that exist only on the nodes. With a backup
// target, keys may wait for up to backup.within before they cause a warning.
func coverageWarnings(c *config.Backup, target *config.BackupTarget, anywhere, offNodes unbacked, now time.Time) []warning {
	if c.Dir == "" && anywhere.nonEmpty() {
		return []warning{doctor.WarnBackupNeeded.New(DescribeKeyCount(anywhere.KeyCount) + " are not in any backup, and automatic backups are disabled on this node: set backup.dir")}
	}
	var out []warning
	overdue := anywhere
	if target != nil && target.OffNodes {
		overdue = offNodes
	}
	if c.Dir != "" && overdue.longerThan(c.Within, now) {
		out = append(out, doctor.WarnBackupNeeded.New(fmt.Sprintf("the automatic backup of %s has been overdue since %s: check kmsd status and the log on the leader for the cause",
			DescribeKeyCount(overdue.KeyCount), overdue.since.Add(c.Within).UTC().Format(time.RFC3339))))
	}
	if local := c.Dir == "" || target != nil && !target.OffNodes; local && offNodes.nonEmpty() {
		out = append(out, doctor.WarnBackupsLocal.New(DescribeKeyCount(offNodes.KeyCount)+" exist only on the nodes' own disks"+
			": set backup.dir to a bucket or a network file system, or run kmsd backup create --endpoint URL -o FILE on another host"))
	}
	return out
}

// DescribeKeyCount formats a count as "2 keys and 3 key materials". It names values only if there are any.
func DescribeKeyCount(c admin.KeyCount) string {
	if c.Values > 0 {
		return plural.Counted(c.Keys, "key") + ", " + plural.Counted(c.KeyMaterials, "key material") + " and " +
			plural.Counted(c.Values, "secret, parameter or KMIP value")
	}
	return plural.Counted(c.Keys, "key") + " and " + plural.Counted(c.KeyMaterials, "key material")
}
