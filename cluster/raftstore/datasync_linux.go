package raftstore

import "syscall"

func (f osFile) Datasync() error { return syscall.Fdatasync(int(f.Fd())) }
