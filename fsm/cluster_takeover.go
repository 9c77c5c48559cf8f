package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A TakeOver is what any member needs to fence a cluster that this one has replaced.
type TakeOver struct {
	// Statement is the chain of certificates with which a member of that cluster has declared it replaced.
	Statement [][]byte       `cbor:"1,keyasint"`
	Members   []FormerMember `cbor:"2,keyasint"`
	// CAs are the public key hashes of the CAs that the cluster trusted.
	CAs [][32]byte `cbor:"3,keyasint,omitempty"`
}

// A FormerMember is a member of a cluster that was taken over.
type FormerMember struct {
	ID      string     `cbor:"1,keyasint"`
	Name    string     `cbor:"2,keyasint,omitempty"`
	Address string     `cbor:"3,keyasint,omitempty"`
	Keys    [][32]byte `cbor:"4,keyasint,omitempty"` // public key hashes
}

func checkTakeOvers(list []TakeOver) error {
	for _, t := range list {
		if len(t.Statement) == 0 || len(t.Members) == 0 {
			return errors.New("a take-over without a statement or without former members")
		}
	}
	return nil
}

// TakeOvers returns the take-overs whose fences the cluster delivers, oldest first.
func (v *View) TakeOvers() []TakeOver {
	if c := v.Meta(); c != nil {
		return c.TakeOvers
	}
	return nil
}

// TakeOverOf returns the take-over that has replaced a former member's cluster.
func (v *View) TakeOverOf(formerID string) (TakeOver, bool) {
	for _, t := range v.TakeOvers() {
		if slices.ContainsFunc(t.Members, func(m FormerMember) bool { return m.ID == formerID }) {
			return t, true
		}
	}
	return TakeOver{}, false
}

// ForgetFormerMember ends the delivery of the fence to a former member. An unknown ID changes nothing.
type ForgetFormerMember struct {
	ID string `cbor:"1,keyasint"`
}

func (ForgetFormerMember) command() (Type, uint8) { return TypeForgetFormerMember, 1 }

func (c ForgetFormerMember) check() error { return checkMemberID(c.ID) }

func forgetFormerMember(t *txn, c *ForgetFormerMember) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	next := *existing
	next.TakeOvers = nil
	for _, takeOver := range existing.TakeOvers {
		takeOver.Members = slices.DeleteFunc(slices.Clone(takeOver.Members), func(m FormerMember) bool { return m.ID == c.ID })
		if len(takeOver.Members) > 0 {
			next.TakeOvers = append(next.TakeOvers, takeOver)
		}
	}
	t.put(tableMeta, &next)
	return nil, nil
}

// MaxIgnoredTakeOvers is how many ignored take-overs the state remembers.
const MaxIgnoredTakeOvers = 64

// IgnoreTakeOver records that a take-over of this cluster was undone, or was made on a copy of a member.
// It then fences no further member.
type IgnoreTakeOver struct {
	// Successor is the ID of the other cluster's first node.
	Successor string `cbor:"1,keyasint"`
}

func (IgnoreTakeOver) command() (Type, uint8) { return TypeIgnoreTakeOver, 1 }

func (c IgnoreTakeOver) check() error { return checkMemberID(c.Successor) }

func ignoreTakeOver(t *txn, c *IgnoreTakeOver) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	if slices.Contains(existing.IgnoredTakeOvers, c.Successor) {
		return nil, nil
	}
	next := *existing
	ignored := append(slices.Clone(existing.IgnoredTakeOvers), c.Successor)
	next.IgnoredTakeOvers = ignored[max(0, len(ignored)-MaxIgnoredTakeOvers):]
	t.put(tableMeta, &next)
	return nil, nil
}

// IgnoresTakeOver reports whether IgnoreTakeOver has recorded a successor.
func (v *View) IgnoresTakeOver(successor string) bool {
	c := v.Meta()
	return c != nil && slices.Contains(c.IgnoredTakeOvers, successor)
}
