package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

func (k *KeptValue) checkParameter() error {
	p, v := k.Parameter, k.ParameterVersion
	if v.ParameterID != p.ParameterID || v.Number > min(k.History[0].Number, 1<<62-1) || len(p.LabelsOf(v.Number)) > maxVersionLabels {
		return errors.New("not a version of the parameter")
	}
	return PutParameter{Version: *v, Name: p.Name, Tags: p.Tags}.check()
}

var errOtherHistory = conflictError("The parameter's versions differ from the backup's: it was created again, or changed after a rollback. " +
	"Its owner must delete it first, which destroys its present values: save them.")

// fitsParameter compares the histories, because nothing else tells two parameters with one name apart. A
// version becomes the latest only if it descends from the one that is the latest now.
func (v *View) fitsParameter(k *KeptValue, live *Parameter) *awstypes.Error {
	descends := false
	for _, kept := range k.History {
		if has, ok := v.ParameterVersion(live, kept.Number); ok && has.Created != kept.Created {
			return errOtherHistory
		}
		descends = descends || kept.Number == live.Latest
	}
	switch number := k.ParameterVersion.Number; {
	case live.HasVersion(number):
		return errNotLost
	case k.History[0].Number > live.Latest && !descends:
		return errOtherHistory
	case number > live.Latest && !k.isCurrent():
		return errCurrentFirst
	}
	return nil
}

// restoreParameter activates none of the version's policies, which could delete the parameter again.
func (t *txn) restoreParameter(k *KeptValue) *awstypes.Error {
	v := k.ParameterVersion
	p := Parameter{ParameterID: v.ParameterID, Name: k.Parameter.Name, Tags: k.Parameter.Tags, Oldest: 1, Restoring: k.fingerprint()}
	if live := t.parameter(v.ParameterID); live != nil {
		p = *live
	} else if k.Policy != "" {
		p.Share = ShareParameter{PolicyID: k.PolicyID, Policy: k.Policy}.Share()
		t.updatePolicyRefs(nil, p.Share.hashes(), []string{k.Policy})
	}
	if v.Number > p.Latest && !p.Advanced {
		if refusal := t.checkParameterQuota(&p, &PutParameter{Version: *v}); refusal != nil {
			return refusal
		}
		p.Advanced = v.Advanced
	}
	numbers := append(p.Versions(), v.Number)
	if len(numbers) > maxRestoredVersions {
		return errRestoredMany
	}
	p.setVersions(numbers)
	for _, name := range k.Parameter.LabelsOf(v.Number) {
		if _, taken := p.Labeled(name); !taken {
			p.Labels = append(slices.Clip(p.Labels), ParameterLabel{Name: name, Version: v.Number})
		}
	}
	if !slices.ContainsFunc(k.History, func(kept KeptVersion) bool { return !p.HasVersion(kept.Number) }) {
		p.Restoring = nil
	}
	t.put(tableParameters, &p)
	t.put(tableParameterVersions, v)
	return nil
}

// setVersions is the inverse of Versions.
func (p *Parameter) setVersions(numbers []int64) {
	slices.Sort(numbers)
	i := len(numbers) - 1
	for i > 0 && numbers[i-1] == numbers[i]-1 && len(numbers)-i < maxParameterVersions {
		i--
	}
	p.Oldest, p.Latest, p.Earlier, p.EarlierUntil = numbers[i], numbers[len(numbers)-1], nil, 0
	if i > 0 {
		p.Earlier, p.EarlierUntil = numbers[:i], p.Latest+maxParameterVersions
	}
}

// evictEarlierVersions removes those that have no label, once they have lasted as long as a new version.
func (t *txn) evictEarlierVersions(p *Parameter) {
	if p.Latest < p.EarlierUntil {
		return
	}
	var labeled []int64
	for _, number := range p.Earlier {
		if len(p.LabelsOf(number)) > 0 {
			labeled = append(labeled, number)
			continue
		}
		t.dropParameterVersion(p, number)
		t.eraseValues()
	}
	p.Earlier = labeled
}
