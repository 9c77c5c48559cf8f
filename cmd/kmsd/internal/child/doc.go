// Package child runs a user's program below kmsd, and passes on its signals and its exit code.
//
// Trust: the program runs as kmsd's user. It can escape a stop by leaving its process group. On Windows, cmd.exe
// would interpret the arguments of a batch file, so those with its special characters are refused.
package child
