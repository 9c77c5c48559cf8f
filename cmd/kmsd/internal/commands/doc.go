// Package commands parses the command line and runs the command that it names. It has the tree of all commands,
// the help, the man page and shell completion. The commands themselves are in the sibling packages whose names end
// in "cmd", and their tests in package commandtest.
//
// Trust: anyone who controls the arguments runs any command with the user's rights. A parse error of a command
// that stores a value never repeats an argument, which could be that value.
package commands
