package service

import (
	"cmp"
	"context"
	"errors"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// do runs one call. The order of the steps follows AWS and is documented only here:
//
//  1. Decode the request and check the model's constraints. This needs no state, so it also
//     runs before forwarding. Refuse a custody call that has come over the network, if this
//     node is set to. The leader cannot tell where a call has arrived.
//  2. Forward a write to the leader, which repeats all steps from its own View. Serve a call
//     that needs no credentials directly.
//  3. Look up the call in the idempotency table, and refuse a late attempt (leader).
//  4. Apply request quotas, then admit the call to its pool.
//  5. Check combinations of parameters that need no state.
//  6. For each key: resolve it, check grant tokens, authorize, and check usage and state. If
//     the call is the first to use an AWS managed key, the leader creates the key now.
//  7. Run the handler. Its subcalls run steps 4 to 7 on the same View (subcall.go).
//  8. Stop if the call is a dry run.
//  9. Propose the command (leader).
//  10. Pass the read barrier: wait until every node serves the state that the response
//     depends on.
//  11. Write the audit record, its copies for the owners of other accounts' keys, and the
//     notices for accounts that an operator's change affects. Then respond.
//
// Each kind of call has a function below, annotated with these step numbers: read,
// readPublic, act, and write on the leader.
//
// Steps 3 to 9 run on the node that executes the call, which also audits it: the receiving
// node for reads, and the leader for writes. The node that received a write audits it only if
// the leader has not. Finally, the receiving node notes the use of the credential that signed
// the call. The signature was verified before do is called. An unsigned call is authenticated
// after step 4, because verifying its token or assertion is expensive. For an unsigned write, the
// receiving node does that before step 2, and the leader repeats it.
func (s *Service) do(ctx context.Context, c *Call, view *fsm.View) ([]byte, error) {
	op := s.ops[opKey{c.Service, c.Operation}]
	if op == nil {
		return nil, &awstypes.Error{Code: awstypes.CodeUnknownOperation}
	}
	if view.Stale() != nil && !op.Stale && (op.Public || c.Principal.Type == awstypes.PrincipalLocalOperator) {
		view = nil
	}
	if view == nil && c.Principal.Type != awstypes.PrincipalLocalOperator && !op.Public {
		return nil, awstypes.ErrUnavailable
	}
	c.ReadOnly, c.Stale = !op.Write && !op.isAct, view.Stale() != nil
	r := s.newRequest(c, op, view)
	if (len(op.keys) > 0 || op.on.Type != nil) && !op.Write { // the frequent calls; nothing refers to r after they return
		defer r.recycle()
	}
	defer s.noteCredentialUse(r)
	in, err := op.decode(c.Body) // 1
	switch {
	case op.Since > 0 && view != nil && view.ClusterVersion() < op.Since:
		return nil, s.refuse(ctx, r, errUpgrading)
	case err != nil && op.Public:
		return nil, s.clientError(c, err)
	case err != nil:
		return nil, s.refuse(ctx, r, err)
	case op.Write && view != nil && isBelowFloor(view):
		op.params(in, &r.Record.RequestParameters)
		return nil, s.refuse(ctx, r, errBelowFloor)
	case op.Public:
		return s.readPublic(ctx, r, in)
	case r.isStale() && !r.allowsStale():
		op.params(in, &r.Record.RequestParameters)
		return nil, s.refuse(ctx, r, r.notStaleError())
	}
	if err := s.checkCustody(ctx, r, in); err != nil {
		op.params(in, &r.Record.RequestParameters)
		return nil, s.refuse(ctx, r, err)
	}
	switch {
	case op.Write:
		return s.forwardWrite(ctx, r, in)
	case op.isAct:
		return s.act(ctx, r, in)
	}
	return s.read(ctx, r, in)
}

var errDryRun = &awstypes.Error{Code: awstypes.CodeDryRun, Message: "The request would have succeeded, but the DryRun option is set."}

// errUpgrading is the cluster's response to a command that not all of its members know.
var errUpgrading = &awstypes.Error{
	Code:    awstypes.CodeServiceUnavailable,
	Message: "The cluster is being upgraded. The request can be served when every node runs the new release. Nothing was done.",
}

// errBelowFloor refuses writes below fsm.FloorVersion, because handlers do not fit their commands to such a cluster.
var errBelowFloor = &awstypes.Error{
	Code: awstypes.CodeServiceUnavailable,
	Message: "The cluster is being upgraded, and its version is too old for writes. " +
		"An operator must upgrade or remove the members that kmsd status names. Nothing was done.",
}

func isBelowFloor(view *fsm.View) bool { return view.ClusterVersion() < fsm.FloorVersion }

// checkCustody refuses a custody call that this node accepts only at its admin socket.
func (s *Service) checkCustody(ctx context.Context, r *Request, in any) error {
	if r.op.Custody == "" || !s.socketCustody || r.AtSocket {
		return nil
	}
	if r.op.CustodyIf != nil {
		if err := s.decide(ctx, r, in); err != nil {
			return err
		}
		if !r.op.CustodyIf(r.View, in) {
			return nil
		}
	}
	return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "This cluster " + r.op.Custody + admin.OnlyAtSocket}
}

