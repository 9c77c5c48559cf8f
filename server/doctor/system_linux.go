package doctor

import "golang.org/x/sys/unix"

// InMemory reports whether dir is on a file system that a reboot empties.
func InMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && (fs.Type == unix.TMPFS_MAGIC || fs.Type == unix.RAMFS_MAGIC)
}

// TimeSync asks the kernel whether NTP synchronizes the clock. A node cannot call it, because its
// systemd unit blocks the system call.
func TimeSync() Result {
	var timex unix.Timex
	_, err := unix.Adjtimex(&timex)
	return judgeTimex(&timex, err)
}

// maxClockError is the kernel's bound on the error of a clock that is not synchronized, in
// microseconds. Unlike STA_UNSYNC, it does not depend on the NTP daemon's settings.
const maxClockError = 16_000_000

func judgeTimex(timex *unix.Timex, err error) Result {
	switch {
	case err != nil:
		return Clock.Skip("the kernel does not tell whether the clock is synchronized", err, "timedatectl")
	case timex.Maxerror >= maxClockError:
		return Clock.Warn("this machine's clock is not synchronized with NTP", nil, FixClock)
	}
	return Clock.OK("this machine's clock is synchronized with NTP")
}
