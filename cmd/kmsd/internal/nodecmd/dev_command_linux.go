package nodecmd

import (
	"os/exec"
	"runtime"
	"syscall"
)

// endWithParent makes a SIGKILL of this process kill the command too. The kernel watches the thread that
// starts the command, so the goroutine stays on it until release.
func endWithParent(cmd *exec.Cmd) (release func()) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread()
	return runtime.UnlockOSThread
}
