package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Subcall is a read that a handler makes with its caller's permissions, as AWS services call each
// other (AWS IAM: "Forward access sessions").
type Subcall struct {
	Service, Operation string
	// Region defaults to that of the client's call, and RequestID to a new one.
	Region, RequestID string
}

// subcall is the state of a Subcall. It lives as long as the client's call, whose audit record refers
// to its record.
type subcall struct {
	Request
	call Call
}

var subcallPool = sync.Pool{New: func() any { return new(subcall) }}

func (sub *subcall) recycle() {
	*sub = subcall{}
	subcallPool.Put(sub)
}

// errKeyCreated restarts a write after its subcall has created an AWS managed key.
var errKeyCreated = fmt.Errorf("%w: by the call's own AWS managed key", errConflict)

// InOnePass runs n steps of a write's handler until one fails. If their subcalls create AWS managed
// keys, the handler restarts once for all of them, and must return the error.
func (r *Request) InOnePass(ctx context.Context, n int, step func(i int) error) (err error) {
	var restart error
	for i := 0; i < n && err == nil; i++ {
		if err = step(i); errors.Is(r.aborted, errKeyCreated) {
			restart, r.aborted = r.aborted, nil
			err = r.service.refreshView(ctx, r) // the new key conflicts with the old View's reads
		}
	}
	r.aborted = cmp.Or(r.aborted, restart)
	return cmp.Or(r.aborted, err)
}

// Invoke runs a Read operation for the handler of r, and returns its response. in must be the
// operation's request type, and is not checked against the API model. The subcall is charged to quotas
// and authorized like a client's call, but on r's View, so that everything it depends on is in r's
// read set and under r's read barrier. Its audit record is written with r's.
//
// A *awstypes.Error is the operation's response. After any other error the pipeline fails or restarts
// r, whatever its handler returns.
func Invoke[Out any](ctx context.Context, r *Request, call Subcall, in any) (*Out, error) {
	out, _, err := r.invoke(ctx, call, in)
	if err != nil {
		return nil, err
	}
	return out.(*Out), nil
}

// invoke is like Invoke, and also returns the finished subcall.
func (r *Request) invoke(ctx context.Context, call Subcall, in any) (any, *Request, error) {
	if err := r.root().aborted; err != nil {
		return nil, nil, err
	}
	sub := r.newSubcall(call)
	held := r.pool
	sub.pool = held // the subcall may release the slot, or exchange it for another pool's
	out, err := r.service.runSubcall(ctx, sub, in)
	r.pool, sub.pool = sub.pool, nil
	if _, answered := errors.AsType[*awstypes.Error](err); err != nil && (!answered || held != nil && r.pool == nil) {
		r.root().aborted = err
	}
	if err != nil {
		sub.Record.Err, _ = awstypes.AsError(err)
	}
	sub.addAuditCopies()
	return out, sub, err
}

// newSubcall starts a subcall, and adds it to the client's call and its audit record.
func (r *Request) newSubcall(call Subcall) *Request {
	op := r.service.ops[opKey{call.Service, call.Operation}]
	if op == nil || op.invoke == nil {
		panic("kmsd: " + call.Operation + " is not a read of " + call.Service)
	}
	root, sub := r.root(), subcallPool.Get().(*subcall)
	sub.call = Call{
		Service: call.Service, Operation: call.Operation, Principal: r.Principal, Source: r.Source,
		Region: cmp.Or(call.Region, root.Region), RequestID: call.RequestID,
	}
	if call.RequestID == "" {
		sub.call.RequestID = NewUUID()
	}
	r.service.initRequest(&sub.Request, &sub.call, op, r.View, r.Now)
	sub.parent, sub.subject, sub.tags = r, r.subject, r.tags
	sub.Record.InvokedBy = r.op.eventSource
	root.subcalls = append(root.subcalls, sub)
	root.Record.Subcalls = append(root.Record.Subcalls, &sub.Record)
	return &sub.Request
}

// runSubcall runs steps 4 to 7 (see do), except for admission: the subcall uses its parent's slot.
func (s *Service) runSubcall(ctx context.Context, r *Request, in any) (any, error) {
	r.op.params(in, &r.Record.RequestParameters)
	if err := s.chargeQuotas(r, in); err != nil { // 4
		return nil, err
	}
	if err := s.decide(ctx, r, in); err != nil { // 5, 6
		return nil, err
	}
	if key := r.plannedKey(); key != nil {
		_, err := s.createManagedKey(ctx, r, key) // 6
		return nil, cmp.Or(err, errKeyCreated)
	}
	return r.op.invoke(ctx, r, in) // 7
}

// root returns the client's call.
func (r *Request) root() *Request {
	for r.parent != nil {
		r = r.parent
	}
	return r
}

// countedAs identifies a call for request quotas. It is the same for each attempt of a write, and so
// is that of each subcall. It must be called before the next subcall starts.
func (r *Request) countedAs() string {
	if r.parent == nil {
		return r.RequestID
	}
	root := r.root()
	return root.RequestID + "/" + strconv.Itoa(len(root.subcalls))
}

// dropSubcalls forgets the subcalls of an attempt that had no effect.
func (r *Request) dropSubcalls() { r.subcalls, r.Record.Subcalls = nil, nil }

// noteSubcalls notes the keys that successful subcalls used. Their audit records must have been written.
func (s *Service) noteSubcalls(r *Request) {
	for _, sub := range r.subcalls {
		if sub.Record.Err == nil {
			s.noteKeyUse(&sub.Request)
		}
	}
}

// ViaService returns the value of kms:ViaService for a subcall, and "" for a client's call.
func (r *Request) ViaService() string {
	if r.parent == nil {
		return ""
	}
	via := awstypes.Service{Name: cmp.Or(r.parent.op.Via, r.parent.Service), Region: r.Region}
	return via.Via()
}

// calledVia returns the principals of the services through which the call came, the client's first. A
// service that calls itself, as for the items of a batch, does not count.
func (r *Request) calledVia() []string {
	if r.parent == nil {
		return nil
	}
	chain := r.parent.calledVia()
	if r.parent.Service == r.Service {
		return chain
	}
	return append(chain, r.parent.Service+awstypes.ServiceSuffix)
}

// calledViaKey returns aws:CalledVia, aws:CalledViaFirst or aws:CalledViaLast, by its lowercase name
// without the prefix.
func calledViaKey(name string, chain []string) []string {
	switch {
	case len(chain) == 0 || name == "calledvia":
		return chain
	case name == "calledviafirst":
		return chain[:1]
	}
	return chain[len(chain)-1:]
}
