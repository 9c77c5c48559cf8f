package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// reserveSize is the size of a reserve file, in bytes.
const reserveSize = 16 << 20

// A Reserve is a ballast file that only occupies disk space. If other programs fill the volume, the
// owner deletes it to free enough space to start, report the problem and keep running.
type Reserve struct {
	Dir  string // on the volume
	File string // a path inside Dir
	// Measure returns the volume's free space and size. It is normally the package's Measure.
	Measure func(dir string) Room
}

// GiveBack removes the file if the volume's free space is less than the reserve's size. It reports
// whether it did.
func (r Reserve) GiveBack() (bool, error) {
	if space := r.Measure(r.Dir); space.Size == 0 || space.Free >= reserveSize {
		return false, nil
	}
	err := os.Remove(r.File)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Hold creates the file if it is missing or too short, provided that the free space is at least
// four times its size.
func (r Reserve) Hold() error {
	info, err := os.Stat(r.File)
	if err == nil && (!info.Mode().IsRegular() || info.Size() >= reserveSize) {
		return nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if r.Measure(r.Dir).Free < 4*reserveSize {
		return nil
	}
	f, err := durable.Create(r.File)
	if err != nil {
		return err
	}
	defer f.Abort()
	if err := f.Allocate(reserveSize); err != nil {
		return fmt.Errorf("reserving disk space in %s: %w", r.File, err)
	}
	return f.Commit()
}
