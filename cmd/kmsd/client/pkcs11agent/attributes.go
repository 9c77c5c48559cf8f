package pkcs11agent

import "bytes"

// attributes are those of one object, by their types.
type attributes map[uint32]attribute

// An attribute is kept as the protocol encodes it, which depends on its type.
type attribute struct {
	size    int // in the program's memory
	encoded values
}

func ulong(n uint64) attribute     { return attribute{8, values(nil).ulongs(n)} }
func byteArray(b []byte) attribute { return attribute{len(b), values(nil).bytes(b)} }

func (a attribute) equal(other attribute) bool { return bytes.Equal(a.encoded, other.encoded) }

func (a attributes) setFlags(value bool, types ...uint32) {
	flag := attribute{1, values{0}}
	if value {
		flag.encoded[0] = 1
	}
	for _, t := range types {
		a[t] = flag
	}
}

// match reports whether an object has all attributes of a template. It compares their encodings, and stops at
// the first difference, so it needs no knowledge of other attributes' formats.
func (a attributes) match(template reader) bool {
	for range template.uint32() {
		own, ok := a[template.uint32()]
		isValid := template.bool()
		template.uint32() // the size
		if !ok || !isValid || !bytes.Equal(template.take(len(own.encoded)), own.encoded) {
			return false
		}
	}
	return !template.failed
}

// A search has the handles that findObjects has not returned yet.
type search struct{ handles []uint64 }

func findObjectsInit(c *connection, s *session, in *reader) response {
	s.search = new(search)
	for i, o := range c.objects {
		if o.attributes.match(*in) {
			s.search.handles = append(s.search.handles, uint64(i+1))
		}
	}
	return success(nil)
}

func findObjects(_ *connection, s *session, in *reader) response {
	if s.search == nil {
		return failure(ckrOperationNotInitialized)
	}
	count := min(in.length(), len(s.search.handles))
	found := s.search.handles[:count]
	s.search.handles = s.search.handles[count:]
	return success(list(found, count))
}

func findObjectsFinal(_ *connection, s *session, _ *reader) response {
	s.search = nil
	return success(nil)
}

// maxAttributes limits those of one request, and so the size of its response.
const maxAttributes = 256

func getAttributeValue(c *connection, _ *session, in *reader) response {
	a, count := c.object(in.ulong()).attributes, in.length()
	if a == nil {
		return failure(ckrObjectHandleInvalid)
	}
	if count > maxAttributes {
		return c.refuse(ckrArgumentsBad, "the program asks for more than 256 attributes at once")
	}
	if len(in.rest) > 8*count { // the format of that differs by release
		return c.refuse(ckrFunctionFailed, "the program asks for a template of attributes, which no object has")
	}
	out, result := values(nil).uint32(uint32(count)), uint64(ckrOK)
	for range count {
		kind, room := in.uint32(), in.length()
		out = out.uint32(kind)
		switch value, ok := a[kind]; {
		case !ok:
			out, result = append(out, 0), ckrAttributeTypeInvalid
		case room > 0 && room < value.size:
			out, result = append(out, 0), ckrBufferTooSmall
		default: // without a buffer, the client takes only the size
			out = append(append(out, 1).uint32(uint32(value.size)), value.encoded...)
		}
	}
	return success(out.ulongs(result))
}
