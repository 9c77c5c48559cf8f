package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// JoinToken authorizes nodes to join the cluster. The state never holds the token's secret, only a
// public key that verifies a node's proof of knowing it.
//
// A token without remaining uses is kept for a while, because a node that missed the response has
// to retry the join with it.
type JoinToken struct {
	Versioned
	ID        string   `cbor:"1,keyasint"`
	PublicKey [32]byte `cbor:"2,keyasint"` // Ed25519
	Created   int64    `cbor:"3,keyasint"` // milliseconds since 1970
	// Expires is the first millisecond at which the token is invalid, by the leader's
	// clock.
	Expires int64  `cbor:"4,keyasint"`
	Uses    uint32 `cbor:"5,keyasint"` // how many more nodes can join with it
	// CIDRs are the networks that nodes may join from; none means any. The node that sees
	// the new node's address checks them.
	CIDRs []string `cbor:"6,keyasint,omitempty"`
	// CreatedBy is the ARN of the principal that created the token.
	CreatedBy string `cbor:"7,keyasint,omitempty"`
}

func (j *JoinToken) appendID(dst []byte) []byte { return append(dst, j.ID...) }

func tokenIndexEntries(rec record) []indexEntry {
	j := rec.(*JoinToken)
	return []indexEntry{{index: tokensByExpiry, key: indexKey(uint64(j.Expires)) + j.ID}}
}

const (
	// MaxTokenLife limits a join token's life, in milliseconds: 24 hours.
	MaxTokenLife = 24 * 60 * 60 * 1000
	// MaxJoinTokens limits the tokens that exist at once.
	MaxJoinTokens = 1000
	// tokenGrace is how long an expired token is kept, in milliseconds, so that its user
	// learns that it has expired and not that it does not exist.
	tokenGrace = 24 * 60 * 60 * 1000
	// tokenSweep limits how many tokens one command removes.
	tokenSweep = 16

	maxTokenCIDRs   = 64
	maxTokenCIDR    = 64   // bytes
	maxTokenCreator = 2048 // bytes
)

// expireTokens removes tokens that expired long ago. Like the admission of nodes, it uses
// the leader's clock and not the machine's time. Otherwise a leader whose clock was once
// far ahead would make joining impossible.
func (s *state) expireTokens(now int64, index uint64) {
	for range tokenSweep {
		j := s.firstToken()
		if j == nil || now-j.Expires < tokenGrace {
			return
		}
		s.drop(tableJoinTokens, index, j)
	}
}

// firstToken returns the token that expires first.
func (s *state) firstToken() *JoinToken {
	o, _ := s.owned(tokensByExpiry, "")
	if o == nil {
		return nil
	}
	_, rec, _ := o.tree.Min()
	j, _ := rec.(*JoinToken)
	return j
}

// predatesRollback reports whether a rollback without RestoreState.DropTokens has left the token behind.
// Views hide such a token, so it admits no node while an older cluster version is held either.
func (v *View) predatesRollback(j *JoinToken) bool { return j.ModIndex < v.root.restored }

// usableToken returns the token if another node can join with it, or the refusal.
func (t *txn) usableToken(id string) (*JoinToken, *awstypes.Error) {
	j, ok := t.state.get(tableJoinTokens, id).(*JoinToken)
	switch {
	case !ok:
		return nil, tokenInvalid(id, "is unknown to this cluster: it was deleted, or it expired more than a day ago")
	case t.meta.Time >= j.Expires:
		return nil, tokenInvalid(id, "has expired")
	case j.Uses == 0:
		return nil, tokenInvalid(id, "is used up: it has admitted as many nodes as it may")
	}
	return j, nil
}

func tokenInvalid(id, why string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeTokenInvalid, Message: "The join token " + id + " " + why + ". Create another one with: kmsd token create"}
}

// TokenCreate creates a join token. The leader generated the ID; if it is taken, the command
// conflicts.
type TokenCreate struct {
	Token JoinToken `cbor:"1,keyasint"`
}

func (TokenCreate) command() (Type, uint8) { return TypeTokenCreate, 1 }

func (c TokenCreate) check() error {
	j := &c.Token
	switch {
	case j.PublicKey == [32]byte{}:
		return errors.New("a join token without a public key")
	case j.Created < 0 || j.Expires <= j.Created || j.Expires-j.Created > MaxTokenLife:
		return errors.New("a join token whose lifetime is zero or too long")
	case j.Uses == 0:
		return errors.New("a join token without uses")
	case len(j.CIDRs) > maxTokenCIDRs || slices.ContainsFunc(j.CIDRs, func(s string) bool { return s == "" || len(s) > maxTokenCIDR }):
		return errors.New("a join token with malformed networks")
	case len(j.CreatedBy) > maxTokenCreator:
		return errors.New("a join token with a creator that is too long")
	case j.ModIndex != 0:
		return errors.New("a join token that has an index")
	}
	return checkMemberID(j.ID)
}

func tokenCreate(t *txn, c *TokenCreate) (*awstypes.Error, error) {
	if t.state.get(tableJoinTokens, c.Token.ID) != nil {
		t.conflict = true
		return nil, nil
	}
	if t.state.tables[tableJoinTokens].size() >= MaxJoinTokens {
		return limitExceeded("There are too many join tokens. Wait for some to expire, or delete them."), nil
	}
	t.put(tableJoinTokens, &c.Token)
	t.createdIDs = append(t.createdIDs, c.Token.ID)
	return nil, nil
}

// TokenDelete deletes a join token. Nodes that have joined with it stay.
type TokenDelete struct {
	ID string `cbor:"1,keyasint"`
}

func (TokenDelete) command() (Type, uint8) { return TypeTokenDelete, 1 }

func (c TokenDelete) check() error { return checkMemberID(c.ID) }

func tokenDelete(t *txn, c *TokenDelete) (*awstypes.Error, error) {
	j, ok := t.state.get(tableJoinTokens, c.ID).(*JoinToken)
	if !ok {
		return notFound("The join token " + c.ID + " does not exist."), nil
	}
	t.drop(tableJoinTokens, j)
	return nil, nil
}
