package fsm

import (
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// ChangedSince reports whether a client or an operator may have changed the state after a log index.
// A snapshot has no trace of deletions, so a state that was loaded from a later one counts as changed.
func (s *Snapshot) ChangedSince(index uint64) bool {
	r := s.root
	last := max(r.floor, r.revoked)
	for number, t := range r.tables {
		if t != nil && collections[number].backup == extraBackup {
			last = max(last, t.mod)
		}
	}
	return last > index
}

// revokes reports whether a change from before to c ends sessions or changes who can decrypt backups.
func (c *Cluster) revokes(before *Cluster) bool {
	return c.SessionOffset != before.SessionOffset || !slices.Equal(c.BackupRecipients(), before.BackupRecipients())
}

// An UnbackedCounter counts the keys, key materials and values that a backup lacks. It caches the
// count of each shard, so that a call reads only the shards that have changed since the previous call or
// since the backup. It reads all of them once after a snapshot was loaded.
//
// The zero value is ready for use. A counter serves one machine, and is not safe for concurrent
// use.
type UnbackedCounter struct {
	backup BackupMark
	// index is the log index of the state that was last counted.
	index               uint64
	keys, materials     shardCounts
	secrets, parameters shardCounts // of their versions

	kmipClients, kmipAuthority, kmipObjects shardCounts
}

// Count returns how many keys and key materials of a state are not in a backup.
//
// A rotation adds a material and no key; a replica adds a key and no material. Imported material
// counts while it is present, and counts again after any change, because the state does not
// distinguish a reimport from other changes.
func (c *UnbackedCounter) Count(s *Snapshot, backup BackupMark) (keys, materials int) {
	c.update(s.root, backup)
	return c.keys.total, c.materials.total
}

// CountValues returns how many versions of secrets and parameters are not in a backup. A secret's
// version counts in each Region, and counts again after it was encrypted under another key. KMIP
// objects, clients and their CA count after each change.
func (c *UnbackedCounter) CountValues(s *Snapshot, backup BackupMark) int {
	c.update(s.root, backup)
	return c.secrets.total + c.parameters.total + c.kmipClients.total + c.kmipAuthority.total + c.kmipObjects.total
}

func (c *UnbackedCounter) update(r *root, backup BackupMark) {
	if backup != c.backup || r.index < c.index {
		*c = UnbackedCounter{backup: backup, index: backup.Index} // at that index the backup lacked nothing
	}
	since := c.index
	if since < r.floor { // the shards do not know what changed before floor
		*c, since = UnbackedCounter{backup: backup}, 0
	}
	c.keys.update(r.tables[tableKeys], since, func(rec record) bool {
		return rec.mod() > backup.Index && r.keyIsNewer(rec, backup)
	})
	c.materials.update(r.tables[tableMaterials], since, func(rec record) bool {
		m, plain := rec.(*Material) // a packed one is always present
		return rec.mod() > backup.Index && (!plain || m.Present())
	})
	newer := func(rec record) bool { return rec.mod() > backup.Index }
	c.secrets.update(r.tables[tableSecretVersions], since, newer)
	c.parameters.update(r.tables[tableParameterVersions], since, newer)
	c.kmipClients.update(r.tables[tableKMIPClients], since, newer)
	c.kmipAuthority.update(r.tables[tableKMIPAuthority], since, newer)
	c.kmipObjects.update(r.tables[tableKMIPObjects], since, newer)
	c.index = r.index
}

// keyIsNewer reports whether a key whose record was written after a backup was also created after
// it. Records do not store their creation index, but a key's first material is written with the key
// and never again, unless it is imported. For imported keys and replicas only the creation time is
// available, which depends on clocks. Their materials are still counted by index.
func (r *root) keyIsNewer(rec record, backup BackupMark) bool {
	if p, ok := rec.(*packedKey); ok && p.created > backup.Made {
		return true
	}
	k := unpacked(rec).(*Key)
	if k.Created > backup.Made {
		return true
	}
	materials, _ := r.owned(materialsByKey, k.MaterialOwner())
	if materials == nil || k.Origin == awstypes.OriginExternal {
		return false
	}
	_, first, ok := materials.tree.Min()
	return ok && first.mod() > backup.Index
}

// shardCounts has a number of records for each leaf of a table.
type shardCounts struct {
	leaves [fanout][fanout]int32
	total  int
}

// update counts the matching records again in the leaves that were written after an index.
func (c *shardCounts) update(t *table, since uint64, matches func(record) bool) {
	if t == nil || t.mod <= since {
		return
	}
	for i, g := range t.groups {
		if g == nil || g.mod <= since {
			continue
		}
		for j, l := range g.leaves {
			if l.lastMod() <= since {
				continue
			}
			var n int32
			for _, rec := range l.recs {
				if matches(rec) {
					n++
				}
			}
			c.total += int(n - c.leaves[i][j])
			c.leaves[i][j] = n
		}
	}
}
