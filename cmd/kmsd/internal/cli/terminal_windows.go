package cli

import (
	"io"
	"os"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/term"
)

// TerminalPath names the console's keyboard. It cannot be written to, which only the question for an MFA code would do.
const TerminalPath = "CONIN$"

var readConsoleInput = windows.NewLazySystemDLL("kernel32.dll").NewProc("ReadConsoleInputW")

// An inputRecord is Windows' INPUT_RECORD, with the fields of a key event.
type inputRecord struct {
	eventType uint16
	isKeyDown int32
	_         uint16 // the repeat count
	key       uint16
	_         uint16 // the scan code
	character uint16
	_         uint32 // the control keys
}

// makeRaw turns off echo and line editing, and returns the previous state. The classic console pastes on Ctrl-V and
// Shift-Insert only with processed input and without virtual-terminal input, and term.MakeRaw sets the opposite.
// With processed input, Ctrl-C arrives as a signal.
func makeRaw(terminal int) (*term.State, error) {
	state, err := term.GetState(terminal)
	if err != nil {
		return nil, err
	}
	var mode uint32
	if err := windows.GetConsoleMode(windows.Handle(terminal), &mode); err != nil {
		return nil, err
	}
	mode &^= windows.ENABLE_ECHO_INPUT | windows.ENABLE_LINE_INPUT | windows.ENABLE_VIRTUAL_TERMINAL_INPUT
	mode |= windows.ENABLE_PROCESSED_INPUT
	return state, windows.SetConsoleMode(windows.Handle(terminal), mode)
}

// readHiddenLine reads a line without echo, and leaves the console in raw mode. term.ReadPassword would keep Ctrl-U
// in the line, and erase only the last byte of a character.
func readHiddenLine(terminal *os.File) (line []byte, err error) {
	if _, err := makeRaw(int(terminal.Fd())); err != nil {
		return nil, err
	}
	for key := make([]byte, 1); ; {
		if _, err := io.ReadFull(terminal, key); err != nil {
			return nil, err
		}
		switch key[0] {
		case '\r', ctrlD:
			return line, nil
		case '\n': // the rest of a pasted CRLF
		default:
			line = applyKey(line, key[0])
		}
	}
}

// readUntilPause reads from a console in raw mode until nothing has arrived for pastePause. It reads events,
// because a read of text would block after one that has none, such as the release of a key.
func readUntilPause(terminal int) (keys []byte, err error) {
	var text []uint16
	for {
		state, err := windows.WaitForSingleObject(windows.Handle(terminal), uint32(pastePause.Milliseconds()))
		if err != nil || state != windows.WAIT_OBJECT_0 {
			return []byte(string(utf16.Decode(text))), err
		}
		var record inputRecord
		var count uint32
		ok, _, err := readConsoleInput.Call(uintptr(terminal), uintptr(unsafe.Pointer(&record)), 1, uintptr(unsafe.Pointer(&count)))
		if ok == 0 {
			return nil, err
		}
		// A pasted character that the keyboard lacks arrives as if it were typed with Alt: on the release of that key.
		isTyped := record.isKeyDown != 0 || record.key == windows.VK_MENU
		if record.eventType == windows.KEY_EVENT && isTyped && record.character != 0 {
			text = append(text, record.character)
		}
	}
}
