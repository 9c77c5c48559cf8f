package service

import (
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// policyActions are the actions that editing a resource policy needs, by service.
var policyActions = map[string][]string{
	"secretsmanager": {"secretsmanager:PutResourcePolicy", "secretsmanager:GetResourcePolicy"},
	"ssm":            {"ssm:PutResourcePolicy", "ssm:GetResourcePolicies"},
}

// warnOfLockout adds a warning if the policy would keep the caller from editing it again. It looks up no other
// account's resource, and the owner's root user cannot be locked out.
func (c *policyCheck) warnOfLockout(arn string, actions []string) error {
	r := c.r
	if isForeign(arn, r.Principal.Account) || r.Principal.Type == awstypes.PrincipalRoot {
		return nil
	}
	policy := boundResourcePolicy(r, c.text)
	if policy == nil {
		return nil
	}
	for _, action := range actions {
		lost, err := r.losesUnder(policy, action, arn)
		if err != nil {
			return err
		}
		if lost {
			c.problems = append(c.problems, admin.PolicyProblem{
				Severity: admin.SeverityWarning, Code: admin.ProblemLockout,
				Message: "You would lose " + action + ", and so could not edit this policy again. The account's root user still could.",
			})
			break
		}
	}
	return nil
}

// boundResourcePolicy compiles a policy as it would be stored. It returns nil for one that PutResourcePolicy refuses.
func boundResourcePolicy(r *Request, text string) *iam.Policy {
	if _, err := iam.ParseNew(text, iam.ResourcePolicy); err != nil {
		return nil
	}
	bound, err := BindPolicy(r.View, text)
	if err != nil {
		return nil
	}
	policy, _ := iam.Parse(bound, iam.ResourcePolicy)
	return policy
}

// losesUnder reports whether some call of an action is allowed now, and none would be under another resource policy.
func (r *Request) losesUnder(policy *iam.Policy, action, arn string) (bool, error) {
	s := r.ownScenario(action, arn)
	before, err := s.bound(r, (*explainer).decide)
	if isRefusal(err) { // the resource does not exist
		return false, nil
	}
	if err != nil || before.never() {
		return false, err
	}
	s.context.resourcePolicy = policy
	after, err := s.bound(r, (*explainer).decide)
	return err == nil && after.never(), err
}
