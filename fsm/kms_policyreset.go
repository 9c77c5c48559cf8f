package fsm

import (
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// VersionKeyRecovery is the first cluster version in which operators can reset key policies, rotate AWS
// managed keys and revoke sessions, and in which stored values can move to other key material.
const VersionKeyRecovery uint32 = 10

// needsKeyRecovery reports whether only members of VersionKeyRecovery can decode a record.
func needsKeyRecovery(rec record) bool {
	switch r := rec.(type) {
	case *Account:
		return len(r.PolicyResets) > 0 || r.PolicyResetEpoch != 0
	case *ParameterVersion:
		return r.FirstHash != [32]byte{}
	}
	return false
}

// takePolicyReset returns a copy of an active account without its agreement to reset a key's policy,
// and reports whether there was a valid one. It also drops the agreements that have expired, and those
// from before a restore, which may have been used since the backup.
func (t *txn) takePolicyReset(account, keyARN string) (next *Account, agreed bool) {
	old := t.state.get(tableAccounts, account).(*Account)
	next = new(*old)
	next.PolicyResets = nil
	if cluster, ok := t.state.get(tableMeta, "cluster").(*Cluster); ok {
		next.PolicyResetEpoch = cluster.Epoch()
	}
	for _, g := range old.PolicyResets {
		switch {
		case g.Until <= t.now || old.PolicyResetEpoch != next.PolicyResetEpoch:
		case g.Key == keyARN:
			agreed = true
		default:
			next.PolicyResets = append(next.PolicyResets, g)
		}
	}
	return next, agreed
}

// resettableKey returns a customer managed key of an active account, in any state.
func (t *txn) resettableKey(account, region, id string) (*Key, *awstypes.Error) {
	if refusal := t.checkAccount(account); refusal != nil {
		return nil, refusal
	}
	k, refusal := t.key(account, region, id)
	if refusal == nil && k.Manager != awstypes.ManagerCustomer {
		refusal = &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: k.ARN() + " is an AWS managed key, whose policy cannot change."}
	}
	return k, refusal
}

// AgreeToResetKeyPolicy records an account's consent to one ResetKeyPolicy. It replaces an older
// agreement for the same key. Its idempotency record has Until.
type AgreeToResetKeyPolicy struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
	Until   int64  `cbor:"4,keyasint"` // milliseconds since 1970
}

func (AgreeToResetKeyPolicy) command() (Type, uint8) { return TypeAgreeToResetKeyPolicy, 1 }

func (c AgreeToResetKeyPolicy) check() error { return checkKeyRef(c.Account, c.Region, c.KeyID) }

func agreeToResetKeyPolicy(t *txn, c *AgreeToResetKeyPolicy) (*awstypes.Error, error) {
	k, refusal := t.resettableKey(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	next, _ := t.takePolicyReset(c.Account, k.ARN())
	switch {
	case c.Until <= t.now:
		return conflictError("The cluster's time is ahead, so the agreement would already have expired."), nil
	case len(next.PolicyResets) >= MaxAgreements:
		return limitExceeded("The account has agreed to too many key policy resets at once."), nil
	}
	next.PolicyResets = append(next.PolicyResets, Agreement{Key: k.ARN(), Until: c.Until})
	t.put(tableAccounts, next)
	t.createdIDs = []string{strconv.FormatInt(c.Until, 10)}
	return nil, nil
}

// ResetKeyPolicy is like PutKeyPolicy, but requires the account's agreement, which it uses up.
type ResetKeyPolicy PutKeyPolicy

func (ResetKeyPolicy) command() (Type, uint8) { return TypeResetKeyPolicy, 1 }

func (c ResetKeyPolicy) check() error { return PutKeyPolicy(c).check() }

func resetKeyPolicy(t *txn, c *ResetKeyPolicy) (*awstypes.Error, error) {
	k, refusal := t.resettableKey(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	next, agreed := t.takePolicyReset(c.Account, k.ARN())
	if !agreed {
		return conflictError("The account " + c.Account + " has not agreed: its root user must run kmsd key reset-agreement."), nil
	}
	t.put(tableAccounts, next)
	return putKeyPolicy(t, (*PutKeyPolicy)(c))
}
