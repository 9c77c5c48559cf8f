//go:build failpoint

package failpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// machine is the directory of KMSD_FAILPOINT_MACHINE.
var machine = os.Getenv("KMSD_FAILPOINT_MACHINE")

// clockPoll is how often the control file "clock" is reread.
const clockPoll = 20 * time.Millisecond

// clock is this process's simulated clock.
var clock = struct {
	mu              sync.Mutex
	spec            string        // guarded by mu; the file's last content
	rate            float64       // guarded by mu
	step            time.Duration // guarded by mu; of the wall clock
	real, simulated time.Duration // guarded by mu; the real and simulated times of the last poll
}{rate: 1}

// Boot converts the machine's boot time to the simulated one. The rate is constant between polls of
// the control file, so time never goes backward.
func Boot(real time.Duration) time.Duration {
	if machine == "" {
		return real
	}
	clock.mu.Lock()
	defer clock.mu.Unlock()
	if clock.real == 0 {
		clock.real, clock.simulated = real, real
	}
	passed := max(0, real-clock.real) // another goroutine may have read a later time first
	simulated := clock.simulated + time.Duration(float64(passed)*clock.rate)
	if passed >= clockPoll {
		clock.real, clock.simulated = real, simulated
		setClock(read("clock"))
	}
	return simulated
}

// setClock applies the content of the control file. The caller holds clock.mu.
func setClock(text string) {
	if text == clock.spec {
		return
	}
	var step string
	_, err := fmt.Sscan(text, &clock.rate, &step)
	if err == nil {
		clock.step, err = time.ParseDuration(step)
	}
	if err != nil {
		panic(fmt.Sprintf("kmsd: the clock %q of a failpoint: %v", text, err))
	}
	clock.spec = text
	acknowledge("clock " + text)
}

// Wall converts the wall clock time to the simulated one.
func Wall(real time.Time) time.Time {
	clock.mu.Lock()
	defer clock.mu.Unlock()
	return real.Add(clock.step)
}

// Disk injects the configured delay. It is called before a disk sync.
func Disk() {
	if machine == "" {
		return
	}
	text := read("disk")
	if text == "" {
		return
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		panic("kmsd: the disk of a failpoint: " + err.Error())
	}
	time.Sleep(d)
	acknowledge("disk " + text)
}

// freezeIfRequested stops the process if the control file "stop" names the point.
func freezeIfRequested(point, detail string) {
	if machine == "" {
		return
	}
	text := read("stop")
	if text == "" || text != point && text != point+";"+detail {
		return
	}
	if err := os.Remove(filepath.Join(machine, "stop")); err != nil {
		return // the test removed the file, or another goroutine is stopping the process
	}
	acknowledge("stop " + text)
	_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	select {}
}

// read returns the content of a control file, or "" if it does not exist.
func read(name string) string {
	text, err := os.ReadFile(filepath.Join(machine, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		panic("kmsd: the machine of a failpoint: " + err.Error())
	}
	return strings.TrimSpace(string(text))
}

// acknowledge reports to the test that a fault has taken effect.
func acknowledge(what string) { appendLine(filepath.Join(machine, "felt"), what) }
