package audit

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

// The bounds of a record's objects, in bytes of JSON.
const (
	// maxObject bounds requestParameters, responseElements, additionalEventData and
	// serviceEventDetails (CloudTrail record contents: 100 KB).
	maxObject = 100 << 10
	// maxRefused bounds requestParameters of a refused call, since making such a call needs no
	// permission.
	maxRefused = 4 << 10
	// maxShortened bounds an object that had to be shortened. It is small because the record shares a
	// log entry with the command, which holds the long value itself.
	maxShortened = 16 << 10
	// digestSize is the most that a digest takes, with its quotes.
	digestSize = len(`"sha256: length:"`) + 2*sha256.Size + 10
)

// shortenDepth is the nesting depth below which a long value is replaced as a whole.
const shortenDepth = 4

// Shortened returns the object unchanged if its JSON has at most limit bytes. Otherwise its longest
// values are replaced by "sha256:HEX length:BYTES" until it fits, so that a caller cannot push names
// out of a record by padding another parameter. The digest is of the text of a string, and of the JSON
// of a list or object. limit must be 1,024 or more.
func (p Params) Shortened(limit int) Params {
	if len(p.buf) < limit {
		return p
	}
	whole := append(slices.Clip(p.buf), '}')
	short := appendShortened(nil, whole, min(limit, maxShortened), 0)
	if short[0] != '{' { // even the names are too long
		return Params{append([]byte(`{"omitted":`), short...)}
	}
	return Params{short[:len(short)-1]}
}

// A member is a member of an object, or an element of a list.
type member struct {
	prefix []byte // the quoted name and the colon; nil in a list
	value  []byte
}

// appendShortened appends at most limit bytes for a JSON value. limit is digestSize or more.
func appendShortened(dst, value []byte, limit, depth int) []byte {
	if len(value) <= limit {
		return append(dst, value...)
	}
	if depth == shortenDepth || value[0] != '{' && value[0] != '[' {
		return appendDigest(dst, value)
	}
	members, ok := split(value, limit/2) // a member takes two bytes or more
	each := share(members, limit)
	if !ok || each < digestSize {
		return appendDigest(dst, value)
	}
	dst = append(dst, value[0])
	for i, m := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendShortened(append(dst, m.prefix...), m.value, each, depth+1)
	}
	return append(dst, value[len(value)-1])
}

// split returns the members of an object or list. It reports false if there are more than most.
func split(value []byte, most int) (members []member, ok bool) {
	for p := range jsonobject.Parts(string(value)) {
		if len(members) == most {
			return nil, false
		}
		m := member{value: value[p.ValueAt:p.End()]}
		if value[0] == '{' {
			m.prefix = append(appendString(nil, p.Name), ':')
		}
		members = append(members, m)
	}
	return members, true
}

// share returns how many bytes each value may take so that the whole has at most limit. What short
// values do not need goes to the long ones.
func share(members []member, limit int) int {
	left := limit - len("{}")
	sizes := make([]int, len(members))
	for i, m := range members {
		left -= len(m.prefix) + len(",")
		sizes[i] = len(m.value)
	}
	slices.Sort(sizes)
	for i, size := range sizes {
		if each := left / (len(sizes) - i); size > each {
			return each
		}
		left -= size
	}
	return limit
}

func appendDigest(dst, value []byte) []byte {
	var text string
	if value[0] == '"' && json.Unmarshal(value, &text) == nil {
		value = []byte(text)
	}
	return fmt.Appendf(dst, `"sha256:%x length:%d"`, sha256.Sum256(value), len(value))
}
