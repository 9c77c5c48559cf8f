package crypto

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"
)

const (
	termZeroInfo = "kmsd/term-zero/v1"
	termPurpose  = "kmsd/keyring-term/v1"
	wrappedSize  = rootBoxOverhead + keySize
	maxClusterID = 64   // bytes; a UUID has 36
	maxTerms     = 4096 // in one snapshot header; a term lives 90 days
)

var (
	// ErrOpen is returned when sealed data cannot be decrypted because it was modified, or was
	// sealed for another cluster, purpose, record or root key. It never reveals which.
	ErrOpen = errors.New("kmsd: sealed data cannot be decrypted: it was modified, or was sealed for another purpose")
	// ErrUnknownTerm is returned when data names a keyring term that is not loaded. During log
	// replay, the term may be in an earlier entry that has not been applied yet.
	ErrUnknownTerm = errors.New("kmsd: the keyring lacks the term that sealed this data")
	// ErrNoTerm is returned when something other than a log entry is to be sealed
	// before any term is loaded.
	ErrNoTerm = errors.New("kmsd: the keyring has no term yet")
	// ErrTooLarge is returned when something to be sealed or opened is larger than
	// its format allows.
	ErrTooLarge = errors.New("kmsd: too large to be sealed")
)

// Keyring holds a cluster's terms: the generations of the key that seals log entries, snapshots and
// record secrets, each wrapped by the root key. Terms are replicated, and the keyring is a node's
// unwrapped copy of them. During a root key rotation it also holds the other root key (see
// rootrotation.go). It is safe for concurrent use, and only Load, OpenStream and changes to the
// root keys take a lock.
type Keyring struct {
	redacted
	clusterID string
	epoch     atomic.Uint64

	mu    sync.Mutex // serializes changes to roots and terms
	roots atomic.Pointer[[]*Root]
	terms atomic.Pointer[termSet]

	fallback atomic.Pointer[Keyring]
}

// A termSet is immutable. It always holds term 0.
type termSet struct {
	root     *Root // wraps the terms of the cluster's state
	current  *term
	byNumber map[uint32]*term
}

type term struct {
	number  uint32
	key     Secret
	root    *Root          // that wrapped it
	wrapped []byte         // nil for term 0
	seals   *atomic.Uint64 // shared by all wrappings of the same key
	sum     uint64         // the result of Keyring.checksum when the term was loaded
}

// checksum covers all that data sealed under a term depends on.
func (k *Keyring) checksum(t *term) uint64 {
	return checksum(t.key.Bytes()) + checksumString(k.clusterID) + uint64(t.number)
}

// verifyTerm returns ErrDamaged if a term has changed in memory.
func (k *Keyring) verifyTerm(t *term) error {
	if k.checksum(t) != t.sum {
		return fmt.Errorf("keyring term %d: %w", t.number, ErrDamaged)
	}
	return nil
}

// Verify returns ErrDamaged if a term or a root key has changed in memory. The methods that use such
// a key return the same error.
func (k *Keyring) Verify() error {
	set := k.terms.Load()
	err := set.root.verify()
	for _, root := range *k.roots.Load() {
		err = cmp.Or(err, root.verify())
	}
	for _, t := range set.byNumber {
		err = cmp.Or(err, k.verifyTerm(t))
	}
	return err
}

// NewKeyring returns a keyring that holds only term 0. That key is derived from the root key and
// seals the cluster's first log entry, which introduces term 1. Everything that the keyring seals
// is bound to clusterID, which has at most 64 bytes. The keyring can also open data that is sealed
// under the root keys in others.
func NewKeyring(clusterID string, root *Root, others ...*Root) *Keyring {
	if clusterID == "" || len(clusterID) > maxClusterID {
		panic("kmsd: a cluster id has 1 to 64 bytes")
	}
	k := &Keyring{clusterID: clusterID}
	roots := append([]*Root{root}, others...)
	k.roots.Store(&roots)
	k.terms.Store(newTermSet(root, map[uint32]*term{0: k.termZero(root)}))
	return k
}

func (k *Keyring) termZero(root *Root) *term {
	key := deriveKey(root.Bytes(), []byte(k.clusterID), termZeroInfo, keySize)
	t := &term{key: NewSecret(key), root: root, seals: new(atomic.Uint64)}
	t.sum = k.checksum(t)
	return t
}

func newTermSet(root *Root, byNumber map[uint32]*term) *termSet {
	set := &termSet{root: root, byNumber: byNumber}
	for _, t := range byNumber {
		if set.current == nil || t.number > set.current.number {
			set.current = t
		}
	}
	return set
}

// ClusterID returns the id given to NewKeyring.
func (k *Keyring) ClusterID() string { return k.clusterID }

