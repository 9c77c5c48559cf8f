package iam

// Deprecated: Use Limiter.
type Turn = Limiter

// Deprecated: Use Effects.
func (p *Policy) Says(r *Request, caller *Subject) (allows, denies bool) { return p.Effects(r, caller) }

// Deprecated: Use HasEmptyPrincipal.
func (p *Policy) NamesNobody() bool { return p.HasEmptyPrincipal() }

func (r *Request) isOptimistic() bool { return r.Optimistic || r.Hopeful }
