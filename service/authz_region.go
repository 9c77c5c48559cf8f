package service

import "github.com/kmsd/kmsd/internal/awstypes"

// LocatedIn is for Op.On of a call that reaches its resource whichever Region it is signed for. The call
// is then authorized and recorded in the resource's Region.
func (r *Request) LocatedIn(region string, res Resource) Resource {
	res.region = region
	if awstypes.ValidRegion(region) && r.View.Serves(region) {
		r.Record.Region = region
	}
	return res
}

// RegionFilter is for lists that span Regions. The function that it returns reports whether the call would
// also be allowed in a Region.
func (r *Request) RegionFilter() func(region string) (bool, error) {
	decided := map[string]bool{r.Region: true}
	return func(region string) (bool, error) {
		if allowed, ok := decided[region]; ok {
			return allowed, nil
		}
		res := r.Resource
		res.region = region
		err := r.deciding(func() error {
			decision, err := r.service.decideOn(r, r.op.Identity, &res, noConditions)
			decided[region] = decision.Allowed
			return err
		})
		return decided[region], err
	}
}
