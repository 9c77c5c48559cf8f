package cli

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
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
	keyboard, _ := terminalPaths()
	replacement, err := os.OpenFile(keyboard, os.O_RDWR, 0)
	if err != nil {
		replacement, _ = os.Open(os.DevNull) // with nil, the program has no input either
	}
	os.Stdin = replacement
}

// terminalPaths returns the devices of the controlling terminal.
func terminalPaths() (keyboard, screen string) {
	if runtime.GOOS == "windows" {
		return "CONIN$", "CONOUT$"
	}
	return "/dev/tty", "/dev/tty"
}

// A terminal is the open controlling terminal.
type terminal struct{ keyboard, screen *os.File }

func openTerminal() (io.ReadWriteCloser, error) {
	keyboardPath, screenPath := terminalPaths()
	keyboard, err := os.OpenFile(keyboardPath, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	screen, err := os.OpenFile(screenPath, os.O_RDWR, 0)
	if err != nil {
		return nil, errors.Join(err, keyboard.Close())
	}
	return terminal{keyboard, screen}, nil
}

func (t terminal) Read(p []byte) (int, error)  { return t.keyboard.Read(p) }
func (t terminal) Write(p []byte) (int, error) { return t.screen.Write(p) }
func (t terminal) Close() error                { return errors.Join(t.keyboard.Close(), t.screen.Close()) }
