package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/sim/simrt"
)

const (
	// sharedBackupDir stands in for a network file system. No power failure affects it.
	sharedBackupDir = "backups"
	// keptBackups is the number of regular backups that outlast their retention period.
	keptBackups = 3
)

var (
	regularBackup = regexp.MustCompile(`^kmsd-.*Z(-\d+-[0-9a-f]{16})?\.backup$`)
	auditFile     = regexp.MustCompile(`^audit-\d+-\w+\.jsonl(\.gz)?$`)
)

func (m *machine) backupDir() string {
	if m.world.sharedBackups {
		return sharedBackupDir
	}
	return filepath.Join(m.String(), "backups")
}

func (m *machine) backupConfig() config.Backup {
	w := m.world
	if w.backupEvery == 0 {
		return config.Backup{}
	}
	return config.Backup{Dir: m.backupDir(), Every: w.backupEvery, Keep: w.retention, Within: time.Minute}
}

// watchRetention runs in the machine's process before each file operation. It notes when backups and
// audit files are written by the true clock, and checks their removal.
func (m *machine) watchRetention(c simrt.FileCall) {
	if c.Op != "create" && c.Op != "remove" {
		return
	}
	dir, name := filepath.Dir(c.Path), filepath.Base(c.Path)
	if final, ok := durable.Unfinished(name); ok && c.Op == "create" {
		name = final
	}
	now := time.Now().Round(0).Add(-m.skew)
	switch isBackup := regularBackup.MatchString(name); {
	case !isBackup && (dir != m.auditDir() || !auditFile.MatchString(name)):
	case c.Op == "create":
		m.world.created[filepath.Join(dir, name)] = now
	case isBackup:
		m.checkBackupRemoval(c.Path, now)
	default:
		m.checkAuditRemoval(c.Path, now)
	}
}

func (m *machine) checkBackupRemoval(path string, now time.Time) {
	w, all := m.world, matching(m.backupDir(), regularBackup)
	if !slices.Contains(all, path) {
		return
	}
	w.checkDestruction("backup", path, w.created[path].Add(w.retention).Sub(now))
	if w.sharedBackups && len(all) <= keptBackups {
		w.fail("destruction: %v deletes %s, one of the last %d regular backups", m, path, len(all))
	}
}

// checkAuditRemoval ignores the removal of the newest file, which is empty, and of one that was compressed.
func (m *machine) checkAuditRemoval(path string, now time.Time) {
	w, all := m.world, matching(m.auditDir(), auditFile)
	plain := func(path string) string { return strings.TrimSuffix(path, ".gz") }
	i := slices.Index(all, path)
	if i < 0 || i == len(all)-1 || slices.Contains(all, plain(path)) && slices.Contains(all, plain(path)+".gz") {
		return
	}
	if info, err := os.Stat(path); err == nil && info.Size() == 0 {
		return // it has no records
	}
	closed := w.created[plain(all[i+1])]
	w.checkDestruction("audit file", path, closed.Add(w.retention).Sub(now))
	m.saveRecords()
}

// matching returns the paths of a directory's files whose names match, in order.
func matching(dir string, name *regexp.Regexp) []string {
	return slices.DeleteFunc(must(filepath.Glob(dir+"/*")), func(path string) bool { return !name.MatchString(filepath.Base(path)) })
}

// checkAutomaticBackups opens one of each member's automatic backups.
func (w *world) checkAutomaticBackups() {
	for _, m := range w.machines {
		all := matching(m.backupDir(), regularBackup)
		if len(all) > 0 && !m.isDamaged("backups/") {
			w.openFile(pick(all...))
		}
	}
}

// awaitAutomaticBackup allows for one of the leader's checks, which are ten seconds apart. Faults may have hit all earlier ones.
func (w *world) awaitAutomaticBackup() {
	w.await(15*time.Second, "there is no automatic backup", func() error {
		if w.backupEvery > 0 && !slices.ContainsFunc(w.machines, func(m *machine) bool { return len(matching(m.backupDir(), regularBackup)) > 0 }) {
			return fs.ErrNotExist
		}
		return nil
	})
}
