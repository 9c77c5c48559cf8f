package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// KMIPAuthority holds the CA that KMIP clients trust. It is the only record of its table, and is
// created with the first client. Unlike Authority, it survives RestoreCluster: a database that does
// not trust the recovered cluster cannot get its key, and does not start.
type KMIPAuthority struct {
	Versioned
	// Current signs the certificates of the listeners and the clients.
	Current AuthorityKey `cbor:"1,keyasint"`
	// Next will replace Current when the operator confirms that clients trust it; nil for none.
	Next *AuthorityKey `cbor:"2,keyasint,omitempty"`
}

func (*KMIPAuthority) appendID(dst []byte) []byte { return append(dst, authorityID...) }

// KMIPAuthority returns the KMIP CA, or nil if the cluster has never had a client.
func (v *View) KMIPAuthority() *KMIPAuthority {
	a, _ := v.get(tableKMIPAuthority, authorityID).(*KMIPAuthority)
	return a
}

func (r *root) kmipAuthority() record { return r.get(tableKMIPAuthority, authorityID) }

// keepKMIPAuthority exempts the CA from RestoreState, because clients trust the live one and the
// backup's may have been replaced for a reason. Only a cluster without a CA takes the backup's.
func (t *txn) keepKMIPAuthority() {
	if live := t.state.kmipAuthority(); live != nil {
		t.put(tableKMIPAuthority, live)
	}
}

// SetKMIPAuthority replaces the record, as one step of a CA rotation. The record as the leader read
// it is among the command's preconditions.
type SetKMIPAuthority struct {
	Authority KMIPAuthority `cbor:"1,keyasint"`
}

func (SetKMIPAuthority) command() (Type, uint8) { return TypeSetKMIPAuthority, 1 }

func (c SetKMIPAuthority) check() error {
	if a := &c.Authority; a.Current.empty() || a.Next != nil && a.Next.empty() || a.ModIndex != 0 {
		return errors.New("a KMIP authority without certificate or key, or with an index")
	}
	return nil
}

func setKMIPAuthority(t *txn, c *SetKMIPAuthority) (*awstypes.Error, error) {
	t.put(tableKMIPAuthority, &c.Authority)
	return nil, nil
}
