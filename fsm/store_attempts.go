package fsm

import (
	"iter"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A client that gets no response sends its call again, and the attempt that it has given up may still be on its
// way. If that were applied after the call has returned, it would undo what others have done since.

// VersionAttempts is the first cluster version whose commands and forwarded calls may carry an Attempt.
const VersionAttempts uint32 = 15

// CallHashSize is the number of bytes with which the request keys of all attempts of one setter call begin.
const CallHashSize = 8

// An Attempt says where a client's request stands among the attempts of its call.
type Attempt struct {
	// Accepted is the log index of the state from which a node accepted the request.
	Accepted uint64 `cbor:"1,keyasint"`
	// Term is the keyring's term that has keyed the call's hash. It is 0 if the request key has no such hash.
	Term uint32 `cbor:"2,keyasint,omitempty"`
	// Number is the client's count of its attempts, from 1. It is 0 if the client sends none.
	Number uint32 `cbor:"3,keyasint,omitempty"`
	// Answered is set if the attempt gets the response of an earlier one. Its command only leaves a record.
	Answered bool `cbor:"4,keyasint,omitempty"`
}

// The refusals of an attempt that may belong to a call that has returned. A client that still waits retries.
var (
	ErrLateAttempt = &awstypes.Error{
		Code:    awstypes.CodeServiceUnavailable,
		Message: "The request was overtaken by another attempt of the same call, or by a root key rotation. Nothing was done. Try again.",
	}
	ErrForgottenAttempt = &awstypes.Error{
		Code:    awstypes.CodeInternal,
		Message: "The request is older than a rollback, or than the writes that the cluster remembers. Its outcome is unknown.",
	}
)

// EarlierAttempt returns the record of the command that makes an attempt needless, or the reason why the attempt
// must not be applied. If both are nil, it may be proposed, and Apply checks it again. a may be nil.
func (v *View) EarlierAttempt(key ReqKey, a *Attempt) (*IdempotencyRecord, *awstypes.Error) {
	once, refusal := v.root.earlierAttempt(key, a, v.root.time)
	if once != nil {
		v.raiseMaxIndex(once.Index)
	}
	return once, refusal
}

func (r *root) earlierAttempt(key ReqKey, a *Attempt, now int64) (*IdempotencyRecord, *awstypes.Error) {
	if once, ok := r.idempotencyRecord(key, now); ok {
		return once, nil
	}
	switch {
	case a == nil || a.Answered:
		return nil, nil
	case r.hasForgottenSince(a.Accepted, now):
		return nil, ErrForgottenAttempt
	case a.Term == 0:
		return nil, nil
	case a.Term < r.newestTerm(): // the later attempts have another hash
		return nil, ErrLateAttempt
	}
	return r.overtakingAttempt(key, a, now)
}

// overtakingAttempt compares an attempt of a setter with the others that have its hash. Those may also belong to
// an earlier call with the same invocation ID. So only a command that was applied after this attempt was accepted
// can stand in for it, and a doubt is never answered with success.
func (r *root) overtakingAttempt(key ReqKey, a *Attempt, now int64) (applied *IdempotencyRecord, refusal *awstypes.Error) {
	if last := r.lastAttempt(key, now); last != nil && a.Number != 0 && a.Number < last.Attempt {
		return nil, ErrLateAttempt
	}
	for other := range r.attempts(key) {
		if other.Index <= a.Accepted {
			break
		}
		if !other.Answered {
			return other, nil
		}
		refusal = ErrLateAttempt
	}
	return nil, refusal
}

// attempts yields the records of the setters that have the key's hash, newest first.
func (r *root) attempts(key ReqKey) iter.Seq[*IdempotencyRecord] {
	return func(yield func(*IdempotencyRecord) bool) {
		if o, _ := r.owned(onceByCall, string(key[:CallHashSize])); o != nil {
			o.tree.Reverse(func(_ string, rec record) bool { return yield(rec.(*IdempotencyRecord)) })
		}
	}
}

func (r *root) lastAttempt(key ReqKey, now int64) *IdempotencyRecord {
	for last := range r.attempts(key) {
		if last.hasExpired(now) {
			break
		}
		return last
	}
	return nil
}

// attemptNumber returns IdempotencyRecord.Attempt for a command.
func (t *txn) attemptNumber(key ReqKey) uint32 {
	a := t.meta.Attempt
	if a == nil || a.Term == 0 {
		return 0
	}
	last := t.state.lastAttempt(key, t.time)
	switch {
	case last != nil && a.Answered:
		return max(a.Number, last.Attempt)
	case last != nil && a.Number == last.Attempt:
		// The client reuses its invocation ID. If the number stayed, each further call would need that many attempts.
		return 1
	}
	return max(a.Number, 1)
}

// hasForgottenSince reports whether the record of a command after a log index may have expired or been removed.
func (r *root) hasForgottenSince(index uint64, now int64) bool {
	if index < r.restored {
		return true
	}
	next := r.idempotencyRecordAfter(index)
	if next == nil {
		return false
	}
	isFull := r.tables[tableOnce].size() >= onceMax
	return next.hasExpired(now) || (isFull && next == r.idempotencyRecordAfter(0))
}

func (r *root) newestTerm() uint32 {
	terms, _ := r.owned(keyringByTerm, "")
	if terms == nil {
		return 0
	}
	_, newest, _ := terms.tree.Max()
	return newest.(*KeyringTerm).Term
}
