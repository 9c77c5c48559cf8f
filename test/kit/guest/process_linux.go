package guest

import "syscall"

// childAttributes ends a program when the test process dies without cleaning up, as it does on a timeout.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
