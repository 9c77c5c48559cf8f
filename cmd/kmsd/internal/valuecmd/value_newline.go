package valuecmd

import (
	"bytes"
	"unicode"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// cutNewline removes one final LF or CRLF.
func cutNewline(value []byte) (before []byte, found bool) {
	before, found = bytes.CutSuffix(value, []byte("\n"))
	if found {
		before = bytes.TrimSuffix(before, []byte("\r"))
	}
	return before, found
}

func isOneLine(text []byte) bool { return utf8.Valid(text) && !bytes.ContainsAny(text, "\n\x00") }

// checkEnd refuses a piped line with a final newline, which echo adds. It cannot drop the newline unasked, because
// that may belong to an encryption key. It calls current only for such a line, and accepts one that is already stored.
// Parsers ignore the newline after a JSON object.
func (s *valueSource) checkEnd(std *cli.Streams, value []byte, current func() ([]byte, error)) error {
	line, hasNewline := cutNewline(value)
	if !hasNewline || !isOneLine(line) || s.TrimNewline || isObject(stored{data: value}) {
		warnOfFinalSpace(std, value)
		return nil
	}
	const cause = "the value is one line with a final newline, which programs would read as part of it"
	switch {
	case s.File == nil:
		existing, err := current()
		if err != nil && kmsclient.Code(err) == "" { // a writer need not be allowed to read
			return err
		}
		if !bytes.Equal(existing, value) {
			return cli.Usagef("nothing was stored, because %s.\nPass --trim-newline to drop it, or --file - to keep it", cause)
		}
	case *s.File != "-":
		warnf(std, "%s. If that is not intended, store it again with --trim-newline", cause)
	}
	return nil
}

// warnOfFinalSpace warns of a password that was pasted with a space. After a JSON object, white space is harmless.
func warnOfFinalSpace(std *cli.Streams, value []byte) {
	visible := bytes.TrimRightFunc(value, func(r rune) bool { return unicode.In(r, unicode.White_Space, unicode.Cf) })
	if len(visible) < len(value) && isOneLine(visible) && !isObject(stored{data: value}) {
		warnf(std, "the value ends with white space, which programs will read as part of it. If that is not intended, store it again without that")
	}
}