// Root returns the current root key, which wraps the terms. It is for callers that must encrypt the
// root key themselves.
func (k *Keyring) Root() *Root { return k.terms.Load().root }

// RootID returns the id of the root key in use.
func (k *Keyring) RootID() string { return k.Root().ID() }

// SetRestoreEpoch sets the number, 0 at first, that is bound to log entries, so
// that the log from before a restore does not open after it.
func (k *Keyring) SetRestoreEpoch(epoch uint64) { k.epoch.Store(epoch) }

// NewTerm generates a random key for term, which must be at least 1, and returns it wrapped by the
// root key. The keyring is unchanged: pass the wrapped key to Load once it is in the replicated
// state.
func (k *Keyring) NewTerm(term uint32) (wrapped []byte, err error) {
	if term == 0 {
		return nil, errors.New("kmsd: term 0 is derived from the root key and cannot be generated")
	}
	key := Random(keySize)
	defer Wipe(key)
	return k.Root().Seal(termPurpose, k.termID(term), key), nil
}

// Load replaces the keyring's terms with term 0 and exactly the given terms, wrapped as NewTerm or
// Rewrap returned them. They must all be wrapped by one of the keyring's root keys, which becomes
// the current one. On an error nothing changes. Terms that remain keep their seal counts.
func (k *Keyring) Load(terms map[uint32][]byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	old := k.terms.Load()
	next, err := k.unwrapAll(old.root, terms, old.byNumber)
	for _, root := range *k.roots.Load() {
		if err == nil || root == old.root {
			continue
		}
		if other, no := k.unwrapAll(root, terms, old.byNumber); no == nil {
			next, err = other, nil
		}
	}
	if err != nil {
		return err
	}
	k.terms.Store(next)
	return nil
}

// unwrapAll opens terms that root wraps.
func (k *Keyring) unwrapAll(root *Root, terms map[uint32][]byte, old map[uint32]*term) (*termSet, error) {
	next := map[uint32]*term{0: old[0]}
	for number, wrapped := range terms {
		t, err := k.unwrap(root, number, wrapped, old[number])
		if err != nil {
			return nil, err
		}
		next[number] = t
	}
	return newTermSet(root, next), nil
}

// merge adds the terms of a snapshot's header, which k.unwrap opened. A term that
// is there already must have the same key.
func (k *Keyring) merge(terms map[uint32]*term) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	set := k.terms.Load()
	next := maps.Clone(set.byNumber)
	for number, t := range terms {
		if have := next[number]; have == nil {
			next[number] = t
		} else if !have.key.Equal(t.key.Bytes()) {
			return k.conflict(have)
		}
	}
	k.terms.Store(newTermSet(set.root, next))
	return nil
}

// unwrap decrypts one term. It returns have, the previously loaded term, if the wrapping is
// unchanged.
func (k *Keyring) unwrap(root *Root, number uint32, wrapped []byte, have *term) (*term, error) {
	if number == 0 {
		return nil, errors.New("kmsd: a stored keyring names term 0")
	}
	if have != nil && have.root == root && bytes.Equal(have.wrapped, wrapped) {
		return have, nil
	}
	if len(wrapped) != wrappedSize {
		return nil, fmt.Errorf("kmsd: keyring term %d has %d bytes, not %d", number, len(wrapped), wrappedSize)
	}
	key, err := root.Open(termPurpose, k.termID(number), wrapped)
	if err != nil {
		return nil, fmt.Errorf("opening keyring term %d: %w", number, err)
	}
	if have != nil && !have.key.Equal(key) {
		return nil, k.conflict(have)
	}
	t := &term{number: number, key: NewSecret(key), root: root, wrapped: bytes.Clone(wrapped), seals: new(atomic.Uint64)}
	t.sum = k.checksum(t)
	if have != nil {
		t.seals = have.seals
	}
	return t, nil
}

// conflict returns the error for a loaded term whose key differs from a stored one.
func (k *Keyring) conflict(have *term) error {
	return cmp.Or(k.verifyTerm(have), fmt.Errorf("kmsd: keyring term %d has two different keys", have.number))
}

func (k *Keyring) termID(number uint32) string {
	return k.clusterID + "/" + strconv.FormatUint(uint64(number), 10)
}

// Current returns the highest term, under which everything new is sealed. It is 0
// before the first Load.
func (k *Keyring) Current() uint32 { return k.terms.Load().current.number }

// Seals returns how often this process has sealed under the current term since
// it was loaded.
func (k *Keyring) Seals() uint64 { return k.terms.Load().current.seals.Load() }

// byNumber returns a loaded term, or ErrUnknownTerm naming it.
func (k *Keyring) byNumber(number uint32) (*term, error) {
	if t := k.terms.Load().byNumber[number]; t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("%w (term %d)", ErrUnknownTerm, number)
}
