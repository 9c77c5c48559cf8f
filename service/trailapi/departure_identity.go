package trailapi

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// An identity is an existing user or role, by its unique ID. A team also has the group of its local members.
type identity struct {
	id, group string
	arn       string
	owns      []ownership.Prefix
}

// identityReport returns a page of the keys that an identity owns or alone administers, of the rotations that
// act with its rights, and of the policies that deny it, or else a page of its shares or references.
// It searches no log.
func identityReport(ctx context.Context, r *service.Request, in *admin.GetDepartureReportRequest) (*admin.GetDepartureReportResponse, error) {
	if personOf(in) != (admin.PersonFilter{}) || in.UserARN != nil {
		return nil, refusal(awstypes.CodeValidation, "A report is either on a person or on an identity.")
	}
	d := &departure{r: r, maySearch: searchableRegions(r), onlyShares: in.Shares != nil && *in.Shares}
	d.onlyReferences = in.References != nil && *in.References
	if d.onlyShares && d.onlyReferences {
		return nil, refusal(awstypes.CodeValidation, "A report lists either shares or references.")
	}
	if !d.findIdentity(*in.Identity) {
		return nil, refusal(awstypes.CodeNotFound, "The account has no user or role with that unique ID that you may read.")
	}
	list := "GetDepartureReport"
	switch {
	case d.onlyShares:
		list += " shares"
	case d.onlyReferences:
		list += " references"
	}
	markers := pagetoken.For(list, r.Principal.Account, *in.Identity)
	if !markers.Unmarshal(in.Marker, &d.at) {
		return nil, errMarker
	}
	done, err := d.dependents(ctx)
	if !done {
		d.out.NextMarker = markers.Marshal(d.at)
	}
	return &d.out, err
}

// findIdentity sets d.identity. It reports false unless the caller may read all of it.
func (d *departure) findIdentity(id string) bool {
	found, ok := d.r.View.Identity(id)
	if !ok || found.Account != d.r.Principal.Account {
		return false
	}
	d.identity = &identity{id: id, arn: found.ARN()}
	if found.Kind != fsm.KindRole {
		return found.Kind == fsm.KindUser && d.r.May("iam:GetUser", found.ARN())
	}
	d.identity.owns = d.prefixesOf(found)
	group, hasGroup := d.r.View.IdentityNamed(found.Account, fsm.KindGroup, found.Name)
	if hasGroup && found.Path == awstypes.TeamPath && group.Path == awstypes.TeamPath {
		d.identity.group = group.ID
		return d.r.May("iam:GetRole", found.ARN()) && d.r.May("iam:GetGroup", group.ARN())
	}
	return d.r.May("iam:GetRole", found.ARN())
}

// prefixesOf returns what a role owns, if the caller may list its policies.
func (d *departure) prefixesOf(role *fsm.Identity) (owned []ownership.Prefix) {
	if !d.r.May("iam:ListAttachedRolePolicies", role.ARN()) {
		return nil
	}
	for _, arn := range role.Attached {
		if prefix, ok := ownership.OfPolicy(arn); ok {
			owned = append(owned, prefix)
		}
	}
	return owned
}

// ownsKey reports whether the report is on a team that owns a key with some tags.
func (d *departure) ownsKey(region string, tags []fsm.Tag) bool {
	values := ownership.Values(tags, func(t fsm.Tag) (string, string) { return t.Key, t.Value })
	return slices.ContainsFunc(d.identity.owns, func(p ownership.Prefix) bool { return p.Owns(region, values) })
}

// isMember reports whether the report is on a team, and a unique ID is that of a local member.
func (d *departure) isMember(id string) bool {
	if d.identity == nil {
		return false
	}
	user, ok := d.r.View.Identity(id)
	return ok && slices.Contains(user.Groups, d.identity.group)
}
