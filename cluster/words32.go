//go:build 386 || arm || mips || mipsle

package cluster

// 32-bit platforms are rejected at compile time rather than later, when the log has grown. bbolt
// maps the whole Raft log file into memory, which is limited to 2 GiB on those platforms, and the
// log of a large state exceeds that (raft_limit.go).
const _ = kmsd_needs_a_64_bit_machine_as_ARCHITECTURE_md_explains
