package server

import (
	"context"
	"slices"
	"sort"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/server/config"
)

// ListBackups returns the names of the automatic backups in backup.dir, of any cluster.
func ListBackups(ctx context.Context, c *config.Backup) ([]string, error) {
	if c.Dir == "" {
		return nil, nil
	}
	store, err := c.Store(ctx)
	if err != nil {
		return nil, err
	}
	files, err := store.List(ctx, "kmsd-")
	return slices.DeleteFunc(files, func(name string) bool { return !backupNamePattern.MatchString(name) }), err
}

// relistBackups updates the list from which the node warns of backups that are ahead. It needs no state.
func (n *Server) relistBackups(ctx context.Context) error {
	files, err := ListBackups(ctx, &n.cfg.Backups)
	if err == nil {
		n.coverage.listed.Store(&files)
	}
	return err
}

// BackupsAhead returns the locations of the automatic backups, among the files of dir, that have writes
// which the state lacks. The newest is first. It judges by their names.
func BackupsAhead(state *fsm.Snapshot, dir string, files []string) (locations []string) {
	if state.View().Meta() == nil {
		return nil
	}
	names := backupNamesOf(state)
	for _, b := range names.uncontained(files) {
		locations = append(locations, strings.TrimSuffix(awss3.TrimProfile(dir), "/")+"/"+names.name(b))
	}
	return locations
}

// ContainsBackup reports whether the name of an automatic backup shows that a state descends from it.
func ContainsBackup(state *fsm.Snapshot, name string) bool {
	b, ok := backupNamesOf(state).parse(name)
	return ok && b.position.Mark != 0 && state.Contains(b.position)
}

// uncontained returns the backups of this cluster, and of those from which it descends, that its history
// lacks. The newest is first.
func (n backupNames) uncontained(files []string) (list []backupEntry) {
	var others []backupEntry
	for _, file := range files {
		switch b, ok := n.parse(file); {
		case !ok, n.owns(b):
		case n.inSeries(b):
			list = append(list, b)
		case b.position.Mark == 0:
		case n.series.ID == "": // the state is from before the cluster's first automatic backup
			list = append(list, b)
		default:
			others = append(others, b)
		}
	}
	list = append(list, n.lostAtFounding(others)...)
	slices.SortFunc(list, newestFirst)
	return list
}

// lostAtFounding returns the backups of earlier series that have more than the state from which this cluster
// was recovered or restored. A series that began later belongs to a copy of the cluster.
func (n backupNames) lostAtFounding(others []backupEntry) []backupEntry {
	founding := n.state.Founding()
	if founding == nil || len(others) == 0 {
		return nil
	}
	isEarlier := map[string]bool{}
	lastContained := map[string]uint64{} // the history has followed a series at least up to this index
	for _, b := range others {
		contained := n.state.Contains(b.position)
		if contained {
			lastContained[b.series] = max(lastContained[b.series], b.position.Index)
		}
		if contained || b.at.UnixMilli() <= founding.Time {
			isEarlier[b.series] = true
		}
	}
	marks := n.state.View().Marks()
	return slices.DeleteFunc(others, func(b backupEntry) bool {
		if !isEarlier[b.series] || !n.state.Lacks(b.position) || b.isOriginOf(founding) {
			return true
		}
		return b.position.Index > lastContained[b.series] && b.isEarlierOrigin(marks, founding)
	})
}

// isOriginOf reports whether a cluster was founded on the backup's state. A backup is named after a mark
// that follows its state, so a cluster lacks that of its own origin. In a restored cluster, NoteOrigin is
// between the backup's state and the founding.
func (b backupEntry) isOriginOf(founding *fsm.Mark) bool {
	return b.position.Index+1 == founding.Index || b.position.Index+2 == founding.Index
}

// isEarlierOrigin is isOriginOf for the foundings before the newest. The state cannot tell them from other
// marks, so the mark must be the first after the backup by time as well as by index.
func (b backupEntry) isEarlierOrigin(marks []*fsm.Mark, newest *fsm.Mark) bool {
	i := sort.Search(len(marks), func(i int) bool { return marks[i].Index > b.position.Index })
	if i == 0 || i == len(marks) || marks[i].Index >= newest.Index {
		return false
	}
	before, after := marks[i-1], marks[i]
	made := b.at.Unix() // names have whole seconds
	return b.isOriginOf(after) && before.Time/1000 <= made && made <= after.Time/1000
}
