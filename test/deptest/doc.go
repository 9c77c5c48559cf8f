// Package deptest enforces the rules for imports and pinned libraries: which package may import
// which (the table in ARCHITECTURE.md is generated from these rules), which library may be used
// where, and which versions of the cluster's libraries build together. It also lists the files that
// may open key material or hold the root key (boundary_test.go), the members of AWS's requests
// that no handler reads (members_test.go), and the files of the pipeline that may ask whether a value
// has a method (methods_test.go). It contains only tests.
//
// A failure here means that a dependency points upward, that a package or library was added without
// an entry in the table, or that a pin was lost. The tables guard against mistakes, not against an
// attacker who can edit them too.
package deptest
