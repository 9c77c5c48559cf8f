package service

import (
	"fmt"

	"github.com/kmsd/kmsd/wire"
)

// output appends a response body to dst. A nil output is an empty body.
type output func(dst []byte) []byte

// replySize is the initial capacity of a response body, in bytes. It is enough for a data key and
// its ciphertext.
const replySize = 512

func (o output) body() []byte {
	if o == nil {
		return nil
	}
	return o(make([]byte, 0, replySize))
}

func render(out any) output {
	switch out := out.(type) {
	case wire.Response:
		return out.AppendJSON
	case wire.XMLResponse:
		return out.AppendXML
	case nil, *None:
		return nil
	}
	panic(fmt.Sprintf("kmsd: %T cannot be rendered", out))
}
