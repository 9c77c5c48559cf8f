package service

import (
	"cmp"
	"strings"
)

// A KeyUse is the KMS subcall that an action on a resource makes, such as the decryption of a secret.
type KeyUse struct {
	// Key is the ARN of the key.
	Key string
	// Fallbacks are the ARNs of the keys that the service tries next, if the caller cannot use Key.
	Fallbacks []string
	// Action is the action on the key, such as kms:Decrypt.
	Action string
	// Context is the encryption context.
	Context map[string]string
}

// ifForeignKey is the value of Allowed.If for a resource whose key belongs to another account, in a
// confined question.
const ifForeignKey = "another account's key"

// keyUse returns the subcall that the decided action makes, or nil.
func (x *explainer) keyUse() *KeyUse {
	if res := &x.call.conditions.Resource; res.typ != nil && res.typ.KeyUse != nil && res.Record != nil {
		return res.typ.KeyUse(x.call, res.Record, x.action.name)
	}
	return nil
}

// decideKeyUse decides the subcall on each of its keys, and returns the first decision that allows it,
// or else the first one. It skips a key that does not exist, and in a confined question another
// account's, which it reports as foreign. The decision is nil if it skips all keys.
func (x *explainer) decideKeyUse(use *KeyUse, confinedTo string) (first *explainer, foreign bool, err error) {
	for _, arn := range append([]string{use.Key}, use.Fallbacks...) {
		if confinedTo != "" && isForeign(arn, confinedTo) {
			foreign = true
			continue
		}
		key, err := x.decideOnKey(use, arn)
		if isRefusal(err) {
			continue
		}
		if err != nil || key.out.Decision.Allowed {
			return key, false, err
		}
		first = cmp.Or(first, key)
	}
	return first, foreign, nil
}

// decideOnKey decides the subcall for the same caller. It returns NotFoundException if the key does
// not exist.
func (x *explainer) decideOnKey(use *KeyUse, arn string) (*explainer, error) {
	r := x.call
	s := scenario{
		action: r.service.actionNamed(use.Action), resource: arn, call: *r.Call, now: r.Now, context: *r.simulated,
		via: x.arn.Service,
	}
	if x.standIn {
		s.subject = &r.subject
	}
	outer := r.simulated.override
	s.context.context = use.Context
	s.context.override = func(c *conditions, name string) ([]string, bool) {
		switch {
		case strings.HasPrefix(name, kmsService+":"): // the service chooses all parameters
			return c.values(name), true
		case outer != nil:
			return outer(c, name)
		}
		return nil, false
	}
	key := s.prepare(r, r.simulated.hopeful)
	return key, key.decide()
}

// explainKeyUse adds the decision on the subcall to the explanation. It leaves out a key that does not
// exist, and in a confined question another account's.
func (x *explainer) explainKeyUse(confinedTo string) error {
	use := x.keyUse()
	if use == nil {
		return nil
	}
	key, foreign, err := x.decideKeyUse(use, confinedTo)
	if err != nil || key == nil || foreign {
		return err
	}
	x.out.Key = key.out
	return key.finish()
}

// allowKeyUse completes the entry of a principal who is allowed the action. It returns nil if the
// principal may not make the action's subcall.
func (w *whoQuery) allowKeyUse(x *explainer, a *Allowed) (*Allowed, error) {
	use := x.keyUse()
	if use == nil {
		return a, nil
	}
	key, foreign, err := x.decideKeyUse(use, w.q.confinedTo)
	switch {
	case foreign:
		a.If = append(a.If, ifForeignKey)
		return a, nil
	case err != nil || key == nil || !key.out.Decision.Allowed:
		return nil, err
	}
	if err := key.consult(); err != nil {
		return nil, err
	}
	a.Key = key.out
	if key.call.simulated.hopeful {
		a.If = union(a.If, keyNames(key.call.simulated.unknown))
	}
	return a, nil
}
