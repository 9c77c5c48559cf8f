// Package search searches audit logs: who did what, with which key, and when.
//
// A Follower reads logs line by line as they grow, parses each line into an Event once, and passes
// it to its consumers. An Index is the consumer that answers queries.
//
// A node indexes its own log that way. For a copy of another node's log it uses Index.FollowCopy,
// which gets the index of a busy log from that node (copy.go, answer.go, filters.go).
//
// Each segment of the index also has a table of the callers of each key and secret (callers*.go), so
// that Index.Callers can cover months without reading records.
//
// Trust: any text in an event may come from an attacker, who can put arbitrary values into the
// records of refused calls. Such text is only ever treated as data. An attacker who can write to a
// log's directory can forge events. Package audit detects that; this package does not check for it.
// A filter only says which lines to read, and every line is matched against the query. So a node
// that sends a wrong index can hide events of its own log and slow searches down, until a sample
// exposes it, but cannot make a search return an event that does not match. Tables of callers do
// supply answers, so they are built only from records and never received from another node.
package search
