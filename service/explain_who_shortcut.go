package service

import (
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Most candidates are refused, and building their simulated calls costs far more than deciding them. Who therefore
// passes one call from principal to principal. Nothing here may interpret a policy: a second model of policies would
// sooner or later omit someone whom the engine allows.

// isRefused reports whether decide would find no call that p is allowed. It repeats the last simulated call's
// authorization with p as the caller, in both of decide's passes. It returns false if that call cannot be reused, as
// for the first candidate on a page, and after an error.
func (w *whoQuery) isRefused(p *awstypes.Principal) bool {
	x := w.last
	if x == nil || x.authorize == nil || !w.seeSameResource(p, &x.call.Principal) {
		return false
	}
	x.call.replaceCaller(p)
	for _, hopeful := range []bool{true, false} {
		x.call.simulated.hopeful = hopeful
		decision, err := x.authorize()
		if err != nil || decision.Allowed {
			return false
		}
	}
	return true
}

// seeSameResource reports whether looking up the resource has the same result for two principals. That depends on the
// caller's account, and a root user is exempt from some resource policies.
func (w *whoQuery) seeSameResource(a, b *awstypes.Principal) bool {
	return a.Account == b.Account && w.isUserOrRole(a) && w.isUserOrRole(b)
}

// isUserOrRole reports whether a candidate calls as itself, with its stored policies.
func (w *whoQuery) isUserOrRole(p *awstypes.Principal) bool {
	hasPolicies := p.Type == awstypes.PrincipalUser || p.Type == awstypes.PrincipalAssumedRole
	return hasPolicies && p.Service == nil && !w.isExternal(p)
}

// replaceCaller gives a simulated call another caller, and drops what it has cached about the previous one.
func (r *Request) replaceCaller(p *awstypes.Principal) {
	r.Principal = *p
	r.subject = iam.Subject{}
	r.tags = nil
}
