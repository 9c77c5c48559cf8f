package kmipapi

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

// maxCriteria limits the attributes in a Locate request.
const maxCriteria = 32

// criteria are what a Locate request asks for (§4.9).
type criteria struct {
	id, name string // the first of each, for the indexes
	// hopeless is set for a search for archived objects or the empty name.
	hopeless bool
	filters  []filter
}

// A filter is one attribute of the request, or two that give a range of dates.
type filter struct {
	name    kmip.AttributeName
	value   any
	encoded item
	// from and to are the range of a date, in seconds since 1970.
	from, to int64
	ranged   bool
	derive   func(*object) any // nil if the attribute is always stored
}

func newCriteria(in *payloads.LocateRequestPayload) (criteria, error) {
	c := criteria{
		id:       firstValue[string](in.Attribute, kmip.AttributeNameUniqueIdentifier),
		name:     firstValue[kmip.Name](in.Attribute, kmip.AttributeNameName).NameValue,
		hopeless: in.StorageStatusMask != 0 && in.StorageStatusMask&kmip.StorageStatusOnlineStorage == 0,
	}
	if c.name == "" && slices.ContainsFunc(in.Attribute, named(kmip.AttributeNameName)) {
		c.hopeless = true
	}
	if len(in.Attribute) > maxCriteria {
		return c, invalidField("Locate takes at most " + strconv.Itoa(maxCriteria) + " attributes.")
	}
	for _, a := range in.Attribute {
		c.add(a.AttributeName, a.AttributeValue)
	}
	switch in.ObjectGroupMember {
	case 0:
	case kmip.ObjectGroupMemberFresh:
		c.add(kmip.AttributeNameFresh, true)
	default:
		return c, unsupported("A default member of a group")
	}
	return c, nil
}

func (c *criteria) add(name kmip.AttributeName, value any) {
	f := filter{name: name, value: value, encoded: encode(kmip.TagAttributeValue, value)}
	if f.encoded.kind() == ttlv.TypeDateTime {
		date := f.encoded.number()
		starts := func(g filter) bool { return g.name == name && g.encoded.kind() == ttlv.TypeDateTime && !g.ranged }
		if i := slices.IndexFunc(c.filters, starts); i >= 0 {
			first := &c.filters[i]
			first.from, first.to, first.ranged = min(first.from, date), max(first.to, date), true
			return
		}
		f.from, f.to = date, date
	}
	if i := slices.IndexFunc(derivations, func(d derivation) bool { return d.name == name }); i >= 0 {
		f.derive = derivations[i].value
	}
	c.filters = append(c.filters, f)
}

// match reports whether an object passes all filters, and subtracts the work from steps.
func (c *criteria) match(o *object, steps *int) bool {
	*steps--
	for i := range c.filters {
		if !c.filters[i].match(o, steps) {
			return false
		}
	}
	return true
}

func (f *filter) match(o *object, steps *int) bool {
	stored := false
	*steps -= 1 + len(o.Metadata.Attributes)
	for i := range o.Metadata.Attributes {
		if a := &o.Metadata.Attributes[i]; a.Name == string(f.name) {
			stored = true
			if f.matchEncoded(a.Value, steps) {
				return true
			}
		}
	}
	if stored || f.derive == nil {
		return false
	}
	switch value := f.derive(o).(type) {
	case time.Time:
		return f.from <= value.Unix() && value.Unix() <= f.to
	case kmip.Digest, kmip.RNGParameters:
		*steps -= authorizationSteps // encoding costs about as much
		return f.matchEncoded(encode(kmip.TagAttributeValue, value), steps)
	default:
		return value == f.value
	}
}

func (f *filter) matchEncoded(value item, steps *int) bool {
	*steps -= len(value) / 256
	switch {
	case value.kind() != f.encoded.kind():
		return false
	case value.kind() == ttlv.TypeDateTime:
		return f.from <= value.number() && value.number() <= f.to
	case f.name == kmip.AttributeNameCryptographicUsageMask:
		return value.number()&f.encoded.number() == f.encoded.number()
	case value.kind() == ttlv.TypeStructure:
		return hasFields(value, f.encoded, steps)
	}
	return bytes.Equal(value, f.encoded)
}

// hasFields reports whether a structure has all fields of another, in the same order.
func hasFields(value, wanted item, steps *int) bool {
	next, rest := cut(wanted.value())
	for field := range value.fields() {
		*steps--
		if bytes.Equal(field, next) {
			next, rest = cut(rest)
		}
	}
	return next == nil
}
