package raftstore

func (f osFile) Datasync() error { return f.Sync() }