// read serves a call from the View.
func (s *Service) read(ctx context.Context, r *Request, in any) ([]byte, error) {
	r.op.params(in, &r.Record.RequestParameters)
	defer r.release()
	if err := s.admit(ctx, r, in); err != nil { // 4
		return nil, s.refuse(ctx, r, err)
	}
	if err := r.identify(ctx, in); err != nil {
		return nil, s.refuse(ctx, r, err)
	}
	if err := s.decide(ctx, r, in); err != nil { // 5, 6
		return nil, s.refuse(ctx, r, err)
	}
	if r.plannedKey() != nil {
		if err := s.makeManagedKey(ctx, r, in); err != nil { // 6
			return nil, s.refuse(ctx, r, err)
		}
	}
	if err := r.checkKeysCommitted(); err != nil {
		return nil, s.refuse(ctx, r, err)
	}
	out, err := r.op.read(ctx, r, in) // 7
	err = cmp.Or(r.aborted, err)
	if err == nil && r.op.dryRun(in) {
		err = errDryRun // 8
	}
	if err != nil {
		return nil, s.refuse(ctx, r, err)
	}
	body := out.body()
	r.release()
	if err := s.readBarrier(ctx, r); err != nil { // 10
		return nil, s.refuse(ctx, r, err)
	}
	if err := s.recordRead(ctx, r); err != nil { // 11
		return nil, err
	}
	s.noteKeyUse(r)
	s.noteSubcalls(r)
	return body, nil
}

// readPublic serves a call that needs no credentials. It writes no audit record, because the caller
// is unknown.
func (s *Service) readPublic(ctx context.Context, r *Request, in any) ([]byte, error) {
	defer r.release()
	if err := s.admit(ctx, r, in); err != nil { // 4
		return nil, s.clientError(r.Call, err)
	}
	out, err := r.op.read(ctx, r, in) // 7
	if err != nil {
		return nil, s.clientError(r.Call, err)
	}
	r.release()
	if err := s.readBarrier(ctx, r); err != nil { // 10
		return nil, s.clientError(r.Call, err)
	}
	return out.body(), nil
}

// act runs a call that changes the cluster through this node. It continues if the client
// disconnects. The read barrier comes before the handler, because afterward this node may have left
// the cluster and the barrier would never complete.
func (s *Service) act(ctx context.Context, r *Request, in any) ([]byte, error) {
	r.op.params(in, &r.Record.RequestParameters)
	if s.auditLog.Healthy() != nil {
		return nil, s.refuse(ctx, r, awstypes.ErrUnavailable)
	}
	defer r.release()
	if err := s.admit(ctx, r, in); err != nil { // 4
		return nil, s.refuse(ctx, r, err)
	}
	if err := s.decide(ctx, r, in); err != nil { // 5, 6
		return nil, s.refuse(ctx, r, err)
	}
	r.release()
	if err := s.readBarrier(ctx, r); err != nil { // 10
		return nil, s.refuse(ctx, r, err)
	}
	ctx = context.WithoutCancel(ctx)
	out, err := s.runAct(ctx, r, in)                 // 7
	if err := s.recordAct(ctx, r, err); err != nil { // 11
		return nil, err
	}
	return out.body(), nil
}

