package fsm

import (
	"encoding/hex"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// ConsoleLink records a sign-in link of the web console that has not been used. The state holds
// only the hash of its token.
type ConsoleLink struct {
	Versioned
	Hash [32]byte `cbor:"1,keyasint"` // SHA-256
	// Owner is the unique ID of the user or role that created the link, or the account ID of a root
	// user.
	Owner string `cbor:"2,keyasint"`
	// Expires is the first millisecond at which the link is invalid, by the leader's clock.
	Expires int64 `cbor:"3,keyasint"`
}

const (
	// maxOwnerLinks limits the unused links of one owner. A further link replaces the oldest.
	maxOwnerLinks = 32
	// linkSweep limits how many expired links one command removes.
	linkSweep    = 16
	maxLinkOwner = 128 // bytes
)

func linkID(hash [32]byte) string { return hex.EncodeToString(hash[:]) }

func (l *ConsoleLink) appendID(dst []byte) []byte { return hex.AppendEncode(dst, l.Hash[:]) }

func linkIndexEntries(rec record) []indexEntry {
	l := rec.(*ConsoleLink)
	key := indexKey(uint64(l.Expires)) + linkID(l.Hash)
	return []indexEntry{{index: linksByExpiry, key: key}, {index: linksByOwner, owner: l.Owner, key: key}}
}

// ConsoleLink returns the unused link whose token has the given hash. It may have expired.
func (v *View) ConsoleLink(hash [32]byte) (*ConsoleLink, bool) {
	l, ok := v.get(tableConsoleLinks, linkID(hash)).(*ConsoleLink)
	return l, ok
}

// CreateConsoleLink records a new link. It also removes expired links, and the owner's oldest one
// if the owner has too many.
type CreateConsoleLink struct {
	Link ConsoleLink `cbor:"1,keyasint"`
}

func (CreateConsoleLink) command() (Type, uint8) { return TypeCreateConsoleLink, 1 }

func (c CreateConsoleLink) check() error {
	l := &c.Link
	if l.Hash == [32]byte{} || l.Owner == "" || len(l.Owner) > maxLinkOwner || l.Expires <= 0 || l.ModIndex != 0 {
		return errors.New("a malformed console link")
	}
	return nil
}

func createConsoleLink(t *txn, c *CreateConsoleLink) (*awstypes.Error, error) {
	if t.state.get(tableConsoleLinks, linkID(c.Link.Hash)) != nil {
		t.conflict = true
		return nil, nil
	}
	obsolete := slices.DeleteFunc(t.oldestLinks(linksByExpiry, "", linkSweep), func(l *ConsoleLink) bool {
		return t.meta.Time < l.Expires
	})
	own := t.oldestLinks(linksByOwner, c.Link.Owner, maxOwnerLinks)
	if len(own) == maxOwnerLinks && !slices.Contains(obsolete, own[0]) {
		obsolete = append(obsolete, own[0])
	}
	for _, l := range obsolete {
		t.drop(tableConsoleLinks, l)
	}
	t.put(tableConsoleLinks, &c.Link)
	return nil, nil
}

// oldestLinks returns up to limit links of an index, in the order in which they expire.
func (t *txn) oldestLinks(index uint8, owner string, limit int) (links []*ConsoleLink) {
	if o, _ := t.state.owned(index, owner); o != nil {
		o.tree.Scan(func(_ string, rec record) bool {
			links = append(links, rec.(*ConsoleLink))
			return len(links) < limit
		})
	}
	return links
}

// UseConsoleLink removes a link, so that it works only once.
type UseConsoleLink struct {
	Hash [32]byte `cbor:"1,keyasint"`
}

func (UseConsoleLink) command() (Type, uint8) { return TypeUseConsoleLink, 1 }

func (UseConsoleLink) check() error { return nil }

func useConsoleLink(t *txn, c *UseConsoleLink) (*awstypes.Error, error) {
	l, ok := t.state.get(tableConsoleLinks, linkID(c.Hash)).(*ConsoleLink)
	if !ok || t.meta.Time >= l.Expires {
		return &awstypes.Error{Code: awstypes.CodeInvalidIdentityToken, Message: "The sign-in link was used or has expired."}, nil
	}
	t.drop(tableConsoleLinks, l)
	return nil, nil
}
