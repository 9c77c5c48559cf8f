package durable

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// scratchPrefixes has the result of asPrefix for each directory that Scratch has created, until it is removed.
var scratchPrefixes sync.Map

// Scratch creates a temporary directory, like os.MkdirTemp, in which this process syncs nothing. An existing
// directory can never become one, so no setting can endanger real data.
func Scratch(parent, pattern string) (dir string, remove func() error, err error) {
	dir, err = os.MkdirTemp(parent, pattern)
	if err != nil {
		return "", nil, err
	}
	prefix := asPrefix(dir)
	scratchPrefixes.Store(prefix, true)
	remove = func() error {
		scratchPrefixes.Delete(prefix)
		return os.RemoveAll(dir)
	}
	return dir, remove, nil
}

// IsScratch reports whether path is a directory that Scratch has created, or is inside one.
func IsScratch(path string) bool {
	for prefix := range scratchPrefixes.Range {
		if strings.HasPrefix(asPrefix(path), prefix.(string)) {
			return true
		}
	}
	return false
}

func asPrefix(path string) string { return filepath.Clean(path) + string(filepath.Separator) }

// Sync syncs an open file or directory, unless IsScratch holds for it.
func Sync(f *os.File) error {
	if IsScratch(f.Name()) {
		return nil
	}
	return f.Sync()
}
