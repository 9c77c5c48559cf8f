package seed

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/wire/apis/policynames"
)

// policyMembers are the members of a request that can hold a policy.
var policyMembers = []string{"Policy", "PolicyDocument", "AssumeRolePolicyDocument"}

// Warnings returns one for each entry and each of its condition keys that is never set or never true.
func (f *File) Warnings() (warnings []string) {
	calls := slices.Concat(f.stages[:]...)
	slices.SortStableFunc(calls, func(a, b *call) int { return cmp.Compare(a.line, b.line) })
	listed := map[string]bool{}
	for _, c := range calls {
		for _, warning := range c.policyWarnings() {
			warning = fmt.Sprintf("%s: line %d: %s", f.path, c.line, warning)
			if !listed[warning] {
				warnings = append(warnings, warning)
			}
			listed[warning] = true
		}
	}
	return warnings
}

func (c *call) policyWarnings() (warnings []string) {
	for _, member := range policyMembers {
		text, hasPolicy := c.in[member].(string)
		if !hasPolicy {
			continue
		}
		for _, m := range iam.Mentions(text) {
			if warning := policynames.ValueWarning(m.Name); warning != "" && !m.IsAction {
				warnings = append(warnings, warning)
			}
		}
	}
	return warnings
}
