package kmipapi

import (
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"
)

// A request is the input of an operation whose payload has the library's type P. Its encoding, the body
// of the pipeline's call, is the version followed by the item Request Payload.
type request[P any] struct {
	version version
	id      string // the Unique Identifier, if the payload has one
	payload P
}

// Decode implements wire.Request.
func (in *request[P]) Decode(body []byte) error {
	if len(body) < 2 || version(body[0]) > newest || !wellFormed(body[1:], maxDepth) {
		return errMalformedPayload
	}
	payload, _ := cut(body[1:])
	if !decode(payload, &in.payload) {
		return errMalformedPayload
	}
	in.version = version(body[0])
	if id := payload.field(kmip.TagUniqueIdentifier); id != nil {
		in.id = string(id.value())
	}
	return checkOrder(payload, fieldsOf(any(&in.payload).(kmip.OperationPayload).Operation()))
}

var errMalformedPayload = invalidMessage("The Request Payload lacks a field, or has one of the wrong type.")

// checkOrder refuses fields that are unknown or out of order, except for vendors' fields at the end. The
// library would silently ignore them and all that follow, such as a filter or authenticated data.
func checkOrder(payload item, order []int) error {
	for field := range payload.fields() {
		i := slices.Index(order, field.tag())
		switch {
		case field.tag()>>16 == extensionTags:
			order = nil
		case i < 0:
			return invalidMessage("The field " + ttlv.TagString(field.tag()) + " is unknown, repeated or out of order.")
		case slices.Contains(repeatable, field.tag()):
			order = order[i:]
		default:
			order = order[i+1:]
		}
	}
	return nil
}

var repeatable = []int{kmip.TagAttribute, kmip.TagAttributeName, kmip.TagQueryFunction, kmip.TagProtocolVersion}

// A response is the output of an operation.
type response struct {
	payload item
	// followUp is the payload for the operation's follow-up write, or nil if none is needed.
	followUp item
}

// AppendJSON implements wire.Response, whose bytes the pipeline does not interpret. It wipes the payload.
func (out *response) AppendJSON(dst []byte) []byte {
	defer clear(out.payload)
	return append(append(dst, out.payload...), out.followUp...)
}

func respond(v version, payload kmip.OperationPayload) *response {
	return &response{payload: encodeFor(v, kmip.TagResponsePayload, payload)}
}

// respondWithID returns a response that has only a Unique Identifier.
func respondWithID(id string) *response {
	return &response{payload: structure(kmip.TagResponsePayload, textItem(kmip.TagUniqueIdentifier, id))}
}
