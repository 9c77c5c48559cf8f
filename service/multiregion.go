package service

import (
	"slices"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// refuseUnresolved returns the error for a key that could not be resolved. That is err, except in
// two cases involving multi-Region keys for which AWS returns other errors.
func (s *Service) refuseUnresolved(r *Request, rule *keyRule, in any, err error) error {
	if rule.related != nil {
		return invalid(r.keys[0].ARN + " has no replica in the Region " + rule.related(in) + ".")
	}
	// Only a caller who may use the key of this Region learns that it exists.
	if local, ok := r.relatedToNamed(rule, in); ok && s.authorizeKey(r, rule, local, in) == nil {
		r.recordKey(local)
		return ErrIncorrectKey
	}
	return err
}

// relatedToNamed returns the key of this Region that the call's ciphertext names, if the call itself
// names a related key in another Region by its ARN.
func (r *Request) relatedToNamed(rule *keyRule, in any) (*Key, bool) {
	if rule.blob == nil {
		return nil, false
	}
	blob, err := crypto.ParseBlob(rule.blob(in))
	if err != nil {
		return nil, false
	}
	local, ok := r.View.Key(r.Region, blob.KeyID)
	if !ok {
		return nil, false
	}
	for _, other := range r.View.Related(local) {
		if other.ARN() == rule.id(in) {
			return &Key{Key: local, ARN: local.ARN(), Blob: blob, byBlob: true}, true
		}
	}
	return nil, false
}

// checkPrimary rejects a key that is not a multi-Region primary key. For an operation that moves
// the primary to a related key, a replica is reported as being in an invalid state.
func (r *Request) checkPrimary(key *Key) error {
	if key.MultiRegion && !key.Replica {
		return nil
	}
	code := awstypes.CodeUnsupportedOperation
	if key.Replica && slices.ContainsFunc(r.op.keys, func(rule keyRule) bool { return rule.related != nil }) {
		code = awstypes.CodeInvalidState
	}
	return &awstypes.Error{Code: code, Message: key.ARN + " is not a multi-region primary key."}
}
