package fsm

import (
	"errors"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The root key wraps the terms of the keyring. It is never in the state: members send it to each
// other, and each seals it on its own disk. The state records the progress of a root key rotation,
// so that any leader can continue it:
//
//	RotateRoot   an operator requests a new root key
//	OfferRoot    the leader has generated one, which every member now seals
//	UseRoot      all members have sealed it; it now wraps the terms, and a new term seals new data
//	EndRoot      no disk needs the old root key anymore, and all members delete it

// RootRotation is a root key rotation in progress. It is immutable once published.
type RootRotation struct {
	Since int64 `cbor:"1,keyasint"` // milliseconds since 1970
	// Next is the ID of the new root key, empty until a leader has made it.
	Next string `cbor:"2,keyasint,omitempty"`
	// InUse is set once Next wraps the keyring.
	InUse bool `cbor:"3,keyasint,omitempty"`
	// Sealed lists the members that have Next on their disks. Clear lists the members whose disks
	// no longer need any other root key.
	Sealed []string `cbor:"4,keyasint,omitempty"`
	Clear  []string `cbor:"5,keyasint,omitempty"`
}

// Done returns the members that have completed the current step.
func (r *RootRotation) Done() []string {
	if r.InUse {
		return r.Clear
	}
	return r.Sealed
}

// RootRotation returns the root key rotation in progress, or nil for none, and the members that
// have not completed its current step.
func (v *View) RootRotation() (r *RootRotation, missing []string) {
	c := v.Meta()
	if c == nil || c.RootRotation == nil {
		return nil, nil
	}
	for _, n := range v.Nodes() {
		if !slices.Contains(c.RootRotation.Done(), n.ID) {
			missing = append(missing, n.ID)
		}
	}
	return c.RootRotation, missing
}

// changeRoot updates the RootRotation whose new root key is next. change modifies a copy of it, and
// returns a refusal or nil.
func (t *txn) changeRoot(next string, change func(*RootRotation) *awstypes.Error) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	switch {
	case !ok:
		return notFound("There is no cluster yet."), nil
	case existing.RootRotation == nil || existing.RootRotation.Next != next:
		return conflictError("The root key is not being replaced by this one."), nil
	}
	r := *existing.RootRotation
	if refusal := change(&r); refusal != nil {
		return refusal, nil
	}
	changed := *existing
	changed.RootRotation = &r
	if r.Since == 0 { // it has ended
		changed.RootRotation = nil
	}
	t.put(tableMeta, &changed)
	return nil, nil
}

// everyNode reports whether the list has all members.
func (t *txn) everyNode(list []string) bool {
	all := true
	t.state.tables[tableNodes].each(func(rec record) bool {
		all = slices.Contains(list, rec.(*NodeRecord).ID)
		return all
	})
	return all
}

// maxTerms limits the terms of the keyring, because all of them must fit into one command. Each
// root key rotation adds one.
const maxTerms = 1000

// RotateRoot starts a root key rotation. If one is already in progress, it changes nothing.
type RotateRoot struct{}

func (RotateRoot) command() (Type, uint8) { return TypeRotateRoot, 1 }

func (RotateRoot) check() error { return nil }

func rotateRoot(t *txn, _ *RotateRoot) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	switch {
	case !ok:
		return notFound("There is no cluster yet."), nil
	case existing.RootRotation != nil:
		return nil, nil
	case len(t.owned(keyringByTerm, "")) >= maxTerms:
		return conflictError("The keyring has " + strconv.Itoa(maxTerms) + " terms, and no room for that of another root key."), nil
	}
	next := *existing
	next.RootRotation = &RootRotation{Since: t.now}
	t.put(tableMeta, &next)
	return nil, nil
}

// OfferRoot announces the ID of the root key that the leader has generated. It may replace a key
// that was never activated because the leader that generated it is gone.
type OfferRoot struct {
	Before string `cbor:"1,keyasint,omitempty"` // the ID that it replaces, if there was one
	ID     string `cbor:"2,keyasint"`
}

func (OfferRoot) command() (Type, uint8) { return TypeOfferRoot, 1 }

func (c OfferRoot) check() error { return checkRootID(c.ID) }

