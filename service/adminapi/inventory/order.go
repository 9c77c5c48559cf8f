package inventory

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
)

// A value is what a key is sorted by: a text or a time. It is zero if the key has none, or if the
// caller may not read it.
type value struct {
	text string
	time int64
}

// maxSortText is how many bytes of a text determine its order. A marker has to hold them.
const maxSortText = 256

func textValue(text string) value {
	text = strings.ToLower(text)
	return value{text: text[:min(len(text), maxSortText)]}
}

// A column returns the value of the reader's current key.
type column func(*reader) value

// columns has the values of the request's member "sort".
var columns = map[string]column{
	"keyId":        func(k *reader) value { return value{text: k.id} },
	"alias":        firstAlias,
	"description":  ofMetadata(func(m metadata) value { return textValue(m.description) }),
	"state":        ofMetadata(func(m metadata) value { return value{text: m.state} }),
	"keySpec":      ofMetadata(func(m metadata) value { return value{text: m.spec} }),
	"keyUsage":     ofMetadata(func(m metadata) value { return value{text: m.usage} }),
	"origin":       ofMetadata(func(m metadata) value { return value{text: m.origin} }),
	"created":      ofMetadata(func(m metadata) value { return value{time: m.created} }),
	"validTo":      ofMetadata(func(m metadata) value { return value{time: m.validTo} }),
	"deletionDate": ofMetadata(func(m metadata) value { return value{time: m.deletion} }),
	"lastUsed": func(k *reader) value {
		used, _, _ := k.lastUse()
		return value{time: used}
	},
	"nextRotation": func(k *reader) value {
		next, _ := k.nextRotation()
		return value{time: next}
	},
	"lastRotation": func(k *reader) value {
		last, _ := k.lastRotation()
		return value{time: last}
	},
	"tags": firstTag,
}

func ofMetadata(pick func(metadata) value) column {
	return func(k *reader) value {
		m, _ := k.metadata()
		return pick(m)
	}
}

func firstAlias(k *reader) value {
	names, _ := k.aliases()
	if len(names) == 0 {
		return value{}
	}
	return textValue(names[0])
}

func firstTag(k *reader) value {
	tags, _ := k.tags()
	if len(tags) == 0 {
		return value{}
	}
	tag := slices.MinFunc(tags, compareTags)
	return textValue(tag.Key + "=" + tag.Value)
}

func compareTags(a, b fsm.Tag) int { return strings.Compare(a.Key, b.Key) }

// A position is a key's place in the order.
type position struct {
	value
	id string
}

// A ranking keeps the first positions of those that are added, with memory for only twice as many.
type ranking struct {
	size       int
	descending bool
	kept       []position
	// trimmed is set once kept begins with size positions in order.
	trimmed bool
}

// compare puts keys without a value last, and keys with equal values in the order of their IDs.
func (r *ranking) compare(a, b position) int {
	order := cmp.Or(cmp.Compare(a.time, b.time), strings.Compare(a.text, b.text))
	switch {
	case order == 0:
		return strings.Compare(a.id, b.id)
	case a.value == value{}:
		return 1
	case b.value == value{}:
		return -1
	case r.descending:
		return -order
	}
	return order
}

func (r *ranking) add(p position) {
	if r.trimmed && r.compare(p, r.kept[r.size-1]) > 0 {
		return
	}
	r.kept = append(r.kept, p)
	if len(r.kept) == 2*r.size {
		r.kept, r.trimmed = r.first(), true
	}
}

// first returns the first positions, in order.
func (r *ranking) first() []position {
	slices.SortFunc(r.kept, r.compare)
	return r.kept[:min(len(r.kept), r.size)]
}
