package service

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A role represents its sessions, and in a confined question a root user represents its account. That fails for one
// whom a policy or a grant singles out, so each of those is a candidate too. The key behind a secret can single out
// someone just as the secret's own policy can.

// A namingPolicy is a policy that can name candidates.
type namingPolicy struct {
	*iam.Policy
	hash [32]byte
}

// findSources stores the policies and keys that take part in a decided call.
func (w *whoQuery) findSources(x *explainer) error {
	if own := x.resourcePolicy; own != nil {
		if err := w.addPolicy(own.hash, own.Kind); err != nil {
			return err
		}
	}
	if key := x.call.conditions.key; key != nil {
		w.keys = append(w.keys, key.Key)
	}
	use := x.keyUse()
	if use == nil {
		return nil
	}
	for _, arn := range append([]string{use.Key}, use.Fallbacks...) {
		key, exists := storedKey(w.r.View, arn)
		isHidden := w.q.confinedTo != "" && isForeign(arn, w.q.confinedTo)
		if !exists || isHidden {
			continue
		}
		w.keys = append(w.keys, key)
		if err := w.addPolicy(key.PolicyHash, KindKey); err != nil {
			return err
		}
	}
	return nil
}

func (w *whoQuery) addPolicy(hash [32]byte, kind PolicyKind) error {
	policy, err := w.r.service.policy(w.r.View, hash, kind.iamKind())
	if err == nil {
		w.policies = append(w.policies, namingPolicy{policy, hash})
	}
	return err
}

// policyPrincipals returns the sorted principals of the policies, in their stored form.
func (w *whoQuery) policyPrincipals() (names []string) {
	for _, policy := range w.policies {
		names = union(names, policy.Principals())
	}
	return names
}

// eachGrantee yields the principal of each of the keys' grants, once for each grantee.
func (w *whoQuery) eachGrantee(after string, yield yield, principal func(*fsm.Grant) awstypes.Principal) bool {
	after = strings.TrimPrefix(after, beforeGrantID)
	for {
		list := w.grantsAfter(after)
		if len(list) == 0 {
			return true
		}
		for _, g := range list {
			after = g.ID
			p := principal(g)
			if p.Type != "" && w.firstGrantOf(g.GranteeName()) != g.ID {
				p = awstypes.Principal{} // it is listed under another grant
			}
			if !yield(beforeGrantID+after, p) {
				return false
			}
		}
	}
}

// grantsAfter returns the next batch of the keys' grants, in the order of their IDs.
func (w *whoQuery) grantsAfter(id string) (all []*fsm.Grant) {
	for _, key := range w.keys {
		list, _ := w.r.View.ListGrants(key.Region, key.ID, id, whoBatchSize)
		all = append(all, list...)
	}
	slices.SortFunc(all, func(a, b *fsm.Grant) int { return strings.Compare(a.ID, b.ID) })
	return all[:min(len(all), whoBatchSize)]
}

// firstGrantOf returns the ID of the grant under which a grantee is listed, or "" if it has none.
func (w *whoQuery) firstGrantOf(grantee string) string {
	for _, key := range w.keys {
		if first, _ := w.r.View.ListGranteeGrants(key.Region, key.ID, grantee, "", 1); len(first) > 0 {
			return first[0].ID
		}
	}
	return ""
}
