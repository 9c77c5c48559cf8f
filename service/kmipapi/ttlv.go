package kmipapi

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"
)

const (
	// headerSize is the size of an item's tag, type and length. Values are padded to a multiple of it.
	headerSize = 8
	// maxDepth limits nested structures. The deepest messages of the specification have ten levels.
	maxDepth = 16
	// extensionTags is the first byte of the tags that vendors define.
	extensionTags = 0x54
)

// An item is one encoded TTLV item with its padding (§9.1). Messages are split and joined as items, so
// that the library decodes each payload once, inside the pipeline. The methods require a well-formed item.
type item []byte

func (i item) tag() int        { return int(binary.BigEndian.Uint32(i) >> 8) }
func (i item) kind() ttlv.Type { return ttlv.Type(i[3]) }
func (i item) value() []byte   { return i[headerSize:][:binary.BigEndian.Uint32(i[4:])] }

// number returns the value of an integer, enumeration, Boolean or date, and 0 for other types.
func (i item) number() int64 {
	switch i.kind() {
	case ttlv.TypeInteger, ttlv.TypeEnumeration:
		return int64(int32(binary.BigEndian.Uint32(i.value())))
	case ttlv.TypeLongInteger, ttlv.TypeBoolean, ttlv.TypeDateTime:
		return int64(binary.BigEndian.Uint64(i.value()))
	}
	return 0
}

// fields yields the items of a structure, and nothing for other types.
func (i item) fields() iter.Seq[item] {
	return func(yield func(item) bool) {
		if i.kind() != ttlv.TypeStructure {
			return
		}
		for field, rest := cut(i.value()); field != nil && yield(field); {
			field, rest = cut(rest)
		}
	}
}

// field returns a structure's first item with a tag, or nil.
func (i item) field(tag int) item {
	for field := range i.fields() {
		if field.tag() == tag {
			return field
		}
	}
	return nil
}

// cut returns the first item of data, or nil if it is incomplete.
func cut(data []byte) (first item, rest []byte) {
	if len(data) < headerSize {
		return nil, data
	}
	size := headerSize + (uint64(binary.BigEndian.Uint32(data[4:]))+7)&^7
	if size > uint64(len(data)) {
		return nil, data
	}
	return data[:size:size], data[size:]
}

// wellFormed reports whether data is a sequence of items whose lengths fit their types, with at most
// depth levels. The library checks neither.
func wellFormed(data []byte, depth int) bool {
	for len(data) > 0 {
		var i item
		if i, data = cut(data); i == nil || depth == 0 || i.tag() == 0 || !i.wellFormedValue(depth) {
			return false
		}
	}
	return true
}

func (i item) wellFormedValue(depth int) bool {
	switch size := len(i.value()); i.kind() {
	case ttlv.TypeStructure:
		return wellFormed(i.value(), depth-1)
	case ttlv.TypeInteger, ttlv.TypeEnumeration, ttlv.TypeInterval:
		return size == 4
	case ttlv.TypeLongInteger, ttlv.TypeBoolean, ttlv.TypeDateTime:
		return size == 8
	case ttlv.TypeBigInteger:
		return size > 0 && size%8 == 0
	case ttlv.TypeTextString, ttlv.TypeByteString:
		return true
	}
	return false
}

// structure joins sequences of items into a structure.
func structure(tag int, fields ...[]byte) item {
	size := 0
	for _, f := range fields {
		size += len(f)
	}
	out := binary.BigEndian.AppendUint32(make([]byte, 0, headerSize+size), uint32(tag)<<8|uint32(ttlv.TypeStructure))
	out = binary.BigEndian.AppendUint32(out, uint32(size))
	for _, f := range fields {
		out = append(out, f...)
	}
	return out
}

// textItem is like encode, without the cost of an encoder.
func textItem(tag int, text string) item {
	out := make(item, headerSize+(len(text)+7)&^7)
	binary.BigEndian.PutUint64(out, uint64(tag)<<40|uint64(ttlv.TypeTextString)<<32|uint64(len(text)))
	copy(out[headerSize:], text)
	return out
}

// encode encodes a value with all its fields.
func encode(tag int, value any) item {
	e := ttlv.NewTTLVEncoder()
	e.TagAny(tag, value)
	return e.Bytes()
}

// versionSetter makes an encoder omit the fields of later versions from what follows.
type versionSetter struct {
	ProtocolVersion kmip.ProtocolVersion `ttlv:",set-version"`
}

// encodeFor encodes a value with the fields that a version has.
func encodeFor(v version, tag int, value any) item {
	e := ttlv.NewTTLVEncoder()
	e.TagAny(kmip.TagResponseHeader, versionSetter{v.protocol()})
	start := len(e.Bytes())
	e.TagAny(tag, value)
	return e.Bytes()[start:]
}

// decode decodes an item, and reports whether it has the value's type. It accepts the fields of all
// versions, because Percona's library sends Offset Items in KMIP 1.0. The library's errors are
// dropped, because they may quote key material. It gets a copy, because it overwrites negative big integers.
func decode(i item, value any) (ok bool) {
	defer func() { ok = recover() == nil && ok }()
	i = slices.Clone(i)
	defer clear(i)
	d, err := ttlv.NewTTLVDecoder(i)
	return err == nil && d.TagAny(i.tag(), value) == nil
}

// A version is a minor version of KMIP 1.
type version byte

const newest version = 4

func (v version) protocol() kmip.ProtocolVersion {
	return kmip.ProtocolVersion{ProtocolVersionMajor: 1, ProtocolVersionMinor: int32(v)}
}

// versionOf reports false for a version that is not served.
func versionOf(p kmip.ProtocolVersion) (version, bool) {
	if p.Major() != 1 || p.Minor() < 0 || p.Minor() > int(newest) {
		return newest, false
	}
	return version(p.Minor()), true
}
