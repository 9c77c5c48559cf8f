// Package failpoint lets a test kill the process at chosen points, as a power loss would: after
// each step that makes something durable, and between the steps of protocols that involve several
// nodes.
//
// It requires the build tag "failpoint". In other builds, a Point is empty and Hit has no body, so
// the package adds nothing to the binary. A test checks this. A binary built with the tag is only
// for tests: anyone who controls its environment can kill it.
//
// The environment variable KMSD_FAILPOINT selects the mode:
//
//	list                        prints the names of all points and exits
//	trace:FILE                  appends a line for each hit: point, detail and number
//	kill:POINT;DETAIL;NUMBER    kills the process at that hit
//
// The number counts the hits with the same point and detail. If KMSD_FAILPOINT_ARM names a file,
// hits count only once that file exists. KMSD_FAILPOINT_SETTINGS is a comma-separated list of
// settings that make some events happen sooner:
//
//	snapshots    Raft takes a snapshot every few entries and retains few entries
//	brief        Raft takes a snapshot every few seconds, for busy clusters
//	hasty        Raft's timeouts are short, for clusters with one voter
//
// KMSD_FAILPOINT_MACHINE names a directory of control files that inject faults at any time. The
// process appends each fault that has taken effect to the file "felt".
//
//	clock    "1.09 -2s": the boot clock's rate, and the wall clock's offset
//	disk     "300ms": the delay added to each sync of Raft's log
//	stop     "POINT" or "POINT;DETAIL": the process removes the file at the next
//	         matching hit, and freezes until it is killed
package failpoint
