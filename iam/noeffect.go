package iam

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/wire/apis"
	"github.com/kmsd/kmsd/wire/apis/policynames"
)

// A policyHolder is a type of resource that has a policy.
type policyHolder struct {
	kind                  Kind
	prefix, service, noun string
	// replicated is set if the policy also applies to the resource's replicas in other Regions.
	replicated bool
}

// policyHolders are by the service in their ARNs.
var policyHolders = map[string]policyHolder{
	"kms":            {KeyPolicy, "kms:", "KMS", "key", false},
	"secretsmanager": {ResourcePolicy, "secretsmanager:", "Secrets Manager", "secret", true},
	"ssm":            {ResourcePolicy, "ssm:", "Parameter Store", "parameter", false},
}

var (
	servedActions = sync.OnceValue(func() []string { return apis.Served.Actions() })
	knownActions  = sync.OnceValue(func() *policynames.Catalog { return policynames.Actions(nil) })
	knownKeys     = sync.OnceValue(policynames.ConditionKeys)
)

// IneffectiveDenies lists the new Deny statements without effect in a policy for the key, secret or parameter arn.
// That includes those with an action that does not exist. Their code is no-effect.
//
// stored is the resource's policy as the API shows it, or "". Its statements are not new, even with fewer
// principals or actions, so that they never block an edit.
func IneffectiveDenies(text, stored, arn string) (found []Finding) {
	parts, _ := awstypes.ParseARN(arn)
	holder, known := policyHolders[parts.Service]
	p, err := Parse(text, holder.kind)
	if !known || err != nil {
		return nil
	}
	doc, _ := parseDocument(text) // Parse has read it
	old := policytext.Statements(stored)
	for i, written := range statementValues(text) {
		s, c := &p.statements[i], &doc.statements[i]
		if !s.deny || slices.ContainsFunc(old, policytext.Parse(written.text).Within) {
			continue
		}
		// A position in the text does not help with a policy that was compacted.
		where := fmt.Sprintf("It is statement %d.", i+1)
		if s.sid != "" {
			where = fmt.Sprintf("It is statement %d, %.80q.", i+1, s.sid)
		}
		if reason := cmp.Or(s.whyNoEffect(c, holder, arn), s.whyNeverHolds(c)); reason != "" {
			found = append(found, Finding{i + 1, s.sid, "no-effect", "The new Deny has no effect, because " + reason + ". " + where})
		} else if action := c.newUnknownAction(old); action != "" {
			detail := fmt.Sprintf("The new Deny of %.80q has no effect, because there is no such action. %s", action, where)
			found = append(found, Finding{i + 1, s.sid, "no-effect", detail})
		}
	}
	return found
}

// whyNeverHolds names a condition that needs the value of a key which no call has, or returns "".
func (s *statement) whyNeverHolds(c *clause) string {
	for i := range s.conditions {
		key := c.conditions[i].key
		neverSet := knownKeys().Unknown(key) || policynames.NeverSet(key)
		if neverSet && !s.conditions[i].holdsAbsent() {
			return fmt.Sprintf("no call has the condition key %.80q", key)
		}
	}
	return ""
}

// newUnknownAction returns an action of the statement that does not exist and that no stored Deny has, or "".
func (c *clause) newUnknownAction(stored []policytext.Statement) string {
	if c.notAction { // a mistake denies more
		return ""
	}
	seen := map[string]bool{}
	for _, action := range c.actions {
		folded := strings.ToLower(action)
		if seen[folded] {
			continue
		}
		seen[folded] = true
		unknown := knownActions().Unknown
		if strings.ContainsAny(action, "*?") {
			unknown = knownActions().MatchesNothing
		}
		hasIt := func(s policytext.Statement) bool {
			return s.Denies() && slices.Contains(s.Sets[policytext.Actions], folded)
		}
		if unknown(action) && !slices.ContainsFunc(stored, hasIt) {
			return action
		}
	}
	return ""
}

// whyNoEffect returns "" if the statement can apply to the resource. An empty arn stands for any key.
func (s *statement) whyNoEffect(c *clause, holder policyHolder, arn string) string {
	covered := func(action string) bool { return strings.HasPrefix(action, holder.prefix) && s.coversAction(action) }
	switch {
	case len(c.actions) == 0:
		return "it has no Action"
	case len(c.resources) == 0:
		return `it has no Resource: add "Resource": "*"`
	case !slices.ContainsFunc(servedActions(), covered):
		return "it covers no action of " + holder.service
	case arn == "" && c.mayCoverSomeKey(), arn != "" && s.mayCover(arn), holder.replicated && s.mayCoverReplica(c, arn):
		return ""
	}
	return "it does not cover the " + holder.noun + `: write "Resource": "*"`
}

// mayCoverReplica reports whether the statement covers the resource in a Region that it names.
func (s *statement) mayCoverReplica(c *clause, arn string) bool {
	if c.notResource { // it can apply in the Regions that it does not name
		return s.mayCover(inRegion(arn, "other"))
	}
	return slices.ContainsFunc(c.resources, func(resource string) bool {
		_, region, _ := cutRegion(resource)
		return s.mayCover(inRegion(arn, region))
	})
}

func inRegion(arn, region string) string {
	before, _, after := cutRegion(arn)
	return before + region + after
}
