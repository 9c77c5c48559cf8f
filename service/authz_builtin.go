package service

import "github.com/kmsd/kmsd/internal/awstypes"

// A service role may be named like a built-in service. Its calls then have the same kms:ViaService,
// so key policies cannot tell the two apart. The ciphertexts can (crypto.Blob.BuiltIn), and these rules
// keep those of the built-in services closed to every service role:
//
//   - Only a subcall creates such a ciphertext, and a subcall decrypts no other.
//   - No session of a service role decrypts or re-encrypts one.
//   - A role that is named like a built-in service does not do so through a subcall either.
//   - No grant allows a client to do so, because a service role may have created the grant.
//
// Other principals whom the key policy allows can decrypt them directly, as on AWS.

const builtInReason = "because service roles cannot decrypt the ciphertexts of Secrets Manager and Parameter Store"

// hasBuiltInBlob reports whether the call would decrypt a built-in service's ciphertext with the key.
func (k *Key) hasBuiltInBlob() bool { return k.Blob.BuiltIn() && !k.Spec.Asymmetric() }

// barredAsService reports whether the caller is a service role that must not decrypt a built-in service's
// ciphertext. In a subcall it has only the permissions of a role session, whatever account it acts for.
func (r *Request) barredAsService() bool {
	name := r.serviceRoleName()
	_, builtInName := builtInKeys[name]
	return builtInName || name == "kmip" || name != "" && r.parent == nil
}

// serviceRoleName returns the service of whose role the caller is a session, even if it acts for no
// account. It returns "" for other callers.
func (r *Request) serviceRoleName() string {
	switch p := &r.Principal; {
	case p.Service != nil:
		return p.Service.Name
	case p.RoleID == "":
		return ""
	}
	role, ok := r.View.Identity(r.Principal.RoleID)
	if !ok || role.Account != r.View.Meta().OperatorAccount {
		return ""
	}
	return role.Service()
}

// mayUseGrants reports whether a grant can allow the call on the key. The grants of an AWS managed key
// all come from a service role, so they do not count for subcalls either.
func (r *Request) mayUseGrants(key *Key) bool {
	if r.parent != nil {
		return key.Manager != awstypes.ManagerAWS
	}
	return !key.hasBuiltInBlob()
}
