package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// SessionEpoch returns the number that a valid session token must contain. Never show it.
func (c *Cluster) SessionEpoch() uint64 { return c.Epoch() + c.SessionOffset }

// AcceptsEpoch reports whether a token from an Epoch is valid. A take-over keeps those of the previous one.
func (c *Cluster) AcceptsEpoch(epoch uint64) bool {
	return epoch == c.Epoch() || c.TakenOver != 0 && c.TakeOverEpoch == c.Epoch() && epoch == c.Epoch()-1
}

// AcceptsSession is AcceptsEpoch for a SessionEpoch. It refuses what the old side has issued after a take-over,
// because that side misses revocations.
func (c *Cluster) AcceptsSession(epoch uint64, issued int64) bool {
	return epoch == c.SessionEpoch() || issued <= c.TakenOver && c.AcceptsEpoch(epoch-c.SessionOffset)
}

// RevokeSessions invalidates all session tokens. Offset is random and not a counter, because the keyring
// keeps its old terms: anyone who has stolen one can seal tokens, and must not be able to guess their epoch.
type RevokeSessions struct {
	Offset uint64 `cbor:"1,keyasint"`
}

func (RevokeSessions) command() (Type, uint8) { return TypeRevokeSessions, 1 }

func (c RevokeSessions) check() error {
	if c.Offset == 0 {
		return errors.New("a revocation without an offset")
	}
	return nil
}

func revokeSessions(t *txn, c *RevokeSessions) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	next := *existing
	next.SessionOffset = c.Offset
	if next.ClusterVersion >= VersionHistory {
		next.SessionsRevoked = t.now
	}
	t.put(tableMeta, &next)
	return nil, nil
}
