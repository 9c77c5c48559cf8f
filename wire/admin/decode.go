package admin

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/kmsd/kmsd/wire"
)

// The messages for members that a request may not have. They never quote the request.
const (
	messageUnknown = "Payload contains an unknown member"
	messageTwice   = "Payload contains a duplicate member"
)

// member is how one member of a request is read.
type member struct {
	name string
	read func(*wire.Reader)
}

// decode reads a body that may hold the members and no others, each at most once,
// then runs check over what was read.
func decode(body []byte, check func(*wire.Checker), members ...member) error {
	r := wire.NewReader(body)
	problem := readMembers(&r, members...)
	if err := r.Err(); err != nil {
		return err
	}
	if problem != "" {
		return &wire.SerializationError{Message: problem}
	}
	var c wire.Checker
	check(&c)
	return c.Err()
}

// readMembers reads an object. It returns the message for an unknown or repeated member, or "".
func readMembers(r *wire.Reader, members ...member) (problem string) {
	if !r.Object() {
		return ""
	}
	var seen []string
	for r.Next() {
		i := slices.IndexFunc(members, func(m member) bool { return m.name == string(r.Name()) })
		switch {
		case i < 0:
			problem = messageUnknown
			r.Skip()
		case slices.Contains(seen, members[i].name):
			problem = messageTwice
			r.Skip()
		default:
			seen = append(seen, members[i].name)
			members[i].read(r)
		}
	}
	return problem
}

// decodeMarker is decode for a list whose only member is its marker.
func decodeMarker(body []byte, marker **string) error {
	return decode(body,
		func(c *wire.Checker) { c.OptionalText("marker", *marker, &ruleMarker) },
		member{"marker", func(r *wire.Reader) { *marker = r.OptionalText() }},
	)
}

// noCheck is for requests that the reader bounds completely.
func noCheck(*wire.Checker) {}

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
