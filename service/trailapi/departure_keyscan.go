package trailapi

import (
	"iter"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

const (
	// keysPerBlock keys without a result count as one resource of a page.
	keysPerBlock = 128
	// maxOwnedKeys keeps a team with a key for each customer from using up the time for all other checks.
	maxOwnedKeys  = 1000
	moreOwnedKeys = "It owns more keys than are listed. kmsd key list --prefix PREFIX/ lists them all."
)

// A scannedKey is the current key of a scan, with what the caller may read of it.
type scannedKey struct {
	fsm.Key
	block *fsm.KeyBlock
	at    int // the position in block
	// explains is set if the caller has kmsd:ExplainAccess, which shows who may use a key even if its policy names only
	// the person.
	explains             bool
	policy, tags, grants *service.OperationPermission
}

// mayRead decides one of the key's permissions, and notes if the report lacks something.
func (x *examiner) mayRead(key *scannedKey, p *service.OperationPermission) bool {
	if key.explains {
		return true
	}
	allowed, err := p.OnKey(&key.Key, key.block, key.at)
	return x.visible(allowed && err == nil)
}

// keys yields the keys that have a result, and the last of each block. A key that the caller may not read has no
// result, so the end of a page reveals nothing about it.
func (x *examiner) keys(region, after string) iter.Seq2[string, resource] {
	return func(yield func(string, resource) bool) {
		view, explains := x.r.View, x.r.KeyExplainer()
		key := &scannedKey{
			block: view.KeyBlock(x.account, region), policy: x.r.Permission("kms", "GetKeyPolicy"),
			tags: x.r.Permission("kms", "ListResourceTags"), grants: x.r.Permission("kms", "ListGrants"),
		}
		for more := true; more; {
			var ids []string
			ids, more = view.ListKeys(x.account, region, after, keysPerBlock)
			key.block.Reset(ids)
			for key.at, after = range ids {
				view.ForgetReads()
				key.block.Key(key.at, &key.Key)
				key.explains = explains(&key.Key)
				found := x.examineKey(key)
				if len(found.effects)+len(found.shares) == 0 && key.at < len(ids)-1 {
					continue
				}
				found.arn = key.ARN()
				if !yield(after, found) {
					return
				}
			}
		}
	}
}

func (x *examiner) examineKey(key *scannedKey) resource {
	switch {
	case x.onlyShares:
		return resource{shares: x.shares(key)}
	case x.onlyReferences:
		return resource{effects: x.keyReferences(key)}
	}
	return resource{effects: x.keyEffects(key)}
}

func (x *examiner) keyEffects(key *scannedKey) (effects []string) {
	if x.mayRead(key, key.policy) && x.mayBeNamedIn(key.PolicyHash) {
		effects = x.keyPolicyEffects(&key.Key)
	}
	if x.identity != nil {
		if x.listsAsOwned(key) {
			effects = append(effects, effectOwned)
		}
		return effects
	}
	hasGrant := func(grantee string) bool {
		grants, _ := x.r.View.ListGranteeGrants(key.Region, key.ID, grantee, "", 1)
		return len(grants) > 0
	}
	if x.mayRead(key, key.grants) && key.block.HasGrants(key.at) {
		if x.who.User != nil && hasGrant(*x.who.User) {
			effects = append(effects, effectGrant)
		}
		if !slices.Contains(effects, effectSession) && slices.ContainsFunc(x.at.Names.Sessions, hasGrant) {
			effects = append(effects, effectSession)
		}
	}
	return effects
}

// listsAsOwned reports whether the report is on a team that owns a key, and has room for it.
func (x *examiner) listsAsOwned(key *scannedKey) bool {
	if len(x.identity.owns) == 0 || x.at.Owned > maxOwnedKeys || !x.mayRead(key, key.tags) || !x.ownsKey(key.Region, key.block.Tags(key.at)) {
		return false
	}
	x.at.Owned++
	if x.at.Owned > maxOwnedKeys {
		x.notChecked(moreOwnedKeys)
	}
	return x.at.Owned <= maxOwnedKeys
}
