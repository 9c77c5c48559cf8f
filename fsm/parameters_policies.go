package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// ParameterExpiration is the type of the policy that deletes its parameter. The other types only
// cause an audit event.
const ParameterExpiration = "Expiration"

// ParameterPolicy is a scheduled action on a parameter (AWS SSM: "Assigning parameter policies").
type ParameterPolicy struct {
	Type string `cbor:"1,keyasint"`
	Text string `cbor:"2,keyasint"` // JSON
	// Due is when the policy takes effect, in milliseconds since 1970, or 0 if it never does.
	Due      int64 `cbor:"3,keyasint,omitempty"`
	Finished bool  `cbor:"4,keyasint,omitempty"`
}

func checkParameterPolicies(policies []ParameterPolicy) error {
	if slices.ContainsFunc(policies, func(p ParameterPolicy) bool { return p.Due < 0 }) {
		return errors.New("a parameter policy with a negative time")
	}
	return nil
}

// NextPolicy returns the pending policy that is due first.
func (p *Parameter) NextPolicy() (ParameterPolicy, bool) {
	if i := p.nextPolicy(); i >= 0 {
		return p.Policies[i], true
	}
	return ParameterPolicy{}, false
}

// nextPolicy returns the position of NextPolicy, or -1. Notifications precede an expiration that is
// due at the same time.
func (p *Parameter) nextPolicy() int {
	next := -1
	for i, policy := range p.Policies {
		switch {
		case policy.Finished || policy.Due == 0:
		case next < 0 || policy.Due < p.Policies[next].Due:
			next = i
		case policy.Due == p.Policies[next].Due && p.Policies[next].Type == ParameterExpiration:
			next = i
		}
	}
	return next
}

// RunParameterPolicy applies a parameter's next policy: it deletes an expired parameter, or marks a
// notification as finished. It conflicts unless that policy has the given time, which has passed.
type RunParameterPolicy struct {
	ParameterID
	Due int64 `cbor:"4,keyasint"`
}

func (RunParameterPolicy) command() (Type, uint8) { return TypeRunParameterPolicy, 1 }

func (c RunParameterPolicy) check() error { return c.ParameterID.check() }

func runParameterPolicy(t *txn, c *RunParameterPolicy) (*awstypes.Error, error) {
	p, ok := t.editParameter(c.ParameterID)
	if !ok {
		return nil, nil
	}
	switch i := p.nextPolicy(); {
	case i < 0 || p.Policies[i].Due != c.Due || c.Due > t.meta.Time:
		t.conflict = true
	case p.Policies[i].Type == ParameterExpiration:
		t.dropParameters(p)
	default:
		p.Policies = slices.Clone(p.Policies)
		p.Policies[i].Finished = true
		t.put(tableParameters, p)
	}
	return nil, nil
}
