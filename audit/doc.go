// Package audit creates records in CloudTrail's format. Package store writes them to the log.
//
// A Record is one event. It renders itself with CloudTrail's field order, and can be carried in the
// Raft log (Encode, DecodeRecord), so that a new leader can write the records that a failed leader
// had committed but not logged. The package does not decide what may be logged: callers must not
// pass plaintexts, ciphertexts, credentials, tokens or key material.
//
// Trust: every string in a record may come from an attacker. Rendering escapes anything that could
// end a line, break out of a string or control a terminal. It truncates the user agent, the host
// and the error message, and never fails.
package audit
