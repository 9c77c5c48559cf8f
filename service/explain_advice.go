package service

import (
	"cmp"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// MayShare reports whether the caller may share a key of its own account. withApp is set if the share is for an
// application. Like CheckAccess, it does not look at other accounts' keys.
func (r *Request) MayShare(keyARN string, withApp bool) bool {
	if isForeign(keyARN, r.Principal.Account) {
		return false
	}
	s := r.ownScenario(putKeyPolicy, keyARN)
	s.context.override = func(_ *conditions, name string) ([]string, bool) {
		return []string{"true"}, withApp && name == appShareFlag
	}
	x := s.prepare(r, false)
	return x.decide() == nil && x.out.Decision.Allowed
}

// BlockingKeyState returns the state of a key if an action fails in that state, and otherwise "". It also returns ""
// unless the key belongs to the caller's account and the caller may describe it.
func (r *Request) BlockingKeyState(action, keyARN string) awstypes.KeyState {
	rule := r.service.actionNamed(action).rule
	stored, exists := storedKey(r.View, keyARN)
	if rule == nil || !exists || stored.Account != r.Principal.Account {
		return ""
	}
	state := r.state(&Key{Key: stored, ARN: keyARN})
	if rule.States&stateBits[state] != 0 || !r.May(describeKey, keyARN) {
		return ""
	}
	return state
}

// obstacle returns admin.ExplainResponse.Obstacle for a decided call.
func (r *Request) obstacle(x *explainer) string {
	if res := &x.call.conditions.Resource; res.typ != nil && res.typ.Obstacle != nil {
		if text := res.typ.Obstacle(r, res.Record, x.action.name); text != "" {
			return text
		}
	}
	use := cmp.Or(x.keyUse(), &KeyUse{Key: x.out.Resource, Action: x.action.name})
	state := r.BlockingKeyState(use.Action, use.Key)
	mayWork := func(key string) bool { return r.BlockingKeyState(use.Action, key) == "" }
	if state == "" || slices.ContainsFunc(use.Fallbacks, mayWork) {
		return ""
	}
	return "the key's state is " + string(state)
}
