package fsm

import (
	"crypto/sha256"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxPolicy limits a key policy, in bytes; no setting changes it (AWS: "Resource quotas", key
// policy document size).
const maxPolicy = 32768

// policy is the text of a policy, stored under its hash. Keys and identities with the same
// text share it.
type policy struct {
	Versioned
	Hash [32]byte `cbor:"1,keyasint"`
	Text string   `cbor:"2,keyasint"`
	// Uses counts the keys, inline policies, trust policies and versions of managed
	// policies that have this text. The text is deleted with the last one.
	Uses uint64 `cbor:"3,keyasint"`
}

func (p *policy) appendID(dst []byte) []byte { return append(dst, p.Hash[:]...) }

// updatePolicyRefs decrements the reference counts of the removed policy texts and increments those
// of the added ones. A text that is not in the state yet must be in texts. Otherwise the command
// conflicts, and the leader evaluates the request again.
func (t *txn) updatePolicyRefs(removed, added [][32]byte, texts []string) {
	hashes := slices.Concat(removed, added)
	for i, hash := range hashes {
		if slices.Contains(hashes[:i], hash) {
			continue
		}
		existing, _ := t.state.get(tablePolicies, string(hash[:])).(*policy)
		p := policy{Hash: hash}
		if existing != nil {
			p = *existing
		} else if at := slices.IndexFunc(texts, func(s string) bool { return sha256.Sum256([]byte(s)) == hash }); at >= 0 {
			p.Text = texts[at]
		} else {
			t.conflict = true
			return
		}
		before := p.Uses
		p.Uses += count(added, hash)
		p.Uses -= min(p.Uses, count(removed, hash))
		switch {
		case p.Uses == before:
		case p.Uses == 0:
			t.drop(tablePolicies, existing)
		default:
			t.put(tablePolicies, &p)
		}
	}
}

func count(hashes [][32]byte, hash [32]byte) (n uint64) {
	for _, h := range hashes {
		if h == hash {
			n++
		}
	}
	return n
}

// PutKeyPolicy replaces a key's policy.
type PutKeyPolicy struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
	Policy  string `cbor:"4,keyasint"`
}

func (PutKeyPolicy) command() (Type, uint8) { return TypePutKeyPolicy, 1 }

func (c PutKeyPolicy) check() error { return checkKeyRef(c.Account, c.Region, c.KeyID) }

func putKeyPolicy(t *txn, c *PutKeyPolicy) (*awstypes.Error, error) {
	k, refusal := t.key(c.Account, c.Region, c.KeyID)
	switch {
	case refusal != nil:
		return refusal, nil
	case len(c.Policy) > maxPolicy:
		return limitExceeded("The key policy exceeds the maximum size allowed."), nil
	}
	changed := *k
	changed.PolicyHash = sha256.Sum256([]byte(c.Policy))
	if changed.PolicyHash == k.PolicyHash {
		return nil, nil
	}
	t.put(tableKeys, &changed)
	t.updatePolicyRefs([][32]byte{k.PolicyHash}, [][32]byte{changed.PolicyHash}, []string{c.Policy})
	return nil, nil
}
