package fsm

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"unicode/utf8"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// decodeFast is the fast path for decoding keys, materials and aliases, which make up most of a
// large snapshot. The general decoder (store_codec.go) takes several times as long. The result is
// trusted only if encoding it again gives the same bytes. In every other case decodeFast returns
// nil, and the caller falls back to the general decoder.
func decodeFast(table uint8, text []byte, scratch *bytes.Buffer) record {
	r := recordReader{text: text}
	var rec record
	switch table {
	case tableKeys:
		rec = readKey(&r)
	case tableMaterials:
		rec = readMaterial(&r)
	case tableAliases:
		rec = readAlias(&r)
	default:
		return nil
	}
	if r.failed {
		return nil
	}
	encodeStored(scratch, rec)
	if !bytes.Equal(scratch.Bytes(), text) {
		return nil
	}
	return rec
}

// encodeStored replaces the contents of buf with the encoding of a record, which may be packed.
// Common records are encoded without allocating, so that writing a snapshot does not trigger
// garbage collection.
func encodeStored(buf *bytes.Buffer, rec record) {
	buf.Reset()
	w := recordWriter{out: append(buf.AvailableBuffer(), 0)} // reserved for the number of fields
	switch rec := rec.(type) {
	case *packedKey:
		rec.write(&w)
	case *packedMaterial:
		rec.write(&w)
	case *packedTag:
		rec.write(&w)
	case *packedUsage:
		rec.write(&w)
	case *Alias:
		rec.write(&w)
	default:
		w.unsupported = true
	}
	if w.unsupported {
		encode(buf, unpacked(rec))
		return
	}
	w.out[0] = major(cborMap) | byte(w.fields)
	buf.Write(w.out)
}

// The major types of CBOR that the records have (RFC 8949, §3.1).
const (
	cborUint  = 0
	cborBytes = 2
	cborText  = 3
	cborArray = 4
	cborMap   = 5
)

func major(kind byte) byte { return kind << 5 }

// A recordWriter writes the fields of a record in ascending order of their numbers.
type recordWriter struct {
	out         []byte
	fields      int  // 23 at most
	unsupported bool // the record has a value that this writer cannot encode
}

func (w *recordWriter) head(kind byte, n uint64) {
	switch {
	case n < 24:
		w.out = append(w.out, major(kind)|byte(n))
	case n < 1<<8:
		w.out = append(w.out, major(kind)|24, byte(n))
	case n < 1<<16:
		w.out = binary.BigEndian.AppendUint16(append(w.out, major(kind)|25), uint16(n))
	case n < 1<<32:
		w.out = binary.BigEndian.AppendUint32(append(w.out, major(kind)|26), uint32(n))
	default:
		w.out = binary.BigEndian.AppendUint64(append(w.out, major(kind)|27), n)
	}
}

func (w *recordWriter) number(field byte, n uint64) {
	w.fields++
	w.head(cborUint, uint64(field))
	w.head(cborUint, n)
	w.unsupported = w.unsupported || int64(n) < 0
}

func (w *recordWriter) text(field byte, s string) {
	w.begin(field, cborText, len(s))
	w.out = append(w.out, s...)
}

func (w *recordWriter) id(field byte, id packedID) {
	w.begin(field, cborText, idLength)
	w.out = id.appendTo(w.out)
}

// optNumber and optText write fields that are omitted when they are zero.
func (w *recordWriter) optNumber(field byte, n uint64) {
	if n != 0 {
		w.number(field, n)
	}
}

func (w *recordWriter) optText(field byte, s string) {
	if s != "" {
		w.text(field, s)
	}
}

// begin writes a field's number and the head of its value. The caller appends the value's bytes.
func (w *recordWriter) begin(field, kind byte, size int) {
	w.fields++
	w.head(cborUint, uint64(field))
	w.head(kind, uint64(size))
}

// A recordReader reads what a recordWriter writes. Anything else sets failed.
type recordReader struct {
	text   []byte
	failed bool
}

