package crypto

import "slices"

// During a root key rotation, a node holds both the old and the new root key. The current one is
// whichever wraps the terms in the replicated state, and Load determines that.

// AddRoot lets the keyring open data that another root key wraps. Nothing else changes until Load
// is given terms that this key wraps.
func (k *Keyring) AddRoot(root *Root) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.heldRoot(root.ID()) == nil {
		roots := append(slices.Clone(*k.roots.Load()), root)
		k.roots.Store(&roots)
	}
}

// KeepRoot drops all root keys except the current one.
func (k *Keyring) KeepRoot() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.roots.Store(&[]*Root{k.Root()})
}

// heldRoot returns the root key with the given ID, or nil if the keyring does not hold it.
func (k *Keyring) heldRoot(id string) *Root {
	roots := *k.roots.Load()
	if i := slices.IndexFunc(roots, func(r *Root) bool { return r.ID() == id }); i >= 0 {
		return roots[i]
	}
	return nil
}

// Rewrap returns all terms, plus a new highest term, wrapped by root. The keyring is unchanged:
// pass the terms to Load once they are in the replicated state. It panics if a key is damaged in memory.
func (k *Keyring) Rewrap(root *Root) map[uint32][]byte {
	set := k.terms.Load()
	out := map[uint32][]byte{}
	for number, t := range set.byNumber {
		if number > 0 {
			out[number] = root.Seal(termPurpose, k.termID(number), t.key.Bytes())
		}
	}
	if err := k.Verify(); err != nil {
		panic(err)
	}
	key := Random(keySize)
	defer Wipe(key)
	number := set.current.number + 1
	out[number] = root.Seal(termPurpose, k.termID(number), key)
	return out
}

// At returns a keyring that holds exactly the given terms of an earlier or later state, as
// Load takes them. What it seals can be opened by the root that wraps the terms in that
// state, even if the root in use changes meanwhile. It returns ErrDamaged if Verify does.
func (k *Keyring) At(terms map[uint32][]byte) (*Keyring, error) {
	out := &Keyring{clusterID: k.clusterID}
	out.epoch.Store(k.epoch.Load())
	out.roots.Store(k.roots.Load())
	out.terms.Store(k.terms.Load())
	if err := out.Load(terms); err != nil {
		return out, err
	}
	return out, out.Verify()
}

// candidates returns the terms that have the given number: a single term, or each root key's term
// 0.
func (k *Keyring) candidates(number uint32) ([]*term, error) {
	if number > 0 {
		t, err := k.byNumber(number)
		return []*term{t}, err
	}
	var out []*term
	for _, root := range *k.roots.Load() {
		out = append(out, k.termZero(root))
	}
	return out, nil
}
