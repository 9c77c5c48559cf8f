package guest

import "syscall"

// qemuAttributes ends QEMU when the test process dies without cleaning up, as it does on a timeout.
func qemuAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
