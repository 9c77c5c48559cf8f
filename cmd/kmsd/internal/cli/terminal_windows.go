package cli

import (
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"
)

// TerminalPath names the console's keyboard. It cannot be written to, which only the question for an MFA code would do.
const TerminalPath = "CONIN$"

var readConsoleInput = windows.NewLazySystemDLL("kernel32.dll").NewProc("ReadConsoleInputW")

// An inputRecord is Windows' INPUT_RECORD, with the fields of a key event.
type inputRecord struct {
	eventType uint16
	isKeyDown int32
	_         [3]uint16 // the repeat count and the key's codes
	character uint16
	_         uint32 // the control keys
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
		if record.eventType == windows.KEY_EVENT && record.isKeyDown != 0 && record.character != 0 {
			text = append(text, record.character)
		}
	}
}
