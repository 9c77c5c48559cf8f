package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// GrantQuery describes the conditions that a grant must meet to authorize a call.
type GrantQuery struct {
	// Operations must all be permitted.
	Operations awstypes.GrantOperations
	// Source is the call's aws:SourceArn; empty without one.
	Source string
	// Context holds pairs of the encryption context, sorted by SortContext. Whole is set if the
	// encryption context has no other pairs.
	Context []ContextPair
	Whole   bool
	// AnyContext is set if constraints on the encryption context do not apply.
	AnyContext bool
	// AnySource is set if source ARN constraints do not apply.
	AnySource bool
	// Issuer is the account that must have created the grant; empty for any account.
	Issuer string
}

// matches reports whether a grant meets the query.
func (g *Grant) matches(q *GrantQuery) bool {
	switch {
	case q.Issuer != "" && g.Issuer != q.Issuer:
		return false
	case !g.Operations.Has(q.Operations) || g.SourceARN != "" && g.SourceARN != q.Source && !q.AnySource:
		return false
	case q.AnyContext || g.Constraint == ContextUnconstrained:
		return true
	case g.Constraint == ContextEquals:
		return q.Whole && slices.Equal(g.Context, q.Context)
	}
	for _, p := range g.Context {
		if _, has := slices.BinarySearchFunc(q.Context, p, ContextPair.compare); !has {
			return false
		}
	}
	return true
}

// The grants of one grantee on a key are sorted by their operations, then by the source ARN that
// they require, then by their constraint on the encryption context. A search can therefore skip all
// grants with the same operations at once, and all whose constraints begin with the same pairs and
// require one that the call lacks. It costs about as much with 50,000 grants as with one, unless they
// differ only in their issuer.
//
// A GranteeKey is operations (4 bytes, big-endian) ‖ hash of the source ‖ requirements ‖ endOfContext
// ‖ ID. The requirements are sorted, and each is the byte required ‖ a hash: of a pair for a subset
// constraint, and of the whole context for an exact one.
const (
	endOfContext = "\x00"
	required     = "\x01"
	// afterRequired sorts after every requirement.
	afterRequired   = "\x02"
	requirementSize = len(required) + len(shortHash{})
)

// shortHash is the first 8 bytes of the hash of a source ARN or a requirement, or zero for none.
// Grants are still compared in full, so a collision only costs time.
type shortHash [8]byte

func hashOf(kind string, parts ...string) (m shortHash) {
	h := sha256.New()
	h.Write([]byte("kmsd/grant/" + kind))
	for _, p := range parts {
		var size [8]byte
		binary.BigEndian.PutUint64(size[:], uint64(len(p)))
		h.Write(size[:])
		h.Write([]byte(p))
	}
	copy(m[:], h.Sum(nil))
	return m
}

func sourceHash(arn string) shortHash {
	if arn == "" {
		return shortHash{}
	}
	return hashOf("source", arn)
}

// A requirement is a part of a GranteeKey. It is an array, so that a search allocates none.
type requirement [requirementSize]byte

func requirementOf(hash shortHash) (r requirement) {
	copy(r[:], required)
	copy(r[len(required):], hash[:])
	return r
}

func (r requirement) compare(other requirement) int { return bytes.Compare(r[:], other[:]) }

// requirementsOf returns the sorted requirements for each of the pairs, and for the whole context.
func requirementsOf(pairs []ContextPair, each, whole bool) []requirement {
	list := make([]requirement, 0, len(pairs)+1)
	if each {
		for _, p := range pairs {
			list = append(list, requirementOf(hashOf("pair", p.Name, p.Value)))
		}
	}
	if whole {
		list = append(list, requirementOf(wholeContextHash(pairs)))
	}
	slices.SortFunc(list, requirement.compare)
	return list
}

func wholeContextHash(pairs []ContextPair) shortHash {
	parts := make([]string, 0, 2*len(pairs))
	for _, p := range pairs {
		parts = append(parts, p.Name, p.Value)
	}
	return hashOf("whole", parts...)
}

// GranteeKey returns the grant's sort key among the grants of its grantee on the key. Paging markers
// contain it or depend on its order, so they must change whenever it does.
func (g *Grant) GranteeKey() string {
	source := sourceHash(g.SourceARN)
	key := []byte(granteePrefix(g.Operations, source[:]))
	for _, r := range requirementsOf(g.Context, g.Constraint == ContextSubset, g.Constraint == ContextEquals) {
		key = append(key, r[:]...)
	}
	return string(key) + endOfContext + g.ID
}

