package server

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

const (
	// backupTime is the time layout in a backup's name.
	backupTime   = "20060102T150405Z"
	backupSuffix = ".backup"
	// maxBackupClockSkew is how far in the future the time in a name may be. A backup made under a clock
	// that was further ahead is ignored until its time is within that range.
	maxBackupClockSkew = time.Hour
)

// backupNames generates and parses the names of one cluster's automatic backups:
//
//	kmsd-CLUSTER-SERIES-TIME.backup               regular, by backup.every
//	kmsd-CLUSTER-SERIES-TIME-extra-INDEX.backup   extra, by backup.within
//	kmsd-CLUSTER-TIME.backup                      regular, before the cluster had a series
//
// Nodes that support only cluster version 5 recognize only the last form, and ignore the others.
// From cluster version 10, TIME is followed by -or-TIME if the clocks and the state disagreed about it.
// From version 12, names end with the position in the history: -INDEX-MARK, or -extra-INDEX-MARK.
type backupNames struct {
	prefix string           // common to all clusters with this id
	series fsm.BackupSeries // zero while the cluster has none
	state  *fsm.Snapshot
}

func backupNamesOf(state *fsm.Snapshot) backupNames {
	meta := state.View().Meta()
	names := backupNames{prefix: "kmsd-" + meta.ClusterID[:8] + "-", state: state}
	if meta.BackupSeries != nil {
		names.series = *meta.BackupSeries
	}
	return names
}

// A backupEntry is an automatic backup.
type backupEntry struct {
	series string
	at     time.Time
	// orAt is the later time at which the backup may have been made instead, or zero.
	orAt time.Time
	// extra is the log index of the state in an extra backup, and 0 for a regular one. It orders
	// extra backups even if the clocks of successive leaders differ.
	extra uint64
	// position is zero for a backup from before the history had marks.
	position fsm.Position
}

func (b backupEntry) isRegular() bool { return b.extra == 0 }

// name returns the name of a backup's file.
func (n backupNames) name(b backupEntry) string {
	name := b.at.Format(backupTime)
	if !b.orAt.IsZero() {
		name += "-or-" + b.orAt.Format(backupTime)
	}
	if b.series != "" {
		name = b.series + "-" + name
	}
	if b.extra != 0 {
		name += fmt.Sprintf("-extra-%d", b.extra)
	} else if b.position.Mark != 0 {
		name += fmt.Sprintf("-%d", b.position.Index)
	}
	if b.position.Mark != 0 {
		name += fmt.Sprintf("-%016x", b.position.Mark)
	}
	return n.prefix + name + backupSuffix
}

var backupNamePattern = lazyre.New(`^kmsd-[^-]+-(?:([0-9a-f]{8})-)?(\d{8}T\d{6}Z)(?:-or-(\d{8}T\d{6}Z))?` +
	`(?:(-extra)?-(\d+)(?:-([0-9a-f]{16}))?)?\.backup$`)

// parse is the inverse of name. ok is false for all other files.
func (n backupNames) parse(name string) (b backupEntry, ok bool) {
	parts := backupNamePattern.FindStringSubmatch(name)
	if parts == nil {
		return b, false
	}
	// Parse errors can be ignored, because the name then fails the round trip below.
	b.series = parts[1]
	b.at, _ = time.Parse(backupTime, parts[2])
	if b.series != "" {
		b.orAt, _ = time.Parse(backupTime, parts[3])
		index, _ := strconv.ParseUint(parts[5], 10, 64)
		if parts[4] != "" {
			b.extra = index
		}
		if mark, _ := strconv.ParseUint(parts[6], 16, 64); mark != 0 {
			b.position = fsm.Position{Mark: mark, Index: index}
		}
	}
	return b, n.name(b) == name
}

// owns reports whether a backup is of this cluster's history. Only such a backup is counted and deleted.
func (n backupNames) owns(b backupEntry) bool {
	return n.inSeries(b) && (b.position.Mark == 0 || n.state.Contains(b.position))
}

// inSeries reports whether a backup was made by this cluster, rather than by another one with the same
// ID. The cluster's disks may have been restored since, even to before it began its first series. The
// mark in the name then keeps the files of that series from counting as the cluster's own.
func (n backupNames) inSeries(b backupEntry) bool {
	isEarlier := b.at.UnixMilli() <= n.series.UnnamedUntil
	return b.series == n.series.ID || isEarlier && (b.series == "" || b.position.Mark != 0)
}

// split returns the backups among files, the newest first: this cluster's, and those of other
// clusters with the same ID.
func (n backupNames) split(files []string, now time.Time) (own, foreign []backupEntry) {
	for _, file := range files {
		switch b, ok := n.parse(file); {
		case !ok || b.at.Sub(now) >= maxBackupClockSkew:
		case n.owns(b):
			own = append(own, b)
		case !n.inSeries(b):
			foreign = append(foreign, b)
		}
	}
	slices.SortFunc(own, newestFirst)
	slices.SortFunc(foreign, newestFirst)
	return own, foreign
}

// future returns the names of this cluster's backups that split ignores because of their dates.
func (n backupNames) future(files []string, now time.Time) []string {
	return slices.DeleteFunc(slices.Clone(files), func(file string) bool {
		b, ok := n.parse(file)
		return !ok || !n.owns(b) || b.at.Sub(now) < maxBackupClockSkew
	})
}

func newestFirst(a, b backupEntry) int { return b.at.Compare(a.at) }
