package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// SetParameterTags replaces a parameter's tags. The leader derived them from the record that it
// read, which is among the command's preconditions.
type SetParameterTags struct {
	ParameterID
	Tags []Tag `cbor:"4,keyasint,omitempty"`
}

func (SetParameterTags) command() (Type, uint8) { return TypeSetParameterTags, 1 }

func (c SetParameterTags) check() error {
	if len(c.Tags) > maxTags {
		return errors.New("too many tags")
	}
	return c.ParameterID.check()
}

func setParameterTags(t *txn, c *SetParameterTags) (*awstypes.Error, error) {
	if p, ok := t.editParameter(c.ParameterID); ok {
		p.Tags = c.Tags
		t.put(tableParameters, p)
	}
	return t.checkStoredBytes(), nil
}

// ShareParameter sets a parameter's resource policy, or removes it if PolicyID and Policy are empty.
// The idempotency record has the policy's ID and hash.
type ShareParameter struct {
	ParameterID
	PolicyID string `cbor:"4,keyasint,omitempty"`
	Policy   string `cbor:"5,keyasint,omitempty"`
}

func (ShareParameter) command() (Type, uint8) { return TypeShareParameter, 1 }

func (c ShareParameter) check() error {
	if (c.PolicyID == "") != (c.Policy == "") || len(c.PolicyID) > maxRequestID || len(c.Policy) > maxPolicy {
		return errors.New("a resource policy without its ID or text, or one that is too long")
	}
	return c.ParameterID.check()
}

// Share returns the resource policy that the command sets.
func (c ShareParameter) Share() ParameterShare {
	if c.PolicyID == "" {
		return ParameterShare{}
	}
	return ParameterShare{ID: c.PolicyID, Hash: sha256.Sum256([]byte(c.Policy))}
}

func shareParameter(t *txn, c *ShareParameter) (*awstypes.Error, error) {
	p, ok := t.editParameter(c.ParameterID)
	if !ok {
		return nil, nil
	}
	share := c.Share()
	t.updatePolicyRefs(p.Share.hashes(), share.hashes(), []string{c.Policy})
	p.Share = share
	t.put(tableParameters, p)
	t.createdIDs = []string{share.ID, share.Revision()}
	return t.checkStoredBytes(), nil
}

// Revision returns the PolicyHash that Parameter Store's API shows.
func (s ParameterShare) Revision() string { return hex.EncodeToString(s.Hash[:16]) }

// hashes returns the policy texts that the share refers to.
func (s ParameterShare) hashes() [][32]byte {
	if s.ID == "" {
		return nil
	}
	return [][32]byte{s.Hash}
}
