package cli

import (
	"io"
	"io/fs"
	"os"
	"slices"
)

// ReserveInput declares that standard input carries the command's data. From then on, neither the question
// for an MFA code nor a profile's credential_process reads it. A command that reads all of its input before
// its first call need not call it.
func (s *Streams) ReserveInput() {
	s.inputReserved = true
	if s.detachStdin != nil {
		s.detachStdin()
	}
}

// ReserveInputFor calls ReserveInput if one of the paths names standard input.
func (s *Streams) ReserveInputFor(paths ...string) {
	if slices.Contains(paths, "-") || slices.Contains(paths, "/dev/stdin") {
		s.ReserveInput()
	}
}

// detachStdin replaces os.Stdin, which the AWS SDK passes to a credential_process, with the terminal or
// else the null device. Descriptor 0 and Process.Stdin stay as they are.
func detachStdin() {
	info, err := os.Stdin.Stat()
	if err == nil && info.Mode()&fs.ModeCharDevice != 0 {
		return // it is one of those already
	}
	replacement, err := os.OpenFile(TerminalPath, os.O_RDWR, 0)
	if err != nil {
		replacement, _ = os.Open(os.DevNull) // with nil, the program has no input either
	}
	os.Stdin = replacement
}

func openTerminal() (io.ReadWriteCloser, error) { return os.OpenFile(TerminalPath, os.O_RDWR, 0) }