// checkRootID checks that id has the length of a root key's ID: 32 hexadecimal digits.
func checkRootID(id string) error {
	if len(id) != 32 {
		return errors.New("not the id of a root key")
	}
	return nil
}

func offerRoot(t *txn, c *OfferRoot) (*awstypes.Error, error) {
	return t.changeRoot(c.Before, func(r *RootRotation) *awstypes.Error {
		if r.InUse {
			return conflictError("The new root key is in use already.")
		}
		r.Next, r.Sealed = c.ID, nil
		return nil
	})
}

// NodeRoot records a member's progress in a root key rotation.
type NodeRoot struct {
	NodeID string `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"` // of the new root key
	// Clear is set if nothing on the member's disk needs another root key anymore. Otherwise the
	// member has sealed the new one.
	Clear bool `cbor:"3,keyasint,omitempty"`
}

func (NodeRoot) command() (Type, uint8) { return TypeNodeRoot, 1 }

func (c NodeRoot) check() error { return errors.Join(checkMemberID(c.NodeID), checkRootID(c.ID)) }

func nodeRoot(t *txn, c *NodeRoot) (*awstypes.Error, error) {
	if t.state.get(tableNodes, c.NodeID) == nil {
		return notFound("The node " + c.NodeID + " is not a member."), nil
	}
	return t.changeRoot(c.ID, func(r *RootRotation) *awstypes.Error {
		list := &r.Sealed
		if c.Clear {
			list = &r.Clear
		}
		if c.Clear && !r.InUse {
			return conflictError("The new root key is not in use yet.")
		}
		if !slices.Contains(*list, c.NodeID) {
			*list = append(slices.Clone(*list), c.NodeID)
		}
		return nil
	})
}

// UseRoot activates the new root key. It is refused until every member has sealed that key. Keyring
// holds all existing terms and one new term, wrapped by the new root key.
type UseRoot struct {
	ID      string        `cbor:"1,keyasint"`
	Keyring []KeyringTerm `cbor:"2,keyasint"`
}

func (UseRoot) command() (Type, uint8) { return TypeUseRoot, 1 }

func (c UseRoot) check() error {
	for i, k := range c.Keyring {
		if k.Term == 0 || len(k.Wrapped) == 0 || k.ModIndex != 0 || i > 0 && c.Keyring[i-1].Term >= k.Term {
			return errors.New("a keyring whose terms are not in order")
		}
	}
	return checkRootID(c.ID)
}

func useRoot(t *txn, c *UseRoot) (*awstypes.Error, error) {
	return t.changeRoot(c.ID, func(r *RootRotation) *awstypes.Error {
		existing := t.owned(keyringByTerm, "")
		switch {
		case r.InUse:
			return conflictError("The new root key is in use already.")
		case !t.everyNode(r.Sealed):
			return conflictError("A member has not sealed the new root key yet.")
		case len(c.Keyring) != len(existing)+1:
			return conflictError("The keyring has changed.")
		}
		for i, rec := range existing {
			if rec.(*KeyringTerm).Term != c.Keyring[i].Term {
				return conflictError("The keyring has changed.")
			}
		}
		for i := range c.Keyring {
			t.put(tableKeyring, &c.Keyring[i])
		}
		t.erase(c.ID) // older log entries and snapshots need the old root key
		r.InUse = true
		return nil
	})
}

// EndRoot completes the rotation, after which members delete the old root key. It is refused while
// any member's disk still needs that key.
type EndRoot struct {
	ID string `cbor:"1,keyasint"`
}

func (EndRoot) command() (Type, uint8) { return TypeEndRoot, 1 }

func (c EndRoot) check() error { return checkRootID(c.ID) }

func endRoot(t *txn, c *EndRoot) (*awstypes.Error, error) {
	return t.changeRoot(c.ID, func(r *RootRotation) *awstypes.Error {
		if !r.InUse || !t.everyNode(r.Clear) {
			return conflictError("A member's disk still needs the old root key.")
		}
		t.erase(c.ID) // log entries after UseRoot may have been sealed before it was applied
		*r = RootRotation{}
		return nil
	})
}
