package iamapi

import (
	"net/url"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// iamOp completes the descriptor of an IAM operation, which requires the action of the same name.
func iamOp[In, Out any](name string, o service.Op[In, Out]) *service.Operation {
	o.Service, o.Name, o.Identity = "iam", name, "iam:"+name
	return o.Operation()
}

// A resource function resolves the target of a call.
type resource[In any] func(*service.Request, *In) service.Resource

// nouns maps identity kinds to their names in ARNs and messages.
var nouns = map[fsm.IdentityKind]string{fsm.KindUser: "user", fsm.KindGroup: "group", fsm.KindRole: "role"}

// on is the resource of calls on one user, group or role, which need not exist.
func on[In any](kind fsm.IdentityKind, name func(*In) string) resource[In] {
	return func(r *service.Request, in *In) service.Resource { return onNamed(r, kind, name(in)) }
}

func onNamed(r *service.Request, kind fsm.IdentityKind, name string) service.Resource {
	var res service.Resource
	if i, ok := r.View.IdentityNamed(r.Principal.Account, kind, name); ok {
		res = r.IdentityResource(i)
	} else {
		res = service.Resource{ARN: newARN(r, kind, "/", name), Missing: true}
	}
	res.Shown = nouns[kind] + " " + name
	return res
}

// onNew resolves the resource of a call that creates a user, group or role, that is, an operation
// with the Makes trait.
func onNew[In any](kind fsm.IdentityKind, named func(*In) (path *string, name string)) resource[In] {
	return func(r *service.Request, in *In) service.Resource {
		path, name := named(in)
		return service.Resource{ARN: newARN(r, kind, pathOr(path), name)}
	}
}

// onAll is the resource of a call that lists a kind: "user", "group", "role", "mfa".
func onAll[In any](kind string, prefix func(*In) *string) resource[In] {
	return func(r *service.Request, in *In) service.Resource {
		return service.Resource{ARN: "arn:" + awstypes.Partition + ":iam::" + r.Principal.Account + ":" + kind + pathOr(prefix(in))}
	}
}

func newARN(r *service.Request, kind fsm.IdentityKind, path, name string) string {
	return (&fsm.Identity{Kind: kind, Account: r.Principal.Account, Path: path, Name: name}).ARN()
}

// pathOr is the path that a call names, or the default.
func pathOr(path *string) string {
	if path == nil {
		return "/"
	}
	return *path
}

// find returns the account's user, group or role of a name. Errors: NoSuchEntity.
func find(r *service.Request, kind fsm.IdentityKind, name string) (*fsm.Identity, error) {
	i, ok := r.View.IdentityNamed(r.Principal.Account, kind, name)
	if !ok {
		return nil, noSuch("The " + nouns[kind] + " with name " + name + " cannot be found.")
	}
	return i, nil
}

// changed returns the command that replaces an identity with a copy modified by change.
func changed(i *fsm.Identity, change func(*fsm.Identity)) fsm.SetIdentity {
	next := *i
	next.ModIndex = 0
	change(&next)
	return fsm.SetIdentity{Identity: next}
}

// created returns the identity that an earlier command created, for the response to a retry.
func created(r *service.Request, once *fsm.IdempotencyRecord) (*fsm.Identity, error) {
	for _, id := range once.IDs {
		if i, ok := r.View.Identity(id); ok {
			return i, nil
		}
	}
	return nil, noSuch("The entity that the request created cannot be found.")
}

func noSuch(message string) error {
	return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: message}
}

func invalidInput(message string) error {
	return &awstypes.Error{Code: awstypes.CodeInvalidInput, Message: message}
}

// rename sets an identity's new path and name, where they are given. The action must also be allowed
// on the new ARN (AWS IAM: UpdateUser, UpdateGroup), because policies can grant access by name or path.
func rename(r *service.Request, kind fsm.IdentityKind, name string, newPath, newName *string) (fsm.Args, *service.None, error) {
	old, err := find(r, kind, name)
	if err != nil {
		return nil, nil, err
	}
	next := *old
	if newPath != nil {
		next.Path = *newPath
	}
	if newName != nil {
		next.Name = *newName
	}
	if _, err := r.Authorize(service.Permission{Action: "iam:" + r.Operation, Resource: r.IdentityResource(&next)}); err != nil {
		return nil, nil, err
	}
	return changed(old, func(i *fsm.Identity) { i.Path, i.Name = next.Path, next.Name }), nil, nil
}

// at converts a stored time in Unix milliseconds for a response.
func at(ms int64) *time.Time { return new(time.UnixMilli(ms).UTC()) }

// percentEncoded encodes a policy document for a response (RFC 3986).
func percentEncoded(document string) string {
	return strings.ReplaceAll(url.QueryEscape(document), "+", "%20")
}

// boundary renders a permissions boundary. Its type is the value that AWS sends, which differs from
// the API model's enumeration (awsdocs/iam-user-guide#82).
func boundary(i *fsm.Identity) *wire.AttachedPermissionsBoundary {
	if i.Boundary == "" {
		return nil
	}
	return &wire.AttachedPermissionsBoundary{PermissionsBoundaryType: "Policy", PermissionsBoundaryArn: &i.Boundary}
}

// checkBoundary rejects a boundary that is neither one of the account's policies nor an AWS managed
// policy.
func checkBoundary(r *service.Request, arn string) error {
	if _, ok := awstypes.ParseARN(arn); !ok {
		return invalidInput("ARN " + arn + " is not valid.")
	}
	if !r.AttachablePolicy(r.Principal.Account, arn) {
		return noSuch("Policy " + arn + " does not exist or is not attachable.")
	}
	return nil
}

// boundaryCondition resolves the condition key of calls that set a boundary.
func boundaryCondition(arn *string, key string) []string {
	if key != "iam:permissionsboundary" || arn == nil {
		return nil
	}
	return []string{*arn}
}

// named returns a Params function that adds one string parameter to the audit record.
func named[In any](name string, of func(*In) string) func(*In, *audit.Params) {
	return func(in *In, p *audit.Params) { p.String(name, of(in)) }
}
