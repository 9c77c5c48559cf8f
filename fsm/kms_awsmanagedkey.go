package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// ManagedRotation is how often AWS managed keys rotate, in days (AWS: "Rotating AWS
// managed keys").
const ManagedRotation = 365

// CreateManagedKey creates the AWS managed key of a service in an account and Region, with its
// alias. The leader generated the IDs. If one is taken, or the alias already exists, the command
// conflicts, so that two concurrent first uses create only one key. It also conflicts if the
// account is no longer active. The leader then evaluates the request again and no longer finds the
// caller.
type CreateManagedKey struct {
	Key      Key      `cbor:"1,keyasint"`
	Material Material `cbor:"2,keyasint"`
	Policy   string   `cbor:"3,keyasint"`
	Service  string   `cbor:"4,keyasint"` // "s3"
}

func (CreateManagedKey) command() (Type, uint8) { return TypeCreateManagedKey, 1 }

func (c CreateManagedKey) check() error {
	k := &c.Key
	switch {
	case k.Manager != awstypes.ManagerAWS || k.Spec != awstypes.SymmetricDefault || k.MultiRegion:
		return errors.New("an AWS managed key is a symmetric encryption key of one Region")
	case k.RotationPeriod != ManagedRotation || k.NextRotation != k.Created+ManagedRotation*day:
		return errors.New("an AWS managed key rotates every year")
	case !awstypes.ValidServiceName(c.Service):
		return errors.New("an AWS managed key without a service")
	}
	plain := *k
	plain.RotationPeriod, plain.NextRotation = 0, 0
	return CreateKey{Key: plain, Material: &c.Material, Policy: c.Policy}.check()
}

func createManagedKey(t *txn, c *CreateManagedKey) (*awstypes.Error, error) {
	k, name := &c.Key, awstypes.ManagedAliasPrefix+c.Service
	if t.checkAccount(k.Account) != nil || t.state.get(tableAliases, k.Account, k.Region, name) != nil || t.state.get(tableKeys, k.Region, k.ID) != nil ||
		t.state.get(tableMaterials, k.ID, c.Material.ID[:materialPrefix]) != nil {
		t.conflict = true
		return nil, nil
	}
	t.put(tableMaterials, &c.Material)
	t.putNewKey(k, c.Policy, nil)
	t.put(tableAliases, &Alias{Account: k.Account, Region: k.Region, Name: name, KeyID: k.ID, Created: t.now, Updated: t.now})
	return nil, nil
}
