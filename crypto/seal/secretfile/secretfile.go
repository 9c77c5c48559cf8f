// Package secretfile decodes the files that hold a passphrase or a PIN.
//
// Its rule is a stored format. Sealed root keys, HSM tokens, LUKS key slots and imported HMAC keys depend on
// the exact bytes that it returns, so it must never change, and uses no library that might.
// Other text files are for package textfile.
package secretfile

import (
	"bytes"
	"encoding/binary"
	"strings"
	"unicode"
	"unicode/utf16"
)

// bom is the byte-order mark.
const bom = "\ufeff"

// Decode returns a file's text without its byte-order mark. UTF-16 is detected by the mark, or by a
// zero byte in the first character, since text never contains NUL (PowerShell:
// "about_Character_Encoding"). Anything else is treated as UTF-8 and may be invalid.
func Decode(data []byte) string {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}), len(data) > 1 && data[0] != 0 && data[1] == 0:
		order = binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}), len(data) > 1 && data[0] == 0 && data[1] != 0:
		order = binary.BigEndian
	default:
		return strings.TrimPrefix(string(data), bom)
	}
	units := make([]uint16, len(data)/2, len(data)/2+1)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	if len(data)%2 != 0 { // cut off within a character
		units = append(units, unicode.ReplacementChar)
	}
	return strings.TrimPrefix(string(utf16.Decode(units)), bom)
}

// Lines returns the lines of a file that are not blank, decoded and without LF or CRLF. Other white
// space is kept.
func Lines(data []byte) []string {
	var lines []string
	for line := range strings.SplitSeq(Decode(data), "\n") {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, strings.TrimSuffix(line, "\r"))
		}
	}
	return lines
}
