package service

import (
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const putKeyPolicy = "kms:PutKeyPolicy"

// errLockedOut is the error for a policy that would prevent the caller from changing it again.
var errLockedOut = &awstypes.Error{Code: awstypes.CodeMalformedPolicy, Message: "The new key policy will not allow you to update the key policy in the future."}

// NewKeyPolicy validates a policy for a key (AWS: PutKeyPolicy) and returns it in the form in which
// it is stored: users and roles by their unique IDs. bypass skips the lockout check.
func (r *Request) NewKeyPolicy(key *Key, text string, bypass bool) (string, error) {
	policy, err := iam.ParseNew(text, iam.KeyPolicy)
	if err != nil {
		return "", err
	}
	if fault := r.checkKeyConditions(key, text); fault != nil {
		return "", fault.Refusal
	}
	stored, err := BindPolicy(r.View, text)
	if err != nil {
		return "", err
	}
	if stored != text {
		policy, err = iam.Parse(stored, iam.KeyPolicy)
	}
	if err != nil || bypass {
		return stored, err
	}
	locks, err := r.Locks(key, policy)
	if err == nil && locks {
		err = withLimit(errLockedOut, r.lockoutLimit())
	}
	return stored, err
}

// checkKeyConditions is iam.CheckKeyConditions for a key, which may be a new one.
func (r *Request) checkKeyConditions(key *Key, text string) *iam.Fault {
	if iam.CheckKeyConditions(text, "") == nil {
		return nil
	}
	return iam.CheckKeyConditions(text, r.shownKeyPolicy(key))
}

// shownKeyPolicy returns a key's policy as GetKeyPolicy does, or "" for a new key.
func (r *Request) shownKeyPolicy(key *Key) string {
	existing, ok := r.View.Key(key.Region, key.ID)
	if !ok {
		return ""
	}
	stored, _ := r.View.PolicyText(existing.PolicyHash)
	shown, _ := ShowPolicy(r.View, stored) // a stored policy is well-formed
	return shown
}