func granteePrefix(ops awstypes.GrantOperations, source []byte) string {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(shortHash{})), uint32(ops))
	return string(append(b, source...))
}

// FindGrant returns a grant of the grantee on the key that meets the query. If several do,
// every node of a release returns the same one. The grant is added to the read set.
func (v *View) FindGrant(region, keyID, grantee string, q *GrantQuery) (*Grant, bool) {
	o, mod := v.root.owned(grantsByGrantee, region, keyID, grantee)
	v.raiseMaxIndex(mod)
	if o == nil {
		return nil, false
	}
	g := newGrantSearch(q, o.tree.Ascend).find()
	if g == nil {
		return nil, false
	}
	return v.Grant(g.Region, g.KeyID, g.ID)
}

// maxLinearScan is how many unsuitable grants a search reads one by one before it seeks past them.
const maxLinearScan = 8

// A grantSearch looks for a grant that meets a query, among those of one grantee.
type grantSearch struct {
	q      *GrantQuery
	met    []requirement // those that the query meets, sorted
	ascend func(from string, visit func(key string, rec record) bool)
}

func newGrantSearch(q *GrantQuery, ascend func(string, func(string, record) bool)) grantSearch {
	s := grantSearch{q: q, ascend: ascend}
	if !q.AnyContext {
		s.met = requirementsOf(q.Context, true, q.Whole)
	}
	return s
}

// find scans the grants in order. If many have the same operations, it searches those by their keys
// instead. No step returns to an earlier grant, so the cost is never the number of grants, or of
// operation sets, multiplied by the number of context pairs.
func (s grantSearch) find() *Grant {
	var from awstypes.GrantOperations
	for {
		g, many := s.findFrom(from)
		if g != nil || many == 0 {
			return g
		}
		if many.Has(s.q.Operations) {
			if g := s.findWith(many); g != nil {
				return g
			}
		}
		from = many + 1
	}
}

// findFrom scans the grants, starting at a set of operations, until one meets the query. If so
// many have the same operations that seeking costs less, it stops and returns those operations.
func (s grantSearch) findFrom(from awstypes.GrantOperations) (found *Grant, many awstypes.GrantOperations) {
	ops, seen := awstypes.GrantOperations(0), 0
	s.ascend(granteePrefix(from, nil), func(_ string, rec record) bool {
		g := rec.(*Grant)
		if g.Operations != ops {
			ops, seen = g.Operations, 0
		}
		seen++
		switch {
		case seen > maxLinearScan && (seen > len(s.met) || !ops.Has(s.q.Operations)):
			many = ops
		case g.matches(s.q):
			found = g
		}
		return found == nil && many == 0
	})
	return found, many
}

// findWith searches the grants that have exactly the operations ops.
func (s grantSearch) findWith(ops awstypes.GrantOperations) *Grant {
	if s.q.AnySource {
		return s.findAt(granteePrefix(ops, nil))
	}
	none := sourceHash("")
	g := s.findAt(granteePrefix(ops, none[:]))
	if g != nil || s.q.Source == "" {
		return g
	}
	source := sourceHash(s.q.Source)
	return s.findAt(granteePrefix(ops, source[:]))
}

// findAt searches the grants whose keys have a prefix. Unless the query accepts any source, their
// requirements must follow it. It steps over a few unsuitable grants, because that costs less than a seek.
func (s grantSearch) findAt(prefix string) (found *Grant) {
	next, stepped := prefix, 0
	visit := func(key string, rec record) bool {
		if !strings.HasPrefix(key, prefix) {
			return false
		}
		if key < next {
			stepped++
			return stepped <= maxLinearScan
		}
		stepped = 0
		if g := rec.(*Grant); g.matches(s.q) {
			found = g
		} else if !s.q.AnyContext && !s.q.AnySource {
			next = s.skip(key, len(prefix))
		}
		return found == nil
	}
	for {
		stepped = 0
		s.ascend(next, visit)
		if stepped <= maxLinearScan {
			return found
		}
	}
}

// skip finds the first requirement in a key, from an offset on, that the query does not meet. It returns
// the lowest later key whose requirements it may meet, or "" if it meets all of this key's.
func (s grantSearch) skip(key string, at int) string {
	for ; strings.HasPrefix(key[at:], required); at += requirementSize {
		var r requirement
		copy(r[:], key[at:])
		i, isMet := slices.BinarySearchFunc(s.met, r, requirement.compare)
		switch {
		case isMet:
		case i < len(s.met):
			return key[:at] + string(s.met[i][:])
		default:
			return key[:at] + afterRequired
		}
	}
	return ""
}
