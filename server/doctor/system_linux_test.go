package doctor

import (
	"testing"

	"golang.org/x/sys/unix"
)

// The kernel reports a maximum error of 16 s while nothing synchronizes the clock (adjtimex(2)).
func TestUnsynchronizedClock(t *testing.T) {
	t.Parallel()
	wantResult(t, judgeTimex(&unix.Timex{Maxerror: 16_000_000}, nil), Warning, "not synchronized")
	wantResult(t, judgeTimex(&unix.Timex{Maxerror: 50_000}, nil), OK, "synchronized")
	wantResult(t, judgeTimex(new(unix.Timex), unix.EPERM), Skipped, "")
}

func TestDirectoryInRAM(t *testing.T) {
	t.Parallel()
	wantResult(t, SyncLatency("the directory", "/dev/shm"), Warning, "is in RAM")
}
