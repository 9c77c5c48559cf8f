// Package clocks holds the rules by which a cluster trusts its members' wall clocks. They decide when keys,
// values, backups and audit files may be destroyed.
//
// Readings go in and decisions come out: the package reads no clock, and has no goroutines, locks or files.
// The tables in its tests are the specification.
//
//   - A [Sample] combines the members' clocks, so that a minority of wrong ones has no effect.
//   - [State.Stamp] decides how far a command advances the state's time, so that a jump of all clocks is noticed.
//   - [State.Judge] returns the [Verdict] on what may expire.
//
// There are three kinds of time. A wall clock shows the date, and can be set. A boot clock only counts
// forward. The state's time is the latest timestamp of any command. Timestamps are in milliseconds since 1970, and
// durations of type int64 are in milliseconds.
package clocks
