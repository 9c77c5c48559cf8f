package audit

import (
	"errors"
	"os"
	"path/filepath"
)

// Sync makes the lines that the log or copy in dir has now survive a power failure. A reader calls
// it before it durably stores something that it has derived from them.
func Sync(dir string) error {
	files, err := listFiles(dir)
	if err != nil || len(files) == 0 {
		return err
	}
	f, err := os.Open(filepath.Join(dir, files[len(files)-1].name)) // the others were synced when they were closed
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
