// Package harden protects a process that has keys in its memory. The programs call it first.
//
// Trust: root can read all memory, and so can anyone who may trace other users' processes.
package harden
