package service

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// quickChecks is how long CheckAccess works before it moves to the pool for slow work.
const quickChecks = 5 * time.Millisecond

// maxExpensiveChecks is how many checks of one call may need an expensive policy evaluation. The
// checks after them are not decided, so that a call cannot hold a slot for seconds.
const maxExpensiveChecks = 4

// CheckAccess reports which actions the caller is allowed, with its real session and source. It
// reveals nothing that making the calls would not: a resource that does not exist counts as denied,
// and other accounts' resources are not looked up, because their owners would get no audit record.
func (r *Request) CheckAccess(ctx context.Context, in *admin.CheckAccessRequest) (*admin.CheckAccessResponse, error) {
	out := &admin.CheckAccessResponse{Results: make([]admin.AccessResult, len(in.Checks))}
	began, expensive := time.Now(), 0
	for i, check := range in.Checks {
		out.Results[i] = admin.AccessResult{AccessCheck: check, Decision: admin.DecisionMaybe}
		if expensive == maxExpensiveChecks {
			continue
		}
		if r.pool != r.service.pools.rsa && time.Since(began) > quickChecks {
			if err := r.UseSlowPool(ctx); err != nil {
				return nil, err
			}
		}
		decision, wasExpensive, err := r.checkOwn(check)
		if err != nil {
			return nil, err
		}
		out.Results[i].Decision = decision
		if wasExpensive {
			expensive++
		}
	}
	return out, nil
}

func (r *Request) checkOwn(check admin.AccessCheck) (decision string, expensive bool, err error) {
	s := r.ownScenario(check.Action, *cmp.Or(check.Resource, new("*")))
	if check.New != nil && *check.New {
		decision, err = r.checkOnNew(s.action.name)
		return decision, false, err
	}
	if isForeign(s.resource, r.Principal.Account) || s.resource == "*" && s.action.needsResource() {
		return admin.DecisionMaybe, false, nil
	}
	b, err := s.bound(r, (*explainer).decide)
	expensive = b.worst.call.simulated.expensive || b.best.call.simulated.expensive
	switch {
	case isRefusal(err):
		return admin.DecisionDenied, expensive, nil
	case err != nil:
		return "", expensive, err
	case b.always():
		return admin.DecisionAllowed, expensive, nil
	case b.never() && !b.best.mayDifferByResource():
		return admin.DecisionDenied, expensive, nil
	}
	return admin.DecisionMaybe, expensive, nil
}

// checkOnNew decides an action on a resource that has no name and no policy yet, so that only an
// identity policy could allow it.
func (r *Request) checkOnNew(action string) (decision string, err error) {
	subject, err := r.service.subject(r)
	if err != nil {
		return "", err
	}
	couldAllow := func(p iam.Attached) bool { return p.CanAllow(action) }
	if policyHolder(&r.Principal) == "" || slices.ContainsFunc(subject.Identity, couldAllow) {
		return admin.DecisionMaybe, nil
	}
	return admin.DecisionDenied, nil
}

// ownScenario returns a call by the current caller whose parameters are unknown.
func (r *Request) ownScenario(action, resource string) *scenario {
	q := Question{Action: action, Resource: resource, Account: r.Principal.Account, Region: r.Region}
	s := &scenario{
		action: r.service.actionNamed(action), resource: q.resourceARN(r.View), now: r.Now,
		call:    Call{Source: r.Source, Region: r.Region},
		context: simulatedContext{observed: true, override: unknownParameters},
	}
	s.call.Service, _, _ = strings.Cut(s.action.name, ":")
	s.call.Principal = s.call.caller(r.Principal)
	return s
}

func unknownParameters(c *conditions, name string) ([]string, bool) {
	return iam.Unknowable, c.isParameterKey(name)
}

// needsResource reports whether the policy of a key, a role or another resource takes part in every
// decision on the action.
func (a *action) needsResource() bool {
	if a.op == nil {
		return a.name == "sts:AssumeRole"
	}
	return a.rule != nil && !a.onWildcard() || a.op.on.Type != nil
}

// mayDifferByResource reports whether a denial on "*" leaves open that the action is allowed on some
// resource.
func (x *explainer) mayDifferByResource() bool {
	d, op := &x.out.Decision, x.action.op
	if x.out.Resource != "*" || op == nil || !op.hasResource || d.Explicit || d.Ground == 0 {
		return false
	}
	return slices.ContainsFunc(x.call.subject.Identity, func(p iam.Attached) bool { return p.CanAllow(x.action.name) })
}

// isForeign reports whether an ARN names an account other than the given one.
func isForeign(arn, account string) bool {
	owner := ownerOf(arn)
	return awstypes.ValidAccount(owner) && owner != account
}

// isRefusal reports whether an error is a response to a question, and not a fault.
func isRefusal(err error) bool {
	if err == nil {
		return false
	}
	_, ok := awstypes.AsError(err)
	return ok
}
