package nodelogs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kmsd/kmsd/audit/store"
)

// damagedSuffix is appended to the name of a file that prevents a copy from opening. The file is
// not deleted, because it may hold the only records of a node that no longer exists.
const damagedSuffix = ".damaged"

// damagedPath returns the path that prevented the copy in dir from opening, or "" if err does not
// indicate damage.
func damagedPath(dir string, err error) string {
	var broken *store.BreakError
	var failed *fs.PathError
	switch {
	case errors.As(err, &broken) && broken.File != "":
		return filepath.Join(dir, broken.File)
	case errors.Is(err, syscall.EISDIR) && errors.As(err, &failed) && filepath.Dir(failed.Path) == dir:
		return failed.Path
	case errors.Is(err, syscall.ENOTDIR):
		for _, path := range []string{filepath.Dir(dir), dir} {
			if info, err := os.Stat(path); err == nil && !info.IsDir() {
				return path
			}
		}
	}
	return ""
}

// reopenDisplaced rereads the copies whose files another program has taken away, so that their lines
// are fetched again even if the original log has stopped growing.
func (l *Logs) reopenDisplaced() {
	l.splitting.Lock()
	defer l.splitting.Unlock()
	for _, name := range l.names() {
		l.mu.Lock()
		m := l.copies[name]
		l.mu.Unlock()
		if m == nil || !m.Displaced() {
			continue
		}
		_ = l.closeCopy(name) // its file is gone
		if _, err := os.Stat(l.path(name)); err != nil {
			continue
		}
		if _, err := l.open(name); err != nil {
			l.cfg.Logger.Error("audit: a copy of another node's log cannot be used", "dir", l.path(name), "err", err)
		}
	}
}
