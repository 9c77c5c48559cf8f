// Package commandtest has the tests that run whole commands, most of them against nodes in virtual time. They
// share one package, because each test binary links the whole program.
//
// A file's name begins with its command or topic. Files that end in kit_test.go have the helpers for that topic,
// and machine_test.go runs the program.
//
// Trust: only tests use it.
package commandtest
