package iam

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// principals is a compiled Principal element. It holds users and roles by their unique IDs, so that
// one that is deleted and recreated under the same name inherits no permissions (AWS: "Principals
// in key policies"). The service replaces ARNs with IDs before it stores a policy. A user or role
// ARN that remains matches nobody.
type principals struct {
	anyone   bool
	accounts []string
	// ids are unique ids: AIDA… of users, AROA… of roles, AROA…:name of sessions; and the
	// ARNs of federated users.
	ids []string
	// services are service principals, such as s3.amazonaws.com.
	services []string
	// providers are the ARNs of identity providers.
	providers []string
}

// principalForm is how an AWS principal is written.
type principalForm uint8

const (
	formInvalid principalForm = iota
	formBrokenARN
	formAnyone
	formAccount // value: the account
	formID      // value: the unique id
	formARN     // value: the ARN of a user, role or session
)

// readPrincipal classifies the text of an AWS principal (AWS: "IAM JSON policy
// elements: Principal").
func readPrincipal(text string) (form principalForm, value string) {
	switch {
	case text == "*":
		return formAnyone, ""
	case awstypes.ValidAccount(text):
		return formAccount, text
	case strings.HasPrefix(text, "arn:"):
		return readPrincipalARN(text)
	case isUniqueID(text):
		return formID, text
	}
	return formInvalid, ""
}

func readPrincipalARN(text string) (form principalForm, value string) {
	arn, ok := awstypes.ParseARN(text)
	kind, name, _ := strings.Cut(arn.Resource, "/")
	switch {
	case strings.ContainsAny(text, "*?"):
		return formInvalid, ""
	case !ok || arn.Region != "" || !awstypes.ValidAccount(arn.Account):
		return formBrokenARN, ""
	case arn.Partition != awstypes.Partition:
		return formInvalid, ""
	case arn.Service == "iam" && arn.Resource == "root":
		return formAccount, arn.Account
	case arn.Service == "iam" && (kind == "user" || kind == "role") && validName(lastPart(name)),
		arn.Service == "sts" && kind == "assumed-role" && strings.Count(name, "/") == 1 && !strings.HasPrefix(name, "/") && !strings.HasSuffix(name, "/"),
		arn.Service == "sts" && kind == "federated-user" && validName(name):
		return formARN, text
	}
	return formBrokenARN, ""
}

// GranteeARN reports whether the text can be the principal of a grant: an account ID, or the ARN of
// an account, a user, a role, a session or a federated user (AWS KMS: CreateGrant). If the
// principal is a whole account, it also returns the account ID.
func GranteeARN(text string) (account string, ok bool) {
	switch form, value := readPrincipal(text); form {
	case formAccount:
		return value, true
	case formARN:
		return "", true
	}
	return "", false
}

// IsUniqueID reports whether the text is the unique ID of a user, a role or a role session.
// Policies and lists of grants show such an ID after the principal has been deleted.
func IsUniqueID(text string) bool { return isUniqueID(text) }

func lastPart(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }

// validName reports whether the text is a valid IAM name: 1 to 64 of [\w+=,.@-].
func validName(s string) bool {
	if s == "" || len(s) > 64 {
		return false
	}
	for i := range len(s) {
		c := s[i]
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("_+=,.@-", c) >= 0) {
			return false
		}
	}
	return true
}

// isUniqueID reports whether the text is the unique id of a user, of a role or of a
// role's session.
func isUniqueID(s string) bool {
	id, session, isSession := strings.Cut(s, ":")
	switch {
	case strings.HasPrefix(id, "AIDA"):
		return !isSession && isBase32(id[4:])
	case strings.HasPrefix(id, "AROA"):
		return isBase32(id[4:]) && (!isSession || validName(session))
	}
	return false
}

// isBase32 reports whether the text is the rest of a unique id.
func isBase32(s string) bool {
	return len(s) >= 12 && len(s) <= 124 && strings.IndexFunc(s, func(r rune) bool { return !(r >= 'A' && r <= 'Z' || r >= '0' && r <= '9') }) < 0
}

// match says how a statement names a caller.
type match uint8

const (
	// byAnyone: by the wildcard principal.
	byAnyone match = 1 << iota
	// byAccount: by the account, which delegates to identity policies.
	byAccount
	// byRole: by the role of a session, or by the user who created a federated user's session.
	byRole
	// byName: by the user or the session itself.
	byName
	// byService: by the service principal.
	byService
)

// of returns all ways in which the element names the caller. A service matches its service
// principal, and also its role and session, the account of that role, and the account for which it
// calls.
func (p *principals) of(caller *awstypes.Principal) (m match) {
	if p.anyone {
		m |= byAnyone
	}
	if caller.IsExternalIdentity() { // such a caller belongs to no account yet
		if slices.Contains(p.providers, caller.Web.Provider) {
			m |= byName
		}
		return m
	}
	if caller.IsService() {
		m |= p.ofService(caller.Service)
	}
	for _, a := range p.accounts {
		if a == caller.Account {
			m |= byAccount
		}
	}
	if caller.Type == awstypes.PrincipalKeyStore { // its creator chooses its name, which may look like a unique id
		return m
	}
	for _, id := range p.ids {
		switch {
		case id == caller.BoundName():
			m |= byName
		case caller.RoleID != "" && id == caller.RoleID, caller.Session != nil && id == caller.Session.IssuerID:
			m |= byRole
		}
	}
	return m
}

func (p *principals) ofService(caller *awstypes.Service) (m match) {
	if slices.ContainsFunc(p.services, caller.Is) {
		m |= byService
	}
	if slices.Contains(p.accounts, caller.Operator) {
		m |= byAccount
	}
	return m
}

// exempts reports whether a NotPrincipal element exempts a caller from a Deny. The element must
// list every principal that identifies the caller (AWS: "NotPrincipal with Deny"). For a service,
// that is its service principal.
func (p *principals) exempts(caller *awstypes.Principal) bool {
	m := p.of(caller)
	if caller.IsService() {
		return m&(byAnyone|byService) != 0
	}
	if caller.IsExternalIdentity() {
		return m&(byAnyone|byName) != 0
	}
	need := byAccount
	if caller.Type != awstypes.PrincipalRoot {
		need |= byName
	}
	if caller.RoleID != "" {
		need |= byRole
	}
	return m&byAnyone != 0 || m&need == need
}
