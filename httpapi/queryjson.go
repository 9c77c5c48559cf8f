package httpapi

import (
	"bytes"
	"encoding/xml"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/wire"
)

// typePlainJSON is the Content-Type of query protocol responses that are sent as JSON.
var typePlainJSON = []string{"application/json"}

// acceptsJSON reports whether a query call gets a JSON response. It does if the service offers JSON
// and Accept lists it first, as programs do that verify a presigned STS call of another program.
func (x *exchange) acceptsJSON() bool {
	return x.api().OffersJSON && prefersJSON(x.r.Header)
}

func prefersJSON(h http.Header) bool {
	first, _, _ := strings.Cut(h.Get("Accept"), ",")
	first, _, _ = strings.Cut(first, ";")
	return strings.EqualFold(strings.TrimSpace(first), typePlainJSON[0])
}

// writeQuery sends a query protocol response, given as XML, in the format that the client accepts.
// In JSON, an error has no enclosing ErrorResponse element.
func (x *exchange) writeQuery(status int, answer []byte) {
	if !x.acceptsJSON() {
		x.write(status, typeXML, answer)
		return
	}
	d := xml.NewDecoder(bytes.NewReader(answer))
	b := appendMembers(nil, d, "")
	if status != http.StatusOK {
		b = bytes.TrimSuffix(bytes.TrimPrefix(b, []byte(`{"ErrorResponse":`)), []byte("}"))
	}
	x.write(status, typePlainJSON, b)
}

// appendMembers appends the content of the element name, up to its end tag, as JSON. STS responses
// contain no lists.
func appendMembers(b []byte, d *xml.Decoder, name string) []byte {
	text, separator := "", byte('{')
	for {
		token, _ := d.Token() // nil at the end; the XML is this package's own
		switch t := token.(type) {
		case xml.StartElement:
			b = append(wire.AppendString(append(b, separator), t.Name.Local), ':')
			b = appendMembers(b, d, t.Name.Local)
			separator = ','
		case xml.CharData:
			text += string(t)
		case xml.EndElement, nil:
			if separator == ',' {
				return append(b, '}')
			}
			return appendScalar(b, name, text)
		}
	}
}

// appendScalar appends a value in the JSON type of the named field. Timestamps are Unix seconds.
func appendScalar(b []byte, name, text string) []byte {
	switch name {
	case "PackedPolicySize", "SessionTokenSize", "SessionTokenUtilization":
		return append(b, text...)
	case "Expiration":
		if t, err := time.Parse(time.RFC3339, text); err == nil {
			return strconv.AppendInt(b, t.Unix(), 10)
		}
	}
	return wire.AppendString(b, text)
}
