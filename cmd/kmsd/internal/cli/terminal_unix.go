//go:build unix

package cli

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// TerminalPath names the controlling terminal.
const TerminalPath = "/dev/tty"

// makeRaw turns off echo and line editing, and returns the previous state.
func makeRaw(terminal int) (*term.State, error) { return term.MakeRaw(terminal) }

// readHiddenLine reads a line without echo.
func readHiddenLine(terminal *os.File) ([]byte, error) { return term.ReadPassword(int(terminal.Fd())) }

// readUntilPause reads from a terminal in raw mode until nothing has arrived for pastePause.
func readUntilPause(terminal int) (keys []byte, err error) {
	for chunk := make([]byte, 4096); ; {
		var ready unix.FdSet
		ready.Set(terminal)
		n, err := unix.Select(terminal+1, &ready, nil, nil, new(unix.NsecToTimeval(pastePause.Nanoseconds())))
		if err == nil && n == 0 {
			return keys, nil
		}
		if err == nil {
			n, err = unix.Read(terminal, chunk)
		}
		switch {
		case err == unix.EINTR:
		case err != nil:
			return keys, err
		case n == 0:
			return keys, io.EOF
		default:
			keys = append(keys, chunk[:n]...)
		}
	}
}
