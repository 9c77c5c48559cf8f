//go:build !linux

package nodecmd

import "os/exec"

// endWithParent does nothing here: only Linux can tie a process to its parent.
func endWithParent(*exec.Cmd) (release func()) { return func() {} }