// head reads the head of a value and returns its major type and its number.
func (r *recordReader) head() (kind byte, n uint64) {
	if len(r.text) == 0 {
		r.failed = true
		return 0, 0
	}
	first := r.text[0]
	r.text = r.text[1:]
	kind, n = first>>5, uint64(first&31)
	if n < 24 {
		return kind, n
	}
	size := 1 << (n - 24)
	if n > 27 || len(r.text) < size {
		r.failed = true
		return 0, 0
	}
	n = 0
	for _, b := range r.text[:size] {
		n = n<<8 | uint64(b)
	}
	r.text = r.text[size:]
	return kind, n
}

// fields calls field with the number of each field, until reading fails.
func (r *recordReader) fields(field func(number uint64)) {
	kind, n := r.head()
	r.failed = r.failed || kind != cborMap || n > 23
	for ; n > 0 && !r.failed; n-- {
		kind, number := r.head()
		r.failed = r.failed || kind != cborUint
		if !r.failed {
			field(number)
		}
	}
	r.failed = r.failed || len(r.text) > 0
}

func (r *recordReader) number() uint64 {
	kind, n := r.head()
	r.failed = r.failed || kind != cborUint || n > 1<<62
	return n
}

// bytes returns the bytes of a value. The result aliases r.text.
func (r *recordReader) bytes(kind byte) []byte {
	got, n := r.head()
	r.failed = r.failed || got != kind || n > uint64(len(r.text))
	if r.failed {
		return nil
	}
	b := r.text[:n]
	r.text = r.text[n:]
	r.failed = kind == cborText && !utf8.Valid(b)
	return b
}

// commonStrings are values that most keys have. Decoding them allocates no memory.
var commonStrings = [...]string{
	string(awstypes.SymmetricDefault), string(awstypes.EncryptDecrypt), string(awstypes.OriginKMS), string(awstypes.ManagerCustomer), string(awstypes.Enabled),
	string(awstypes.RotationOnDemand), string(awstypes.RotationAutomatic), string(awstypes.Disabled), "us-east-1",
}

func (r *recordReader) internedString() string {
	b := r.bytes(cborText)
	for _, w := range commonStrings {
		if w == string(b) {
			return w
		}
	}
	return string(b)
}

// hash reads the 32 bytes of a hash.
func (r *recordReader) hash() (h [32]byte) {
	b := r.bytes(cborBytes)
	r.failed = r.failed || len(b) != len(h)
	copy(h[:], b)
	return h
}

// keyID and materialID read IDs in their packed form.
func (r *recordReader) keyID() packedID {
	id, ok := packID(r.bytes(cborText))
	r.failed = r.failed || !ok
	return id
}

func (r *recordReader) materialID() [32]byte {
	id, ok := packMaterialID(r.bytes(cborText))
	r.failed = r.failed || !ok
	return id
}

// readKey reads a single-Region key that is not pending deletion and has no imported material. Its
// kind is interned later, when the key is added to the state.
func readKey(r *recordReader) *packedKey {
	p, extra := &packedKey{kind: new(keyKind)}, keyExtra{}
	r.fields(func(number uint64) {
		switch number {
		case 0:
			p.ModIndex = r.number()
		case 1:
			p.kind.account = r.internedString()
		case 2:
			p.kind.region = r.internedString()
		case 3:
			id := r.keyID()
			p.digits = id.digits
			r.failed = r.failed || id.multiRegion
		case 4:
			p.created = int64(r.number())
		case 5:
			extra.description = string(r.bytes(cborText))
		case 6:
			p.kind.spec = awstypes.KeySpec(r.internedString())
		case 7:
			p.kind.usage = awstypes.KeyUsage(r.internedString())
		case 8:
			p.kind.origin = awstypes.Origin(r.internedString())
		case 9:
			p.kind.manager = awstypes.KeyManager(r.internedString())
		case 10:
			p.kind.state = awstypes.KeyState(r.internedString())
		case 12:
			p.policy = r.hash()
		case 13:
			p.material = r.materialID()
		case 16:
			extra.period = uint16(r.number())
		case 17:
			extra.nextRotation = int64(r.number())
		case 19:
			extra.onDemandCount = uint8(r.number())
		default:
			r.failed = true
		}
	})
	if extra != (keyExtra{}) {
		p.extra = new(extra)
	}
	return p
}

