package service

import (
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// locateSubcall returns the call's own action, if the record names its resource in the caller's
// account. denied is the KMS action in the recorded message. Secrets Manager's message has none.
func (d *denialQuery) locateSubcall(denied string) action {
	d.subcall = denied != "" || d.op.on.Type.KeyUse != nil
	if d.op.on.Type.KeyUse == nil || len(d.rec.Resources) != 1 {
		return action{}
	}
	arn := d.rec.Resources[0].ARN
	if !strings.HasPrefix(arn, "arn:aws:"+d.op.Service+":") || isForeign(arn, d.r.Principal.Account) {
		return action{}
	}
	a := d.r.service.actionNamed(d.op.Service + ":" + d.op.Name)
	d.out.Action, d.out.Resource = a.name, arn
	return a
}

// rebuildSubcall explains the call together with its KMS subcall, if that is denied whatever the
// record lacks. Otherwise it refers to the subcall's own record.
func (d *denialQuery) rebuildSubcall(s *scenario) error {
	x := s.prepare(d.r, true)
	err := x.decide()
	if err == nil && x.out.Decision.Allowed {
		err = x.explainKeyUse(d.r.Principal.Account)
	}
	if err != nil && !isRefusal(err) {
		return err
	}
	if err != nil || x.out.Key == nil || x.out.Key.Decision.Allowed {
		d.note(noteSubcall)
		return nil
	}
	d.note(noteCurrent)
	d.note(noteKey)
	d.explanation, d.out.Decision = x.out, admin.DecisionDenied
	return x.finish()
}
