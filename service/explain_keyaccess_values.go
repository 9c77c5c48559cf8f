package service

// ValueAccess decides who can read one secret or parameter with the key of a KeyAccess.
type ValueAccess struct {
	// Explains is set if the caller has kmsd:ExplainAccess on the value too. Otherwise it may learn only the
	// key's part of the decision.
	Explains bool
	key      *KeyAccess
	query    whoQuery
}

// A ValueRead is the decision on reading a value.
type ValueRead struct {
	// Unknown is set if nothing could be decided.
	Unknown bool
	// ByKey is set if the key allows the service to decrypt the value for the principal. ByValue is set if the
	// rights to the value allow the call too, and the caller may learn that.
	ByKey, ByValue bool
	// Conditional is set if that holds only for some calls.
	Conditional bool
}

// Value returns the access to a value of the key's account, by an action that reads it.
func (a *KeyAccess) Value(action, arn string) *ValueAccess {
	r := a.query.r
	q := &Question{Action: action, Resource: arn}
	res := r.Confine(q)
	decision, err := r.service.decideOn(r, explainAccessAction, &res, noConditions)
	return &ValueAccess{
		Explains: err == nil && decision.Allowed,
		key:      a,
		query:    whoQuery{r: r, q: q, action: r.service.actionNamed(action), unknown: a.isUnknown},
	}
}

// Read decides for a principal, as KeyAccess.AllowedWithAnyTags does. The result is unknown for another
// account, and without kmsd:ExplainAccess on the key.
func (v *ValueAccess) Read(principal string) ValueRead {
	p, exists := v.key.ask(principal, "kms:Decrypt")
	if !exists || !v.key.Explains || v.query.isExternal(&p) {
		return ValueRead{Unknown: true}
	}
	v.key.anyTags = true
	defer func() { v.key.anyTags = false }()
	var read ValueRead
	for _, hopeful := range []bool{false, true} {
		value, err := v.query.simulate(p, hopeful)
		if err != nil {
			return ValueRead{Unknown: true}
		}
		use := value.keyUse()
		if use == nil {
			return ValueRead{Unknown: true}
		}
		key, err := value.decideOnKey(use, v.key.query.q.Resource)
		if err != nil {
			return ValueRead{Unknown: true}
		}
		read = ValueRead{ByKey: key.out.Decision.Allowed, Conditional: hopeful}
		read.ByValue = read.ByKey && v.Explains && value.out.Decision.Allowed
		if read.ByValue || (read.ByKey && !v.Explains) {
			break
		}
	}
	return read
}
