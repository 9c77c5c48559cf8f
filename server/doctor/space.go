package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/audit/nodelogs"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/volume"
)

const (
	// A node warns with less than lowFreePercent of free space.
	lowFreePercent = 10
	// A volume that the audit log fills within urgentDays fails the check, and within noticeDays it
	// causes a warning.
	urgentDays = 7
	noticeDays = 365
	// usualMembers is the size of the cluster that a machine without a node is checked for.
	usualMembers = 3
)

func showDiskUse(dir string) string { return WarnDiskLow.About(dir, "").Command }

// FreeSpace judges the volume of dir. name describes the directory.
func FreeSpace(name, dir string, room volume.Room) Result {
	text := fmt.Sprintf("the volume of %s has %s of %s free", name, volume.FormatSize(float64(room.Free)), volume.FormatSize(float64(room.Size)))
	switch {
	case room.Size == 0:
		return DiskSpace.Skip("the volume of "+name+" reports no size", nil, "df -h "+safetext.ShellQuote(dir))
	case room.Under(volume.Low):
		return DiskSpace.Fail(fmt.Sprintf("%s, and a node needs %s", text, volume.FormatSize(float64(room.Needs(volume.Low)))), nil, showDiskUse(dir))
	case room.Inodes > 0 && room.FreeInodes == 0:
		return DiskSpace.Fail(text+", but no free inodes, so no file can be created", nil, inodeUseCommand(dir))
	case room.LowOnInodes():
		return DiskSpace.Warn(fmt.Sprintf("%s, but only %d free inodes", text, room.FreeInodes), nil, inodeUseCommand(dir))
	case room.Below(lowFreePercent):
		return DiskSpace.Warn(text, nil, showDiskUse(dir))
	}
	return DiskSpace.OK(text)
}

// inodeUseCommand returns a command that lists the directories with the most files on the volume of dir.
func inodeUseCommand(dir string) string {
	return WarnInodesLow.About(dir, "").Command
}

// AuditSpace compares the free space with the growth and the size limit of the audit log in dir, and
// of its copies of the other nodes' logs.
func AuditSpace(dir string, keep store.Retention, room volume.Room, now time.Time) []Result {
	logs, err := forecasts(dir, keep, now)
	switch {
	case room.Size == 0:
		return nil // FreeSpace reports it
	case errors.Is(err, fs.ErrNotExist):
		rate := DiskSpace.Skip("the audit rate is not known before the node has run", nil, FixStart)
		return append(judgeLimit(keep, usualMembers, Usable(room)), rate)
	case err != nil:
		return []Result{DiskSpace.Skip("the audit log cannot be read", err, "sudo kmsd doctor")}
	}
	available := Usable(room)
	for _, log := range logs {
		available += log.Size
	}
	return append(judgeLimit(keep, len(logs), available), judgeGrowth(logs, Usable(room)))
}

// Usable returns the bytes that can be written before the node stops serving.
func Usable(room volume.Room) float64 {
	return max(0, float64(room.Free)-float64(room.Needs(volume.Low)))
}

// forecasts returns the forecasts of a node's own log and of its copies.
func forecasts(dir string, keep store.Retention, now time.Time) ([]store.Forecast, error) {
	own, err := store.ForecastSize(dir, keep, now)
	if err != nil {
		return nil, err
	}
	if keep.Age == 0 || keep.Age > nodelogs.Lookback {
		keep.Age = nodelogs.Lookback
	}
	logs := []store.Forecast{own}
	copies, _ := os.ReadDir(filepath.Join(dir, "nodes")) // a single node has none
	for _, entry := range copies {
		if f, err := store.ForecastSize(filepath.Join(dir, "nodes", entry.Name()), keep, now); err == nil {
			logs = append(logs, f)
		}
	}
	return logs, nil
}

// judgeLimit warns if a burst of calls can fill the volume. The search index counts as one more log.
func judgeLimit(keep store.Retention, logs int, available float64) []Result {
	needed := float64(keep.Bytes) * float64(logs+1)
	share := int(available*3/4) / (max(logs, usualMembers) + 1) // with a margin, so that the warning does not return
	fits := fmt.Sprintf("%s  # audit.keep: [400d, %dMiB]", FixSettings, min(99_999, max(1, share>>20)))
	switch {
	case keep.Bytes == 0:
		return []Result{DiskSpace.Warn("audit.keep has no size limit, so a burst of calls can fill the volume", nil, fits)}
	case needed > available:
		text := fmt.Sprintf("audit.keep lets the audit logs grow to %s, but only %s are available", volume.FormatSize(needed), volume.FormatSize(available))
		return []Result{DiskSpace.Warn(text, nil, fits)}
	}
	return nil
}

func judgeGrowth(logs []store.Forecast, usable float64) Result {
	var perDay float64
	for _, log := range logs {
		perDay += log.PerDay
	}
	text := "the audit logs grow by " + volume.FormatSize(perDay) + " a day"
	days := daysUntilFull(logs, usable)
	filled := fmt.Sprintf("%s, which fills the volume within %d days", text, days)
	if days == 1 {
		filled = text + ", which fills the volume within a day"
	}
	switch {
	case usable == 0: // FreeSpace reports it, and the logs need not be the cause
		return DiskSpace.Skip("the growth of the audit logs cannot be judged while the volume is full", nil, "df -h")
	case perDay == 0 || days > noticeDays:
		return DiskSpace.OK(text + ", which fits for more than a year")
	case days <= urgentDays:
		return DiskSpace.Fail(filled, nil, FixSettings+"  # lower audit.keep, or enlarge the volume")
	}
	return DiskSpace.Warn(filled, nil, FixSettings+"  # lower audit.keep, or enlarge the volume")
}

// daysUntilFull returns more than noticeDays if the logs still fit then.
func daysUntilFull(logs []store.Forecast, usable float64) int {
	for days := 1; days <= noticeDays; days++ {
		var growth float64
		for _, log := range logs {
			growth += min(log.PerDay*float64(days), max(0, log.Final-log.Size))
		}
		if growth > usable {
			return days
		}
	}
	return noticeDays + 1
}
