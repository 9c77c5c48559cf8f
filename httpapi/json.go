package httpapi

import (
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/apis"
)

// typeJSON is the Content-Type of every awsJson response, whichever JSON type the request used.
var typeJSON = []string{"application/x-amz-json-1.1"}

// jsonFailure returns the body of an error response. The error table says how the message field is
// capitalized for each code. An empty message is omitted.
func jsonFailure(api *apis.Service, e *awstypes.Error) []byte {
	b := wire.AppendString([]byte(`{"__type":`), e.Code)
	if e.Message != "" {
		name := `,"message":`
		if api.ErrorInfo(e.Code).CapitalMessage {
			name = `,"Message":`
		}
		b = wire.AppendString(append(b, name...), e.Message)
	}
	return append(b, '}')
}
