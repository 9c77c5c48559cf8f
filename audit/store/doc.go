// Package store keeps audit records in a durable, hash-chained log of plain files.
//
// A Log appends records to JSON Lines files. Append returns once the kernel has the line, and every
// line contains its sequence number and the SHA-256 of the previous line. Closed files are
// compressed with gzip in the background, and the oldest are deleted according to the retention
// limits. A retention record is written first, so that the chain can be verified from its new
// start. Verify walks such a directory and reports its breaks. A Reader returns the lines in order
// and can follow a log that is being written: Log.Wait waits for more lines, and a Hold keeps
// unread lines from being deleted.
//
// A Mirror is a copy of another node's log. Its files can also consist of Blocks, which are stored
// as that node has compressed them. Readers and Verify accept all formats, in any order.
//
// A record is never dropped silently: after the first failed write or fsync, every Append fails
// until Reopen. Reopen and Open rewrite the newest file, because retrying a failed fsync proves
// nothing. The removal of a file that is in use counts as a failure. The files are deliberately not
// encrypted.
//
// Trust: an attacker who can write to the directory can rewrite the log. The chain reveals a
// changed, removed, swapped or inserted line unless all later hashes were recomputed, but it cannot
// reveal that the newest lines were truncated or the very last one was changed. VerifyAfter can,
// given a value of Log.Head or Summary that was stored elsewhere, such as in a Mirror on another
// node.
package store
