package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// VersionBackupCoverage is the first cluster version in which the state records the log index that backups
// cover, and has a BackupSeries.
const VersionBackupCoverage uint32 = 6

// A BackupMark is the recovery point of a backup. The zero value means that there is no backup.
type BackupMark struct {
	Made  int64  `cbor:"1,keyasint"` // milliseconds since 1970
	Index uint64 `cbor:"2,keyasint"` // the log index of the state in the backup
}

// MinRegularBackups is the number of regular backups that are kept whatever their age.
const MinRegularBackups = 3

// A RegularBackup is an automatic backup that was made on schedule.
type RegularBackup struct {
	Backup BackupMark `cbor:"1,keyasint"`
	Node   string     `cbor:"2,keyasint"` // the ID of the node that wrote it
}

// LastBackupBy is like LastBackup, but ignores dates after now, which come from a wrong clock.
func (c *Cluster) LastBackupBy(now int64) (last int64) {
	if c.LastBackup <= now {
		return c.LastBackup
	}
	all := c.Coverage()
	for _, mark := range []BackupMark{all.Any, all.Automatic, all.OffNodes} {
		if mark.Made <= now {
			last = max(last, mark.Made)
		}
	}
	return last
}

// Coverage holds the latest recovery points, by kind of backup.
type Coverage struct {
	// Any considers all backups, Automatic the cluster's scheduled backups, and OffNodes the
	// backups that are not stored on the nodes' own disks.
	Any, Automatic, OffNodes BackupMark
}

// Coverage returns the latest recovery points. A backup that predates the last restore into the
// running cluster covers nothing: the restore replaced the records, and may have given them indexes
// that such a backup includes. Nor does a backup that one of the current recipients cannot decrypt.
func (c *Cluster) Coverage() Coverage {
	out := Coverage{Any: c.BackedUp, OffNodes: c.BackedUpOffNodes}
	if c.Files != nil {
		out.Automatic = c.Files.Counted.Backup
		if c.Files.Counted.OffNodes {
			out.OffNodes = furthest(out.OffNodes, out.Automatic)
		}
	} else if kept := c.KeptBackup; kept != nil {
		out.Automatic = BackupMark{Made: kept.Made, Index: kept.Index}
	}
	out.Any = furthest(out.Any, furthest(out.OffNodes, out.Automatic))
	for _, mark := range []*BackupMark{&out.Any, &out.Automatic, &out.OffNodes} {
		if mark.Index < max(c.Restored, c.RecipientAdded) {
			*mark = BackupMark{}
		}
	}
	return out
}

func furthest(a, b BackupMark) BackupMark {
	if b.Index > a.Index {
		return b
	}
	return a
}

// RecordCoverage replaces RecordBackup from cluster version VersionBackupCoverage on. It also records the
// log index of a downloaded backup, and where a backup is stored.
type RecordCoverage struct {
	Backup BackupMark `cbor:"1,keyasint"`
	// Keep is the backup's maximum retention in milliseconds, or 0 for a backup that a client
	// downloaded.
	Keep int64 `cbor:"2,keyasint,omitempty"`
	// OffNodes is set if the backup is not stored on a node's own disk.
	OffNodes bool `cbor:"3,keyasint,omitempty"`
	// RegularBy is the ID of the node that made a regular backup. It needs cluster version VersionClockJumps.
	RegularBy string `cbor:"4,keyasint,omitempty"`

	// File is set for an automatic backup from cluster version VersionCheckedBackups on, and the fields below need it.
	// Its Backup and OffNodes are taken from this command.
	File BackupFile `cbor:"5,keyasint,omitzero"`
	// OwnKey names the key of this cluster under which the store has encrypted the file, if any. Such a
	// backup covers nothing.
	OwnKey string `cbor:"6,keyasint,omitempty"`
	// RetainPrevious adds the file that counted so far to BackupFiles.Retained.
	RetainPrevious bool `cbor:"7,keyasint,omitempty"`
}

func (c RecordCoverage) command() (Type, uint8) {
	if c.File != (BackupFile{}) || c.OwnKey != "" || c.RetainPrevious {
		return TypeRecordCoverage, 3
	}
	if c.RegularBy != "" {
		return TypeRecordCoverage, 2
	}
	return TypeRecordCoverage, 1
}

func (c RecordCoverage) check() error {
	if c.Backup.Made <= 0 || c.Backup.Index == 0 || c.Keep < 0 {
		return errors.New("a backup without its time, or without its index")
	}
	return nil
}

func recordCoverage(t *txn, c *RecordCoverage) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	mark := BackupMark{Made: min(c.Backup.Made, t.now), Index: c.Backup.Index}
	next := existing.withBackup(mark, c.Keep)
	if made := (RegularBackup{c.Backup, c.RegularBy}); made.Node != "" && !slices.Contains(next.RegularBackups, made) {
		all := append(slices.Clone(next.RegularBackups), made)
		next.RegularBackups = all[max(0, len(all)-MinRegularBackups):]
	}
	if c.File.Name != "" {
		c.recordFile(existing, next, mark)
	} else {
		next.BackedUp = furthest(existing.BackedUp, mark)
		if c.OffNodes {
			next.BackedUpOffNodes = furthest(existing.BackedUpOffNodes, mark)
		}
	}
	t.put(tableMeta, next)
	return nil, nil
}

// A BackupSeries distinguishes a cluster's automatic backups from those of other clusters. The
// cluster ID cannot do that, because a cluster keeps it when it is recovered or created from a
// backup.
type BackupSeries struct {
	// ID is part of the file names: eight hexadecimal digits.
	ID string `cbor:"1,keyasint"`
	// UnnamedUntil is the time, in milliseconds since 1970, up to which files without a series in
	// their name are this cluster's. It is 0 for a restored cluster, which never wrote any.
	UnnamedUntil int64 `cbor:"2,keyasint,omitempty"`
}

// seriesID derives the ID of a series from a random UUID.
func seriesID(uuid string) string {
	sum := sha256.Sum256([]byte(uuid))
	return hex.EncodeToString(sum[:4])
}

// BeginBackupSeries gives the cluster a BackupSeries. If it has one, nothing changes.
type BeginBackupSeries struct {
	Seed string `cbor:"1,keyasint"` // a random UUID
}

func (BeginBackupSeries) command() (Type, uint8) { return TypeBeginBackupSeries, 1 }

func (c BeginBackupSeries) check() error {
	if c.Seed == "" {
		return errors.New("a series of backups without a seed")
	}
	return nil
}

func beginBackupSeries(t *txn, c *BeginBackupSeries) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	if existing.BackupSeries == nil {
		next := *existing
		next.BackupSeries = &BackupSeries{ID: seriesID(c.Seed), UnnamedUntil: t.now}
		t.put(tableMeta, &next)
	}
	return nil, nil
}
