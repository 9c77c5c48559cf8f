package fsm

import (
	"encoding/hex"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Keys and materials make up most of a large state, so the tables store them packed: identifiers
// are binary, values that many keys share are interned, and rarely used fields are allocated
// separately. A key then takes a fifth of the memory. Readers get a newly unpacked copy.
//
// Packing changes neither encodings nor digests. A record that has no packed form, such as a key
// without material, is stored unchanged.

// A packed record is the compact form of another record, with the same ID and ModIndex.
type packed interface {
	record
	unpack() record
}

// unpacked returns the unpacked form of rec, or rec itself if it is not packed.
func unpacked(rec record) record {
	if p, ok := rec.(packed); ok {
		return p.unpack()
	}
	return rec
}

// packed returns the form in which the tables store a record.
func (s *state) packed(rec record) record {
	switch rec := rec.(type) {
	case *Key:
		if p := rec.pack(s); p != nil {
			return p
		}
	case *Material:
		if p := rec.pack(); p != nil {
			return p
		}
	case *Usage:
		if p := rec.pack(s); p != nil {
			return p
		}
	case *tagSet:
		if p := rec.pack(s); p != nil {
			return p
		}
	case *Alias:
		shared := *rec // readers may already have rec
		shared.Account, shared.Region = *s.kinds.names.intern(rec.Account), *s.kinds.names.intern(rec.Region)
		return &shared
	case *packedKey: // from a snapshot
		rec.kind = s.kinds.keys.intern(*rec.kind)
	}
	return rec
}

// A packedID is the ID of a key: 128 bits, written as a UUID or, for multi-Region keys, after
// "mrk-".
type packedID struct {
	digits      [16]byte
	multiRegion bool
}

const (
	multiRegionPrefix = "mrk-"
	idLength          = 36 // characters, in both formats
)

func packID[T string | []byte](id T) (p packedID, ok bool) {
	if len(id) != idLength {
		return p, false
	}
	at := 0
	p.multiRegion = string(id[:len(multiRegionPrefix)]) == multiRegionPrefix
	if p.multiRegion {
		at = len(multiRegionPrefix)
	}
	for i := range p.digits {
		if !p.multiRegion && (i == 4 || i == 6 || i == 8 || i == 10) {
			if id[at] != '-' {
				return p, false
			}
			at++
		}
		p.digits[i], ok = octet(id[at], id[at+1])
		if !ok {
			return p, false
		}
		at += 2
	}
	return p, true
}

// octet is the value of two hexadecimal digits in lower case.
func octet(high, low byte) (byte, bool) {
	h, l := digits[high], digits[low]
	return h<<4 | l&0xf, h <= 0xf && l <= 0xf
}

// digits has the values of hexadecimal digits in lower case, and 0xff for all other characters.
var digits = func() (values [256]byte) {
	for i := range values {
		values[i] = 0xff
	}
	for i, c := range []byte("0123456789abcdef") {
		values[c] = byte(i)
	}
	return values
}()

func (p packedID) appendTo(dst []byte) []byte {
	if p.multiRegion {
		return hex.AppendEncode(append(dst, multiRegionPrefix...), p.digits[:])
	}
	for i, end := range [...]int{4, 6, 8, 10, 16} {
		if i > 0 {
			dst = append(dst, '-')
		}
		dst = hex.AppendEncode(dst, p.digits[[...]int{0, 4, 6, 8, 10}[i]:end])
	}
	return dst
}

// appendAfter appends REGION/ID.
func (p packedID) appendAfter(dst []byte, region string) []byte {
	return p.appendTo(append(append(dst, region...), '/'))
}

// unpackIDs writes the IDs of a key and of a material, with one allocation for both.
func unpackIDs(key packedID, material *[32]byte) (string, string) {
	var buf [idLength + 64]byte
	b := key.appendTo(buf[:0])
	n := len(b)
	both := string(hex.AppendEncode(b, material[:]))
	return both[:n], both[n:]
}

// packMaterialID packs 64 hexadecimal digits.
func packMaterialID[T string | []byte](id T) (p [32]byte, ok bool) {
	if len(id) != 2*len(p) {
		return p, false
	}
	for i := range p {
		p[i], ok = octet(id[2*i], id[2*i+1])
		if !ok {
			return p, false
		}
	}
	return p, true
}

// A keyKind holds the attributes that many keys share.
type keyKind struct {
	account, region string
	multiRegion     bool
	spec            awstypes.KeySpec
	usage           awstypes.KeyUsage
	origin          awstypes.Origin
	manager         awstypes.KeyManager
	state           awstypes.KeyState
}

// keyExtra holds the fields that are zero for most keys.
type keyExtra struct {
	description                 string
	deletionDate                int64
	nextRotation, onDemandStart int64
	validTo, nextExpiry         int64
	pendingMaterial             string
	pendingWindow, period       uint16
	onDemandCount               uint8
	replica, incomplete         bool
}

// A packedKey is the packed form of a Key.
type packedKey struct {
	Versioned
	kind     *keyKind
	extra    *keyExtra // nil if all of it is zero
	created  int64
	policy   [32]byte
	material [32]byte
	digits   [16]byte // the ID; kind.multiRegion determines its format
}

// pack returns the key's packed form. It returns nil for a key without material, a key in a custom
// key store, and IDs in a format that this build does not generate.
func (k *Key) pack(s *state) *packedKey {
	id, keyIDOK := packID(k.ID)
	material, materialIDOK := packMaterialID(k.CurrentMaterial)
	if !keyIDOK || !materialIDOK || id.multiRegion != k.MultiRegion || k.External != nil {
		return nil
	}
	p := &packedKey{
		Versioned: k.Versioned, created: k.Created, policy: k.PolicyHash, material: material, digits: id.digits,
		kind: s.kinds.keys.intern(keyKind{k.Account, k.Region, k.MultiRegion, k.Spec, k.Usage, k.Origin, k.Manager, k.State}),
	}
	extra := keyExtra{
		description: k.Description, deletionDate: k.DeletionDate, nextRotation: k.NextRotation, onDemandStart: k.OnDemandStart,
		validTo: k.ValidTo, nextExpiry: k.NextExpiry, pendingMaterial: k.PendingMaterial, pendingWindow: k.PendingWindow,
		period: k.RotationPeriod, onDemandCount: k.OnDemandCount, replica: k.Replica, incomplete: k.Incomplete,
	}
	if extra != (keyExtra{}) {
		p.extra = new(extra)
	}
	return p
}

// kinds holds the values that many records share. Apart from the tags, it has all that the machine has
// seen. There are few, because they depend only on accounts, Regions, and lists such as the key states.
type kinds struct {
	keys  interned[keyKind]
	uses  interned[usageKind]
	tags  interned[tagKind] // at most maxTagKinds
	names interned[string]  // of accounts and Regions
}

// interned holds one copy of each value, which records share. Its zero value is ready for use.
type interned[K comparable] struct{ kinds map[K]*K }

// intern returns the shared copy of k.
func (m *interned[K]) intern(k K) *K {
	shared := m.kinds[k]
	if shared == nil {
		if m.kinds == nil {
			m.kinds = map[K]*K{}
		}
		shared = new(k)
		m.kinds[k] = shared
	}
	return shared
}

func (p *packedKey) id() packedID { return packedID{p.digits, p.kind.multiRegion} }

func (p *packedKey) appendID(dst []byte) []byte { return p.id().appendAfter(dst, p.kind.region) }

func (p *packedKey) unpack() record {
	id, material := unpackIDs(p.id(), &p.material)
	k := new(Key)
	p.unpackInto(k, id, material)
	return k
}

// unpackInto sets k to the key, whose IDs the caller has unpacked.
func (p *packedKey) unpackInto(k *Key, id, material string) {
	*k = Key{
		Versioned: p.Versioned, Account: p.kind.account, Region: p.kind.region, ID: id, Created: p.created, Spec: p.kind.spec,
		Usage: p.kind.usage, Origin: p.kind.origin, Manager: p.kind.manager, State: p.kind.state, MultiRegion: p.kind.multiRegion,
		PolicyHash: p.policy, CurrentMaterial: material,
	}
	if r := p.extra; r != nil {
		k.Description, k.DeletionDate, k.NextRotation, k.OnDemandStart = r.description, r.deletionDate, r.nextRotation, r.onDemandStart
		k.ValidTo, k.NextExpiry, k.PendingMaterial, k.PendingWindow = r.validTo, r.nextExpiry, r.pendingMaterial, r.pendingWindow
		k.RotationPeriod, k.OnDemandCount, k.Replica, k.Incomplete = r.period, r.onDemandCount, r.replica, r.incomplete
	}
}

// A packedMaterial is the packed form of a Material that was not imported and has no public key.
type packedMaterial struct {
	Versioned
	created, rotated int64
	sealed           []byte
	seq              uint32
	key              packedID
	id               [32]byte
	onDemand         bool // the type of the rotation, if rotated is not 0
}

// pack returns nil for a material that has no packed form.
func (m *Material) pack() *packedMaterial {
	key, keyIDOK := packID(m.KeyID)
	id, materialIDOK := packMaterialID(m.ID)
	p := &packedMaterial{
		Versioned: m.Versioned, created: m.Created, rotated: m.Rotated, sealed: m.Sealed, seq: m.Seq, key: key, id: id,
		onDemand: m.RotationType == awstypes.RotationOnDemand,
	}
	same := m.RotationType == p.rotationType() && len(m.Sealed) > 0 && len(m.Public) == 0 &&
		m.ValidTo == 0 && m.Description == "" && !m.Pending && m.Region == ""
	if !keyIDOK || !materialIDOK || !same {
		return nil
	}
	return p
}

func (p *packedMaterial) rotationType() awstypes.RotationType {
	switch {
	case p.rotated == 0:
		return ""
	case p.onDemand:
		return awstypes.RotationOnDemand
	}
	return awstypes.RotationAutomatic
}

func (p *packedMaterial) appendID(dst []byte) []byte {
	return hex.AppendEncode(append(p.key.appendTo(dst), '/'), p.id[:materialPrefix/2])
}

func (p *packedMaterial) unpack() record {
	key, id := unpackIDs(p.key, &p.id)
	return &Material{
		Versioned: p.Versioned, KeyID: key, ID: id, Created: p.created, Sealed: p.sealed,
		Seq: p.seq, Rotated: p.rotated, RotationType: p.rotationType(),
	}
}
