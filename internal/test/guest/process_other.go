//go:build !linux

package guest

import "syscall"

func qemuAttributes() *syscall.SysProcAttr { return nil }
