package trailapi

import (
	"github.com/kmsd/kmsd/service/adminapi/keyshare"
	"github.com/kmsd/kmsd/wire/admin"
)

// These are the reasons for an incomplete list of shares.
const (
	hiddenShares = "More keys may be shared with them, because you may not list or read some of the account's keys."
	editedShares = "A share that names them is not listed, because it was edited by other means."
)

// shares returns the identity's shares of a key. It needs the same permission as keyEffects needs for the policy.
func (x *examiner) shares(key *scannedKey) (held []admin.HeldShare) {
	if !x.mayRead(key, key.policy) || !x.mayBeNamedIn(key.PolicyHash) {
		return nil
	}
	levels, edited := keyshare.LevelsHeld(x.r.View, &key.Key, x.ids())
	if edited {
		x.notChecked(editedShares)
	}
	for _, level := range levels {
		held = append(held, admin.HeldShare{Key: key.ARN(), Alias: x.aliasOf(key.ARN()), Level: level})
	}
	return held
}
