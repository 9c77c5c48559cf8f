package service

import (
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxInventedRegions limits the Regions of an account that neither AWS nor the operator has named.
// Without it, a quota per Region would bound nothing.
const maxInventedRegions = 200

// CheckRegionQuota decides whether the caller's account may store a record in a Region, for the records
// that the byte quotas do not count. Concurrent writes can exceed the limit by their number.
func (r *Request) CheckRegionQuota(region string) error {
	account := r.Principal.Account
	if r.isKnownRegion(region) || r.View.HasCustomerKeys(account, region) {
		return nil
	}
	invented := slices.DeleteFunc(r.View.AccountRegions(account), r.isKnownRegion)
	if len(invented) < maxInventedRegions || slices.Contains(invented, region) {
		return nil
	}
	return &awstypes.Error{Code: awstypes.CodeLimitExceeded, Message: fmt.Sprintf("The account has keys, custom key stores or service settings "+
		"in %d Regions that AWS does not have, such as %s. Use or empty one of them.", len(invented), invented[0])}
}

// isKnownRegion reports whether a Region is one of AWS's, or in the cluster's settings.
func (r *Request) isKnownRegion(region string) bool {
	return audit.IsAWSRegion(region) || slices.Contains(r.View.Config().Regions.Names(), region)
}