func (p *packedKey) write(w *recordWriter) {
	extra := p.extra
	if extra == nil {
		extra = new(keyExtra)
	}
	written := keyExtra{description: extra.description, period: extra.period, nextRotation: extra.nextRotation, onDemandCount: extra.onDemandCount}
	w.unsupported = *extra != written || p.kind.multiRegion
	w.optNumber(0, p.ModIndex)
	w.text(1, p.kind.account)
	w.text(2, p.kind.region)
	w.id(3, p.id())
	w.number(4, uint64(p.created))
	w.optText(5, extra.description)
	w.text(6, string(p.kind.spec))
	w.text(7, string(p.kind.usage))
	w.text(8, string(p.kind.origin))
	w.text(9, string(p.kind.manager))
	w.text(10, string(p.kind.state))
	w.begin(12, cborBytes, len(p.policy))
	w.out = append(w.out, p.policy[:]...)
	w.begin(13, cborText, 2*len(p.material))
	w.out = hex.AppendEncode(w.out, p.material[:])
	w.optNumber(16, uint64(extra.period))
	w.optNumber(17, uint64(extra.nextRotation))
	w.optNumber(19, uint64(extra.onDemandCount))
}

// readMaterial reads a material that has a packed form.
func readMaterial(r *recordReader) *packedMaterial {
	p := new(packedMaterial)
	r.fields(func(number uint64) {
		switch number {
		case 0:
			p.ModIndex = r.number()
		case 1:
			p.key = r.keyID()
		case 2:
			p.id = r.materialID()
		case 3:
			p.created = int64(r.number())
		case 4:
			p.sealed = bytes.Clone(r.bytes(cborBytes))
		case 5:
			p.seq = uint32(r.number())
		case 6:
			p.rotated = int64(r.number())
		case 7:
			p.onDemand = r.internedString() == string(awstypes.RotationOnDemand)
		default:
			r.failed = true
		}
	})
	r.failed = r.failed || len(p.sealed) == 0
	return p
}

func (p *packedMaterial) write(w *recordWriter) {
	w.optNumber(0, p.ModIndex)
	w.id(1, p.key)
	w.begin(2, cborText, 2*len(p.id))
	w.out = hex.AppendEncode(w.out, p.id[:])
	w.number(3, uint64(p.created))
	w.begin(4, cborBytes, len(p.sealed))
	w.out = append(w.out, p.sealed...)
	w.optNumber(5, uint64(p.seq))
	w.optNumber(6, uint64(p.rotated))
	w.optText(7, string(p.rotationType()))
}

func readAlias(r *recordReader) *Alias {
	a := new(Alias)
	r.fields(func(number uint64) {
		switch number {
		case 0:
			a.ModIndex = r.number()
		case 1:
			a.Account = r.internedString()
		case 2:
			a.Region = r.internedString()
		case 3:
			a.Name = string(r.bytes(cborText))
		case 4:
			a.KeyID = string(r.bytes(cborText))
		case 5:
			a.Created = int64(r.number())
		case 6:
			a.Updated = int64(r.number())
		default:
			r.failed = true
		}
	})
	return a
}

func (a *Alias) write(w *recordWriter) {
	w.optNumber(0, a.ModIndex)
	w.text(1, a.Account)
	w.text(2, a.Region)
	w.text(3, a.Name)
	w.text(4, a.KeyID)
	w.number(5, uint64(a.Created))
	w.number(6, uint64(a.Updated))
}
