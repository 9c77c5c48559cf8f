package peernet

import "syscall"

// setUserTimeout does nothing, because macOS has no TCP_USER_TIMEOUT. The deadlines of Raft's connections and
// of calls still apply.
func setUserTimeout(string, string, syscall.RawConn) error { return nil }
