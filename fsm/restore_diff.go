package fsm

import (
	"bytes"
	"slices"
)

// A pair holds the records with one ID in the live state and in a backup, in their stored form. One
// of the two may be nil.
type pair struct{ live, backup record }

// eachPair yields the records of two tables, paired by ID, in slot order. The tables must have the
// same seed. It hashes and unpacks nothing, because writes are blocked while a restore calls it.
func eachPair(live, backup *table, yield func(pair)) {
	if live.size() == 0 && backup.size() == 0 {
		return
	}
	id := make([]byte, 0, 128)
	for i := range fanout * fanout {
		at := slot{group: uint8(i / fanout), leaf: uint8(i % fanout)}
		a, b := live.at(at).records(), backup.at(at).records()
		for len(a) > 0 && len(b) > 0 {
			id = b[0].appendID(id[:0])
			switch order := compareID(a[0], id); {
			case order < 0:
				yield(pair{live: a[0]})
				a = a[1:]
			case order > 0:
				yield(pair{backup: b[0]})
				b = b[1:]
			default:
				yield(pair{a[0], b[0]})
				a, b = a[1:], b[1:]
			}
		}
		for _, rec := range a {
			yield(pair{live: rec})
		}
		for _, rec := range b {
			yield(pair{backup: rec})
		}
	}
}

func (l *leaf) records() []record {
	if l == nil {
		return nil
	}
	return l.recs
}

// differing returns the pairs of a table whose records differ, unpacked.
func differing(number uint8, live, backup *root) []pair {
	var out []pair
	eachPair(live.tables[number], backup.tables[number], func(p pair) {
		if !sameContent(number, p.live, p.backup) {
			out = append(out, pair{unpacked(p.live), unpacked(p.backup)})
		}
	})
	return out
}

// sameContent compares two records of a table, ignoring their ModIndex. Either may be nil. The most
// common record types are compared without encoding them.
func sameContent(table uint8, a, b record) bool {
	if a == nil || b == nil {
		return a == b
	}
	switch a := a.(type) {
	case *packedKey:
		if b, ok := b.(*packedKey); ok {
			return a.sameContent(b)
		}
	case *packedMaterial:
		if b, ok := b.(*packedMaterial); ok {
			return a.sameContent(b)
		}
	case *Alias:
		other := *b.(*Alias)
		other.Versioned = a.Versioned
		return *a == other
	case *tagSet, *packedTag:
		return slices.Equal(tagsIn(a), tagsIn(b))
	}
	return bytes.Equal(content(table, a), content(table, b))
}

// content encodes a record without its log index.
func content(table uint8, rec record) []byte {
	plain := collections[table].clone(unpacked(rec))
	plain.setModIndex(0)
	var buf bytes.Buffer
	encode(&buf, plain)
	return buf.Bytes()
}

func (p *packedKey) sameContent(q *packedKey) bool {
	sameExtra := p.extra == q.extra || p.extra != nil && q.extra != nil && *p.extra == *q.extra
	return sameExtra && *p.kind == *q.kind && p.created == q.created && p.policy == q.policy &&
		p.material == q.material && p.digits == q.digits
}

func (p *packedMaterial) sameContent(q *packedMaterial) bool {
	return p.created == q.created && p.rotated == q.rotated && p.seq == q.seq && p.key == q.key && p.id == q.id &&
		p.onDemand == q.onDemand && bytes.Equal(p.sealed, q.sealed)
}
