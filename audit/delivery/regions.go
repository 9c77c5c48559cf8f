package delivery

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxRegions bounds the Regions besides us-east-1 in which an account gets files and digests. A
// caller can sign for any Region, and each one costs a signature and an object an hour, forever.
const maxRegions = 32

// usesRegion reports whether an event shows that its account really uses its Region. That requires
// a successful KMS call, which needs a permission. In a Region that AWS does not have, the call
// must also be on a key in that Region.
func usesRegion(e *search.Event) bool {
	if e.ErrorCode != nil || string(e.Source) != audit.SourceKMS {
		return false
	}
	return audit.IsAWSRegion(string(e.Region)) || slices.ContainsFunc(e.Resources, func(r search.Resource) bool {
		arn, _ := awstypes.ParseARN(string(r.ARN))
		return arn.Region == string(e.Region)
	})
}

// admit returns the account and Region under which a record is stored, and makes sure that they have
// a chain. A Region gets a chain with the first event that has used it (usesRegion).
// Records of other Regions are stored under us-east-1.
//
// The result depends only on the state and the lines before, so lines that are sent again end up in
// the same files.
func (d *digests) admit(key trailKey, used bool) trailKey {
	i, found := d.find(key)
	switch {
	case found && (used || !d.excessive(key)):
	case key.region == globalRegion:
		d.chains = slices.Insert(d.chains, i, &chain{Account: key.account, Region: key.region})
	case used && awstypes.ValidRegion(key.region) && d.regions[key.account] < maxRegions:
		d.chains = slices.Insert(d.chains, i, &chain{Account: key.account, Region: key.region})
		d.regions[key.account]++
	default:
		return d.admit(trailKey{key.account, globalRegion}, used)
	}
	return key
}

// excessive reports whether the account has more than maxRegions Regions, as stored data
// can have. Those Regions get files only for successful calls, and digests only for hours with
// files.
func (d *digests) excessive(key trailKey) bool {
	return key.region != globalRegion && d.regions[key.account] > maxRegions
}

// find returns where the chain of an account and a Region is, or would be.
func (d *digests) find(key trailKey) (int, bool) {
	return slices.BinarySearchFunc(d.chains, key, func(c *chain, key trailKey) int { return c.key().compare(key) })
}

// resume restores the chains from a Bucket's state.
func (d *digests) resume(state []byte) error {
	d.chains, d.regions = nil, map[string]int{}
	if len(state) == 0 {
		return nil
	}
	if err := json.Unmarshal(state, &d.chains); err != nil {
		return fmt.Errorf("%w: %w", errDamagedState, err)
	}
	for i, c := range d.chains {
		valid := c != nil && awstypes.ValidAccount(c.Account) && awstypes.ValidRegion(c.Region)
		if !valid || i > 0 && d.chains[i-1].key().compare(c.key()) >= 0 {
			return fmt.Errorf("%w: digest chain %d", errDamagedState, i+1)
		}
		if c.Region != globalRegion {
			d.regions[c.Account]++
		}
	}
	return nil
}
