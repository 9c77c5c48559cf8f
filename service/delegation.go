package service

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A delegation lets a Job make calls later with the permissions that a caller then has. It outlives
// the caller's access key or session, but not the user or role. A session's policies and tags still
// apply, and conditions see the address of the original call. Its encoding is stored.
type delegation struct {
	// Caller has no secret, and is never sealed, so it cannot serve as a credential.
	Caller     Token  `cbor:"1,keyasint"`
	IP         string `cbor:"2,keyasint,omitempty"`
	TLSVersion string `cbor:"3,keyasint,omitempty"`
}

var errDelegationEnded = &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "The principal that scheduled this call no longer exists."}

// Delegate describes the caller for Leader.CallAs.
func (r *Request) Delegate() ([]byte, error) {
	p := &r.Principal
	t := &Token{Type: p.Type, Account: p.Account, Subject: p.UniqueID, By: p.AccessKeyID}
	if r.SessionToken != "" {
		var err error
		if t, err = r.Token(); err != nil {
			return nil, err
		}
		t.AccessKeyID, t.Secret, t.Padding = "", "", nil
	}
	return tokenEncoder.Marshal(delegation{Caller: *t, IP: r.Source.IP, TLSVersion: r.Source.TLSVersion})
}

// IsDelegated reports whether a Job makes the call, through Leader.CallAs.
func (c *Call) IsDelegated() bool { return c.delegation != nil }

// DelegatedBy returns the unique ID of the user or role that a result of Delegate describes, or "".
func DelegatedBy(caller []byte) string {
	var d delegation
	if forwardDecoder.Unmarshal(caller, &d) != nil {
		return ""
	}
	return d.Caller.Subject
}

// principal returns the caller, and reports whether it still exists in an active account.
func (d *delegation) principal(view *fsm.View) (awstypes.Principal, bool) {
	t := d.Caller
	t.Epoch, t.TimeRepaired = view.Meta().SessionEpoch(), view.Meta().TimeRepaired
	p, active := t.holder(view) // a team's rotations continue after the member who scheduled them has left
	if t.Issued == 0 {
		p.Session = nil
	}
	switch t.Type {
	case awstypes.PrincipalRoot:
		p.ARN, active = awstypes.RootARN(t.Account), accountActive(view, t.Account)
	case awstypes.PrincipalUser:
		user, ok := view.Identity(t.Subject)
		if active = ok && accountActive(view, t.Account); active {
			p.ARN = user.ARN()
		}
	}
	return p, active
}

// CallAs runs a call through the pipeline as the caller that Request.Delegate described. Its audit
// record says that the call's service invoked it.
func (l Leader) CallAs(ctx context.Context, caller []byte, call Subcall, body []byte) ([]byte, error) {
	d := new(delegation)
	if err := forwardDecoder.Unmarshal(caller, d); err != nil {
		return nil, fmt.Errorf("decoding a delegation: %w", err)
	}
	view, err := l.View(ctx)
	if err != nil {
		return nil, err
	}
	principal, active := d.principal(view)
	if !active {
		return nil, errDelegationEnded
	}
	c := &Call{
		Service: call.Service, Operation: call.Operation, Region: call.Region, Body: body, RequestID: NewUUID(),
		Principal: principal, Source: awstypes.Source{IP: d.IP, TLSVersion: d.TLSVersion}, delegation: d,
	}
	if op := l.s.ops[opKey{c.Service, c.Operation}]; op == nil || !op.Write {
		return l.s.do(ctx, c, view)
	}
	rand.Read(c.sentKey[:])
	out, _, err := l.s.executeWrite(ctx, c)
	return out, err
}
