package textfile

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
)

// JSONError returns the offset of the first byte or escape that keeps a text from being JSON, or the text's
// length if it ends too early. It reports false for what encoding/json accepts. It drops the parser's
// message, which quotes the text.
func JSONError(text string) (offset int, found bool) {
	err := json.Unmarshal([]byte(text), new(jsontext.Value), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return len(text), true
	}
	if mistake, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return int(mistake.ByteOffset), true
	}
	return 0, false
}
