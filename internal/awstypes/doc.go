// Package awstypes defines the vocabulary that kmsd's packages share: key identifiers and ARNs, the
// names of specs, usages and states, principals, and the table of errors. It contains only names
// and rules about names: nothing here reads a clock, opens a file or keeps state.
//
// The parsers, such as ParseARN, receive input from unauthenticated clients. Their allocations are
// at most proportional to the input, and they never panic.
package awstypes
