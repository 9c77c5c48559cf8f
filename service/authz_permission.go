package service

import (
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
)

// An OperationPermission decides whether the caller of a request could also call another operation.
// A handler that returns what several operations would return asks it for each fact. The decision
// is that of a real call that names its key by ID and has no other parameters. It leaves no audit
// record.
type OperationPermission struct {
	r  *Request
	op *Operation
	in any
	// Effort is that of the last call of OnKey. It has no steps if a general decision was reused.
	Effort iam.Effort
	// general has the decisions that hold for every key with a policy, by the policy's hash.
	general map[[32]byte]bool
	memo    decisionMemo
	// conditions are those of key, for the memo.
	conditions conditions
	key        Key // reused, so that a decision does not allocate it
	// block has the key's other records, at position at.
	block *fsm.KeyBlock
	at    int
}

// Permission returns the caller's permission for a read operation. It panics if there is no such
// operation.
func (r *Request) Permission(service, operation string) *OperationPermission {
	op := r.service.ops[opKey{service, operation}]
	if op == nil || op.Write {
		panic("kmsd: there is no read operation " + operation)
	}
	in, _ := op.decode([]byte("{}")) // the missing key is irrelevant
	return &OperationPermission{r: r, op: op, in: in, general: map[[32]byte]bool{}}
}

// InRegion decides an operation that names no resource, as if it were called in a Region.
func (p *OperationPermission) InRegion(region string) (bool, error) {
	return p.decide(func() (iam.Decision, error) {
		return p.r.service.decideOn(p.r, p.op.Identity, &Resource{ARN: "*", region: region}, noConditions)
	})
}

// ByRegion returns a form of InRegion that decides each Region once. An error counts as a denial.
func (p *OperationPermission) ByRegion() func(region string) bool {
	decided := map[string]bool{}
	return func(region string) bool {
		if _, ok := decided[region]; !ok {
			allowed, err := p.InRegion(region)
			decided[region] = allowed && err == nil
		}
		return decided[region]
	}
}

// OnKey decides an operation on a key of the caller's account, which is at a position in a block.
func (p *OperationPermission) OnKey(key *fsm.Key, block *fsm.KeyBlock, at int) (bool, error) {
	p.key.Key, p.block, p.at, p.Effort = key, block, at, iam.Effort{}
	if key.Account != p.r.Principal.Account {
		return false, nil
	}
	if allowed, ok := p.general[key.PolicyHash]; ok {
		p.Effort.General = true
		return allowed, nil
	}
	allowed, err := p.decide(p.decideKey)
	if p.Effort.General {
		p.general[key.PolicyHash] = allowed
	}
	return allowed, err
}

// decideKey reports the original effort for a decision from the memo. Otherwise the effort would
// reveal which keys have equal tags.
func (p *OperationPermission) decideKey() (iam.Decision, error) {
	if d, ok := p.memo.get(&p.conditions); ok && !p.block.HasGrants(p.at) {
		p.Effort = d.effort
		return iam.Decision{Allowed: d.allowed}, nil
	}
	decision, err := p.r.service.decideKey(p.r, &p.op.keys[0], &p.key, p.in)
	if p.Effort.AnyARN && !p.Effort.General && !p.block.HasGrants(p.at) {
		p.conditions = p.r.conditions // its key is p.key, and so always the current one
		p.memo.put(&p.conditions, memoized{decision.Allowed, p.Effort})
	}
	return decision, err
}

func (p *OperationPermission) decide(evaluate func() (iam.Decision, error)) (bool, error) {
	r, own := p.r, p.r.op
	if r.Principal.Service != nil && p.op.Service == kmsService {
		return false, nil // in KMS, the session does not have its role's permissions
	}
	r.op, r.permission = p.op, p
	decision, err := evaluate()
	r.op, r.permission = own, nil
	return decision.Allowed, err
}
