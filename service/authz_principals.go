package service

import (
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// BindPolicy converts a key policy to its stored form. Users and roles are replaced by their unique
// IDs, so that one created later with the same name inherits no permissions (AWS KMS: "Key
// policies"). A nonexistent principal in one of this cluster's accounts makes the policy invalid.
// Principals of unknown accounts are stored unchanged and match no caller.
func BindPolicy(view *fsm.View, text string) (string, error) {
	invalid := false
	bound, err := iam.Rewrite(text, func(principal string) string {
		id, ok := bind(view, principal)
		invalid = invalid || !ok
		return id
	})
	if err == nil && invalid {
		err = iam.ErrInvalidPrincipals
	}
	return bound, err
}

// bind returns the stored form of a principal. ok is false if the principal does not exist.
func bind(view *fsm.View, principal string) (bound string, ok bool) {
	if awstypes.ValidAccount(principal) {
		return awstypes.RootARN(principal), true
	}
	if id, session, _ := strings.Cut(principal, ":"); strings.HasPrefix(id, "AIDA") || strings.HasPrefix(id, "AROA") {
		i, found := view.Identity(id)
		return principal, found && (session == "" || i.Kind == fsm.KindRole)
	}
	arn, ok := awstypes.ParseARN(principal)
	if !ok || arn.Resource == "root" {
		return principal, true
	}
	if _, ours := view.Account(arn.Account); !ours {
		return principal, true
	}
	kind, name, _ := strings.Cut(arn.Resource, "/")
	switch kind {
	case "user":
		i, found := identityNamed(view, arn.Account, fsm.KindUser, name)
		return i.ID, found && i.ARN() == principal
	case "role":
		i, found := identityNamed(view, arn.Account, fsm.KindRole, name)
		return i.ID, found && i.ARN() == principal
	case "assumed-role":
		role, session, _ := strings.Cut(name, "/")
		i, found := identityNamed(view, arn.Account, fsm.KindRole, role)
		return i.ID + ":" + session, found && i.Name == role
	}
	return principal, true // a federated user
}

// identityNamed finds an identity by its name, or by its path and name. It never returns nil.
func identityNamed(view *fsm.View, account string, kind fsm.IdentityKind, name string) (*fsm.Identity, bool) {
	i, ok := view.IdentityNamed(account, kind, name[strings.LastIndexByte(name, '/')+1:])
	if !ok {
		i = new(fsm.Identity)
	}
	return i, ok
}

// ShowPolicy returns the display form of a stored policy, in which the unique IDs of existing users
// and roles are replaced by ARNs.
func ShowPolicy(view *fsm.View, stored string) (string, error) {
	return iam.Rewrite(stored, func(principal string) string { return displayPrincipal(view, principal) })
}

// displayPrincipal returns the ARN for the unique ID of an existing user or role. It returns any
// other text unchanged.
func displayPrincipal(view *fsm.View, principal string) string {
	id, session, isSession := strings.Cut(principal, ":")
	if !strings.HasPrefix(id, "AIDA") && !strings.HasPrefix(id, "AROA") {
		return principal
	}
	switch i, ok := view.Identity(id); {
	case !ok:
		return principal
	case isSession:
		return awstypes.SessionARN(i.Account, i.Name, session)
	default:
		return i.ARN()
	}
}

// BindPrincipal converts a principal to the form that grants store: the account ID for an account,
// and the unique ID for a user, role or session, so that one created later with the same name
// inherits no permissions. A session can also be given by its unique ID, <role ID>:<name>.
//
// It returns InvalidArnException if the principal does not exist, or is not the ARN of an account,
// user, role, session or federated user (AWS KMS: CreateGrant).
func BindPrincipal(view *fsm.View, principal string) (string, error) {
	account, ok := iam.GranteeARN(principal)
	if ok && account != "" {
		return account, nil
	}
	bound, known := bind(view, principal)
	isSessionID := iam.IsUniqueID(principal) && strings.Contains(principal, ":")
	if !ok && !isSessionID || !known {
		return "", NoPrincipal(principal)
	}
	return bound, nil
}

// NoPrincipal returns the error for a principal that a grant cannot name.
func NoPrincipal(principal string) error {
	return &awstypes.Error{Code: awstypes.CodeInvalidArn, Message: "ARN does not refer to a valid principal: " + principal}
}

// BindListed is like BindPrincipal, for the filter of a grant listing. It also accepts the unique
// ID of a deleted user or role, which listings show instead of an ARN.
func BindListed(view *fsm.View, principal string) (string, error) {
	if iam.IsUniqueID(principal) {
		return principal, nil
	}
	return BindPrincipal(view, principal)
}

// ShowPrincipal returns the display form of a grant's principal, in which account IDs and the
// unique IDs of existing users and roles are replaced by ARNs.
func ShowPrincipal(view *fsm.View, bound string) string {
	if awstypes.ValidAccount(bound) {
		return awstypes.RootARN(bound)
	}
	return displayPrincipal(view, bound)
}

// KnownPrincipal reports whether BindPolicy would accept a principal.
func KnownPrincipal(view *fsm.View, principal string) bool {
	_, ok := bind(view, principal)
	return ok
}