// forwardWrite sends a decoded write to the leader, which writes the audit record. This node writes
// it only if there was no leader or the outcome is unknown.
func (s *Service) forwardWrite(ctx context.Context, r *Request, in any) ([]byte, error) {
	if err := s.screenUnsigned(ctx, r, in); err != nil {
		return nil, s.refuse(ctx, r, err)
	}
	s.pools.spare.noteOtherCall()
	s.identifyAttempt(r)
	reply, err := s.forward(ctx, r.Call)
	if _, answered := errors.AsType[*awstypes.Error](err); err == nil || answered {
		return reply.Body, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout) // the client may be gone
	defer cancel()
	r.op.params(in, &r.Record.RequestParameters)
	return nil, s.refuse(ctx, r, err)
}

// executeWrite runs a forwarded write on the leader. The cluster retries after transient errors.
// All other errors are responses, and have been audited. It also returns the index of the log entry
// that the response depends on, which is 0 for a refusal without an entry.
func (s *Service) executeWrite(ctx context.Context, c *Call) ([]byte, uint64, error) {
	op := s.ops[opKey{c.Service, c.Operation}]
	if op == nil || !op.Write {
		return nil, 0, awstypes.ErrNotLeader // a node of another version may know the operation
	}
	in, err := op.decode(c.Body)
	if err != nil {
		return nil, 0, awstypes.ErrNotLeader
	}
	var r *Request
	place := &turn{lines: &s.writeLines}
	defer place.end()
	for attempts := 0; attempts < maxAttempts; attempts++ {
		endWatch := s.overdue.watch(ctx, c, op)
		defer endWatch()
		if r, err = s.begin(ctx, c, op); err != nil {
			return nil, 0, err
		}
		r.endWatch = endWatch
		body, index, err := s.write(ctx, r, in, place)
		if !errors.Is(err, errConflict) {
			return body, index, err
		}
		if errors.Is(err, errKeyCreated) {
			attempts-- // the call made progress, and MaxManagedKeys limits how often
		}
		if errors.Is(err, errNotMyTurn) {
			place.wait(ctx)
		}
	}
	return nil, 0, s.refuseWrite(ctx, r, errThrottled)
}

// write makes one attempt at the call, from the leader's View. The call holds its admission slot
// until its command is acknowledged.
func (s *Service) write(ctx context.Context, r *Request, in any, place *turn) ([]byte, uint64, error) {
	r.op.params(in, &r.Record.RequestParameters)
	once, late := r.findApplied() // 3
	if once != nil {
		return s.answerRetry(ctx, r, in, once)
	}
	if late != nil {
		return nil, 0, s.refuseWrite(ctx, r, late)
	}
	if s.auditLog.Healthy() != nil {
		return nil, 0, awstypes.ErrUnavailable
	}
	if err := r.identify(ctx, in); err != nil {
		return nil, 0, s.refuseWrite(ctx, r, err)
	}
	defer r.release()
	if isBelowFloor(r.View) { // the sender may have had no View
		return nil, 0, s.refuseWrite(ctx, r, errBelowFloor)
	}
	if err := s.admit(ctx, r, in); err != nil { // 4
		return nil, 0, s.refuseWrite(ctx, r, err)
	}
	if err := s.decide(ctx, r, in); err != nil { // 5, 6
		if once, ok := r.causedBy(err); ok {
			return s.answerRetry(ctx, r, in, once)
		}
		return nil, 0, s.refuseWrite(ctx, r, err)
	}
	if once, ok := r.storedValue(); ok {
		return s.answerRetry(ctx, r, in, once)
	}
	if err := place.ask(r.contendedARN()); err != nil {
		return nil, 0, err
	}
	args, out, err := r.op.write(ctx, r, in) // 7
	err = cmp.Or(r.aborted, err)
	if errors.Is(err, errConflict) {
		return nil, 0, err
	}
	if err == nil && r.op.dryRun(in) {
		err = errDryRun // 8
	}
	if err != nil {
		return nil, 0, s.refuseWrite(ctx, r, err)
	}
	result, index, err := s.propose(ctx, r, args) // 9, 10
	switch {
	case err != nil:
		return nil, 0, s.refuseWrite(ctx, r, err)
	case result.Conflict:
		return nil, 0, errConflict
	case result.Repeat != nil:
		return s.answerRetry(ctx, r, in, result.Repeat)
	}
	if err := s.recordWrite(ctx, r, index); err != nil { // 11
		return nil, 0, err
	}
	s.noteSubcalls(r)
	if result.Err != nil {
		return nil, index, result.Err
	}
	if r.op.Finishes != "" {
		if index, err = s.finishTask(ctx, r, r.Keys[0].ID); err != nil {
			return nil, 0, err
		}
	}
	return out.body(), index, nil
}
