package secretsapi

import (
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/trail"
)

// These authors contain a space, so no user can have the same name.
const (
	authorBuiltIn = "built-in rotation"
	authorRoot    = "root user"
)

// author returns the author of the version that the change adds, or "" if the cluster cannot store one yet.
func (c *change) author() string {
	// Only the built-in function makes delegated calls. RotateSecret adds a version only for a function to test.
	isBuiltIn := c.r.IsDelegated() || (c.r.Operation == "RotateSecret" && usesBuiltIn(&c.Secret))
	switch {
	case c.r.View.ClusterVersion() < fsm.SecretAuthors:
		return ""
	case isBuiltIn:
		return authorBuiltIn
	}
	name := callerName(c.r.Principal, c.Secret.Account)
	if len(name) > fsm.MaxAuthor {
		const ellipsis = "…"
		return strings.ToValidUTF8(name[:fsm.MaxAuthor-len(ellipsis)], "") + ellipsis
	}
	return name
}

// callerName names a principal to an account. It reads the identity that the account's audit log gets,
// so it cannot reveal more than that log.
func callerName(p kms.Principal, account string) string {
	caller := trail.ParseCaller(audit.IdentityIn(account, p))
	if string(caller.Type) == string(kms.PrincipalRoot) {
		return authorRoot
	}
	if p.Account == account {
		return caller.Name(false)
	}
	id, _, _ := strings.Cut(string(caller.ID), ":") // the caller chooses the session's name, which follows
	if id == p.Account {
		return "account " + p.Account
	}
	return id + " of account " + p.Account
}
