// Package cli provides what all commands share: their streams and environment, exit codes and
// confirmation prompts. It imports nothing of the server.
//
// Trust: commands print text that comes from accounts, nodes and files. Streams escapes it, so that
// an attacker can neither control the terminal nor forge lines of output.
package cli
