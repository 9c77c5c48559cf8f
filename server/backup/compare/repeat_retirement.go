package compare

import "github.com/kmsd/kmsd/fsm"

// retirement describes a retirement that only the source has.
func (r *repeat) retirement(there *fsm.Retirement) {
	arn := r.primaryOf(there)
	if key, ok := r.live.View().Key(there.Region, there.KeyID); ok && key.CurrentMaterial == there.MaterialID {
		r.revoke("current here, so rotate the key and move its data before you retire it", "kmsd key rotate", "", arn)
	}
	r.revoke("retired there", "kmsd key retire-material", "", arn, "--material", there.MaterialID)
}

// primaryOf returns the ARN of a retirement's primary key here, or else in the source, from which a missing key is restored.
func (r *repeat) primaryOf(retired *fsm.Retirement) string {
	for _, view := range []*fsm.View{r.live.View(), r.source.View()} {
		if key, ok := view.Key(retired.Region, retired.KeyID); ok {
			return view.Primary(key).ARN()
		}
	}
	return retired.KeyARN()
}
