package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// VersionCheckedBackups is the first cluster version in which a backup can stop counting, and in which a
// cluster can be a rehearsal.
const VersionCheckedBackups uint32 = 13

// maxRetainedBackups limits BackupFiles.Retained.
const maxRetainedBackups = 1024

// BackupFiles is what the cluster knows about the files of its automatic backups.
type BackupFiles struct {
	// Counted is the file on which the cluster relies. It is zero if there is none.
	Counted BackupFile `cbor:"1,keyasint,omitzero"`
	// OwnKey is that of the latest automatic backup's RecordCoverage.
	OwnKey string `cbor:"2,keyasint,omitempty"`
	// Retained are the extra backups that their successors do not replace, oldest first.
	Retained []BackupMark `cbor:"3,keyasint,omitempty"`
}

// A BackupFile is an automatic backup in a store.
type BackupFile struct {
	Backup   BackupMark `cbor:"1,keyasint"`
	Node     string     `cbor:"2,keyasint"` // the ID of the node that wrote it
	Name     string     `cbor:"3,keyasint"`
	Size     int64      `cbor:"4,keyasint"` // bytes
	OffNodes bool       `cbor:"5,keyasint,omitempty"`
	// Base is the log index of the newest backup up to this one that no successor replaces, or 0.
	// Added is the number of key materials and values in this file that were written after Base.
	Base  uint64 `cbor:"6,keyasint,omitempty"`
	Added int    `cbor:"7,keyasint,omitempty"`
}

// BackupFiles returns the zero value before the first automatic backup of cluster version VersionCheckedBackups.
func (c *Cluster) BackupFiles() BackupFiles {
	if c.Files == nil {
		return BackupFiles{}
	}
	return *c.Files
}

// Retains reports whether the backup with a log index is among Retained.
func (f BackupFiles) Retains(index uint64) bool {
	return slices.ContainsFunc(f.Retained, func(m BackupMark) bool { return m.Index == index })
}

// recordFile adds the file of an automatic backup to next, the successor of the record existing.
func (c *RecordCoverage) recordFile(existing, next *Cluster, mark BackupMark) {
	kept := existing.KeptBackup
	if kept != nil && mark.Index <= kept.Index {
		return // a repeated or late report
	}
	if kept != nil && existing.Files == nil { // nobody checks the automatic backups that stored data lists without files
		for _, earlier := range []*BackupMark{&next.BackedUp, &next.BackedUpOffNodes} {
			if earlier.Index == kept.Index {
				*earlier = BackupMark{}
			}
		}
	}
	files := existing.BackupFiles()
	next.Files = &files
	files.OwnKey = c.OwnKey
	if c.OwnKey != "" {
		return
	}
	retained := slices.DeleteFunc(slices.Clone(files.Retained), func(m BackupMark) bool { return mark.Made-m.Made > c.Keep })
	if previous := files.Counted.Backup; c.RetainPrevious && previous.Index != 0 {
		retained = append(retained, previous)
	}
	files.Retained = retained[max(0, len(retained)-maxRetainedBackups):]
	files.Counted = c.File
	files.Counted.Backup = mark
	files.Counted.OffNodes = c.OffNodes
}

// DiscountBackup records that a file is missing or would not restore. It changes nothing unless that
// file is BackupFiles.Counted.
type DiscountBackup struct {
	Name string `cbor:"1,keyasint"`
}

func (DiscountBackup) command() (Type, uint8) { return TypeDiscountBackup, 1 }

func (c DiscountBackup) check() error {
	if c.Name == "" {
		return errors.New("a backup without a name")
	}
	return nil
}

func discountBackup(t *txn, c *DiscountBackup) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	if files := existing.BackupFiles(); files.Counted.Name == c.Name {
		files.Counted = BackupFile{}
		next := *existing
		next.Files = &files
		t.put(tableMeta, &next)
	}
	return nil, nil
}

// noteNewRecipients ends the coverage of all backups if next has a recipient that cannot decrypt them.
func (t *txn) noteNewRecipients(existing, next *Cluster) {
	isNew := func(recipient string) bool { return !slices.Contains(existing.BackupRecipients(), recipient) }
	if existing.ClusterVersion >= VersionCheckedBackups && slices.ContainsFunc(next.BackupRecipients(), isNew) {
		next.RecipientAdded = t.index
	}
}
