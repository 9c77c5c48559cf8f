package iamapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

func detailOps() []*service.Operation {
	return []*service.Operation{
		iamOp("GetAccountAuthorizationDetails", service.Op[wire.GetAccountAuthorizationDetailsRequest, wire.GetAccountAuthorizationDetailsResponse]{
			Params: func(in *wire.GetAccountAuthorizationDetailsRequest, p *audit.Params) {
				if len(in.Filter) > 0 {
					p.Strings("filter", in.Filter)
				}
				pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
			},
			Read: getAccountAuthorizationDetails,
		}),
	}
}

// detail is an identity or a managed policy.
type detail struct {
	identity *fsm.Identity
	policy   *fsm.ManagedPolicy
}

// detailEntry is an element of GetAccountAuthorizationDetails.
type detailEntry struct {
	detail
	part identityPart // of an identity
}

func (e detailEntry) cursor() string {
	if e.identity != nil {
		return fsm.PolicyEntityKey(e.identity) + e.part.end
	}
	return mixedCursor(e.policy)
}

// sections are the parts of the list that the filter names, or all without a filter.
func (d *details) sections(filter []string) (out []section[detailEntry]) {
	ofPolicy := func(p *fsm.ManagedPolicy) detailEntry { return detailEntry{policy: p} }
	for _, part := range []struct {
		filter, prefix string
		next           source[detailEntry]
	}{
		{"Group", "Group/", d.identities(fsm.KindGroup)},
		{"Role", "Role/", d.identities(fsm.KindRole)},
		{"User", "User/", d.identities(fsm.KindUser)},
		{"AWSManagedPolicy", awsPrefix, converted(awsPolicies, ofPolicy)},
		{"LocalManagedPolicy", ownPrefix, converted(ownPolicies(d.r), ofPolicy)},
	} {
		if len(filter) == 0 || slices.Contains(filter, part.filter) {
			out = append(out, section[detailEntry]{part.prefix, part.next})
		}
	}
	return out
}

// converted maps the elements of a source to another type.
func converted[From, To any](next source[From], convert func(From) To) source[To] {
	return func(after string, limit int) ([]To, bool) {
		found, more := next(after, limit)
		out := make([]To, len(found))
		for i, e := range found {
			out[i] = convert(e)
		}
		return out, more
	}
}

// details builds one page of GetAccountAuthorizationDetails. It is not safe for concurrent use.
type details struct {
	r   *service.Request
	err error
}

// getAccountAuthorizationDetails lists AWS's policies only if the account uses them.
func getAccountAuthorizationDetails(
	_ context.Context, r *service.Request, in *wire.GetAccountAuthorizationDetailsRequest,
) (*wire.GetAccountAuthorizationDetailsResponse, error) {
	d := &details{r: r}
	p := pager{
		list:   fmt.Sprint("GetAccountAuthorizationDetails ", r.Principal.Account, slices.Sorted(slices.Values(in.Filter))),
		marker: in.Marker, maxItems: in.MaxItems,
	}
	page, err := scan(p, chain(d.sections(in.Filter)), detailEntry.cursor, d.wanted, d.show)
	return &wire.GetAccountAuthorizationDetailsResponse{
		UserDetailList: only[wire.UserDetail](page.items), GroupDetailList: only[wire.GroupDetail](page.items),
		RoleDetailList: only[wire.RoleDetail](page.items), Policies: only[wire.ManagedPolicyDetail](page.items),
		IsTruncated: page.truncated, Marker: page.marker,
	}, cmp.Or(err, d.err)
}

func (d *details) wanted(e detailEntry) bool {
	if e.policy == nil || e.policy.Account != awsAccount {
		return true
	}
	attached, bounding := d.r.View.PolicyUses(d.r.Principal.Account, e.policy.ARN())
	return attached+bounding > 0
}

func (d *details) show(e detailEntry) any {
	switch i := e.identity; {
	case i == nil:
		return d.policy(e.policy)
	case i.Kind == fsm.KindUser:
		return d.user(i, e.part)
	case i.Kind == fsm.KindGroup:
		return d.group(i, e.part)
	default:
		return d.role(i, e.part)
	}
}

func (d *details) user(i *fsm.Identity, part identityPart) wire.UserDetail {
	groups := []string{}
	for _, id := range i.Groups {
		if g, ok := d.r.View.Identity(id); ok {
			groups = append(groups, g.Name)
		}
	}
	return wire.UserDetail{
		Path: &i.Path, UserName: &i.Name, UserId: &i.ID, Arn: new(i.ARN()), CreateDate: at(i.Created),
		UserPolicyList: part.inline, GroupList: groups, AttachedManagedPolicies: attachments(i),
		PermissionsBoundary: boundary(i), Tags: shownTags(i.Tags),
	}
}

func (d *details) group(i *fsm.Identity, part identityPart) wire.GroupDetail {
	return wire.GroupDetail{
		Path: &i.Path, GroupName: &i.Name, GroupId: &i.ID, Arn: new(i.ARN()), CreateDate: at(i.Created),
		GroupPolicyList: part.inline, AttachedManagedPolicies: attachments(i),
	}
}

func (d *details) role(i *fsm.Identity, part identityPart) wire.RoleDetail {
	role, err := fullRole(d.r, i)
	if err != nil {
		d.err = err
		return wire.RoleDetail{}
	}
	return wire.RoleDetail{
		Path: &i.Path, RoleName: &i.Name, RoleId: &i.ID, Arn: new(i.ARN()), CreateDate: role.CreateDate,
		AssumeRolePolicyDocument: role.AssumeRolePolicyDocument, InstanceProfileList: part.profiles,
		RolePolicyList: part.inline, AttachedManagedPolicies: attachments(i),
		PermissionsBoundary: role.PermissionsBoundary, Tags: role.Tags, RoleLastUsed: role.RoleLastUsed,
	}
}

func (d *details) policy(p *fsm.ManagedPolicy) wire.ManagedPolicyDetail {
	attached, bounding := d.r.View.PolicyUses(d.r.Principal.Account, p.ARN())
	out := wire.ManagedPolicyDetail{
		PolicyName: &p.Name, PolicyId: &p.ID, Arn: new(p.ARN()), Path: &p.Path, DefaultVersionId: &p.Default,
		AttachmentCount: &attached, PermissionsBoundaryUsageCount: &bounding, IsAttachable: new(true), Description: nonEmpty(p.Description),
		CreateDate: at(p.Created), UpdateDate: at(p.Updated),
	}
	for _, v := range newestFirst(p) {
		out.PolicyVersionList = append(out.PolicyVersionList, fullVersion(d.r, p, v))
	}
	return out
}

// attachments are the managed policies of an identity.
func attachments(i *fsm.Identity) []wire.AttachedPolicy {
	out := []wire.AttachedPolicy{}
	for _, arn := range i.Attached {
		out = append(out, showAttached(arn))
	}
	return out
}
