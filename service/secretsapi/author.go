package secretsapi

import (
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// These authors contain a space, so no user can have the same name.
const (
	authorBuiltIn = "built-in rotation"
	// authorTestCopy is for the copy of the current value, which the function has not generated.
	authorTestCopy = "built-in rotation (test copy)"
	authorRoot     = "root user"
)

// author returns the author of the version that the change adds, or "" if the cluster cannot store one yet.
func (c *change) author() string {
	switch {
	case c.r.View.ClusterVersion() < fsm.VersionSecretAuthors:
		return ""
	case c.r.IsDelegated(): // only the built-in function makes delegated calls
		return authorBuiltIn
	case c.r.Operation == "RotateSecret" && usesBuiltIn(&c.Secret):
		return authorTestCopy
	}
	return shortened(callerName(c.r.Principal, c.Secret.Account))
}

// shortened cuts the middle out of a name that is too long. A provider chooses its start, the subject, so the
// account and the role at its end must remain.
func shortened(name string) string {
	if len(name) <= fsm.MaxAuthor {
		return name
	}
	const ellipsis, keptEnd = "…", 128
	start, end := name[:fsm.MaxAuthor-len(ellipsis)-keptEnd], name[len(name)-keptEnd:]
	return strings.ToValidUTF8(start+ellipsis+end, "")
}

// callerName names a principal to an account. It reads the identity that the account's audit log gets,
// so it cannot reveal more than that log.
func callerName(p awstypes.Principal, account string) string {
	caller := search.ParseCaller(audit.IdentityIn(account, p))
	if string(caller.Type) == string(awstypes.PrincipalRoot) {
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
