package fsm

// A key that an application has created for a customer also has one tag and a last use. Like the key
// itself (store_packed.go), each is stored as one small object.

// A packedUsage is the packed form of a Usage whose IDs are UUIDs.
type packedUsage struct {
	Versioned
	kind                *usageKind
	time                int64
	key, event, request packedID
}

// A usageKind holds what many uses share.
type usageKind struct{ region, operation string }

// pack returns nil for a use that has no packed form.
func (u *Usage) pack(s *state) *packedUsage {
	key, keyOK := packID(u.KeyID)
	event, eventOK := packID(u.EventID)
	request, requestOK := packID(u.RequestID)
	if !keyOK || !eventOK || !requestOK {
		return nil
	}
	return &packedUsage{u.Versioned, s.kinds.uses.intern(usageKind{u.Region, u.Operation}), u.Time, key, event, request}
}

func (p *packedUsage) appendID(dst []byte) []byte { return p.key.appendAfter(dst, p.kind.region) }

func (p *packedUsage) unpack() record {
	var buf [3 * idLength]byte
	ids := string(p.request.appendTo(p.event.appendTo(p.key.appendTo(buf[:0]))))
	return &Usage{
		Versioned: p.Versioned, Region: p.kind.region, KeyID: ids[:idLength], Operation: p.kind.operation,
		Time: p.time, EventID: ids[idLength : 2*idLength], RequestID: ids[2*idLength:],
	}
}

func (p *packedUsage) write(w *recordWriter) {
	w.optNumber(0, p.ModIndex)
	w.text(1, p.kind.region)
	w.id(2, p.key)
	w.text(3, p.kind.operation)
	w.number(4, uint64(p.time))
	w.id(5, p.event)
	w.id(6, p.request)
}

// A packedTag is the packed form of a tagSet with one tag.
type packedTag struct {
	Versioned
	kind   *tagKind
	digits [16]byte // the key's ID; kind.multiRegion determines its format
}

// A tagKind holds a tag that many keys may share.
type tagKind struct {
	region      string
	multiRegion bool
	tags        [1]Tag
}

// maxTagKinds limits the interned tags. Callers choose tags, so the table would otherwise keep every
// value that a key has ever had.
const maxTagKinds = 4096

// pack returns nil for a set that has no packed form.
func (t *tagSet) pack(s *state) *packedTag {
	key, ok := packID(t.KeyID)
	if !ok || len(t.Tags) != 1 {
		return nil
	}
	if len(s.kinds.tags.kinds) >= maxTagKinds {
		clear(s.kinds.tags.kinds)
	}
	return &packedTag{t.Versioned, s.kinds.tags.intern(tagKind{t.Region, key.multiRegion, [1]Tag(t.Tags)}), key.digits}
}

func (p *packedTag) key() packedID { return packedID{p.digits, p.kind.multiRegion} }

func (p *packedTag) appendID(dst []byte) []byte { return p.key().appendAfter(dst, p.kind.region) }

func (p *packedTag) unpack() record {
	var buf [idLength]byte
	return &tagSet{Versioned: p.Versioned, Region: p.kind.region, KeyID: string(p.key().appendTo(buf[:0])), Tags: p.kind.tags[:]}
}

func (p *packedTag) write(w *recordWriter) {
	w.optNumber(0, p.ModIndex)
	w.text(1, p.kind.region)
	w.id(2, p.key())
	w.begin(3, cborArray, 1)
	w.head(cborArray, 2)
	for _, s := range [...]string{p.kind.tags[0].Key, p.kind.tags[0].Value} {
		w.head(cborText, uint64(len(s)))
		w.out = append(w.out, s...)
	}
}

// tagsIn returns the tags in a stored record of table tags, which may be nil. It does not allocate.
func tagsIn(stored record) []Tag {
	switch rec := stored.(type) {
	case *packedTag:
		return rec.kind.tags[:]
	case *tagSet:
		return rec.Tags
	}
	return nil
}
