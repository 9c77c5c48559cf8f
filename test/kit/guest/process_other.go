//go:build !linux

package guest

import "syscall"

func childAttributes() *syscall.SysProcAttr { return nil }
