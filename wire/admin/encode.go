package admin

import (
	"bytes"
	"encoding/json"
)

// appendJSON appends v, a response of this package. It does not escape HTML, which could make names
// and policies six times as long.
func appendJSON(dst []byte, v any) []byte {
	text := bytes.NewBuffer(dst)
	encoder := json.NewEncoder(text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		panic("kmsd: encoding an admin response: " + err.Error())
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}
