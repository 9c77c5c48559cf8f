package iamapi

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

func instanceProfileOps() []*service.Operation {
	return []*service.Operation{
		iamOp("CreateInstanceProfile", service.Op[wire.CreateInstanceProfileRequest, wire.CreateInstanceProfileResponse]{
			Once: true, Makes: true, Check: func(in *wire.CreateInstanceProfileRequest) error { return resourceTags.check(in.Tags) },
			On: func(r *service.Request, in *wire.CreateInstanceProfileRequest) service.Resource {
				p := fsm.InstanceProfile{Account: r.Principal.Account, Path: pathOr(in.Path), Name: in.InstanceProfileName}
				return service.Resource{ARN: p.ARN()}
			},
			Also: func(in *wire.CreateInstanceProfileRequest) []string {
				return tagAction("iam:TagInstanceProfile", in.Tags)
			},
			Conditions: func(in *wire.CreateInstanceProfileRequest, key string) []string { return tagCondition(in.Tags, key) },
			Params: func(in *wire.CreateInstanceProfileRequest, p *audit.Params) {
				p.OptString("path", in.Path)
				p.String("instanceProfileName", in.InstanceProfileName)
				recordTags(p, in.Tags)
			},
			Write: createInstanceProfile, Repeat: repeatInstanceProfile,
		}),
		iamOp("GetInstanceProfile", service.Op[wire.GetInstanceProfileRequest, wire.GetInstanceProfileResponse]{
			On:     onProfile(func(in *wire.GetInstanceProfileRequest) string { return in.InstanceProfileName }),
			Params: named("instanceProfileName", func(in *wire.GetInstanceProfileRequest) string { return in.InstanceProfileName }),
			Read: func(_ context.Context, r *service.Request, in *wire.GetInstanceProfileRequest) (*wire.GetInstanceProfileResponse, error) {
				p, err := findProfile(r, in.InstanceProfileName)
				if err != nil {
					return nil, err
				}
				shown, err := shownProfile(r, p)
				shown.Tags = shownTags(p.Tags)
				return &wire.GetInstanceProfileResponse{InstanceProfile: &shown}, err
			},
		}),
		iamOp("DeleteInstanceProfile", service.Op[wire.DeleteInstanceProfileRequest, service.None]{
			Once:   true,
			On:     onProfile(func(in *wire.DeleteInstanceProfileRequest) string { return in.InstanceProfileName }),
			Params: named("instanceProfileName", func(in *wire.DeleteInstanceProfileRequest) string { return in.InstanceProfileName }),
			Write: func(_ context.Context, r *service.Request, in *wire.DeleteInstanceProfileRequest) (fsm.Args, *service.None, error) {
				p, err := findProfile(r, in.InstanceProfileName)
				if err != nil {
					return nil, nil, err
				}
				return fsm.DeleteInstanceProfile{Account: p.Account, Name: p.Name}, nil, nil
			},
		}),
		iamOp("ListInstanceProfiles", service.Op[wire.ListInstanceProfilesRequest, wire.ListInstanceProfilesResponse]{
			On: onAll("instance-profile", func(in *wire.ListInstanceProfilesRequest) *string { return in.PathPrefix }),
			Params: func(in *wire.ListInstanceProfilesRequest, p *audit.Params) {
				p.OptString("pathPrefix", in.PathPrefix)
				pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
			},
			Read: func(_ context.Context, r *service.Request, in *wire.ListInstanceProfilesRequest) (*wire.ListInstanceProfilesResponse, error) {
				p := pager{list: "ListInstanceProfiles " + r.Principal.Account + pathOr(in.PathPrefix), marker: in.Marker, maxItems: in.MaxItems}
				page, err := profilePage(r, p, pathOr(in.PathPrefix), allProfiles(r))
				return &wire.ListInstanceProfilesResponse{InstanceProfiles: page.items, IsTruncated: page.truncated, Marker: page.marker}, err
			},
		}),
		iamOp("ListInstanceProfilesForRole", service.Op[wire.ListInstanceProfilesForRoleRequest, wire.ListInstanceProfilesForRoleResponse]{
			On: on(fsm.KindRole, func(in *wire.ListInstanceProfilesForRoleRequest) string { return in.RoleName }),
			Params: func(in *wire.ListInstanceProfilesForRoleRequest, p *audit.Params) {
				p.String("roleName", in.RoleName)
				pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
			},
			Read: func(_ context.Context, r *service.Request, in *wire.ListInstanceProfilesForRoleRequest) (*wire.ListInstanceProfilesForRoleResponse, error) {
				role, err := find(r, fsm.KindRole, in.RoleName)
				if err != nil {
					return nil, err
				}
				page, err := profilePage(r, pager{list: "ListInstanceProfilesForRole " + role.ID, marker: in.Marker, maxItems: in.MaxItems},
					"/", profilesOf(r, role))
				return &wire.ListInstanceProfilesForRoleResponse{InstanceProfiles: page.items, IsTruncated: page.truncated, Marker: page.marker}, err
			},
		}),
		iamOp("AddRoleToInstanceProfile", service.Op[wire.AddRoleToInstanceProfileRequest, service.None]{
			Once: true,
			On:   onProfile(func(in *wire.AddRoleToInstanceProfileRequest) string { return in.InstanceProfileName }),
			Params: func(in *wire.AddRoleToInstanceProfileRequest, p *audit.Params) {
				p.String("instanceProfileName", in.InstanceProfileName)
				p.String("roleName", in.RoleName)
			},
			Write: addRole,
		}),
		iamOp("RemoveRoleFromInstanceProfile", service.Op[wire.RemoveRoleFromInstanceProfileRequest, service.None]{
			Once: true,
			On:   onProfile(func(in *wire.RemoveRoleFromInstanceProfileRequest) string { return in.InstanceProfileName }),
			Params: func(in *wire.RemoveRoleFromInstanceProfileRequest, p *audit.Params) {
				p.String("instanceProfileName", in.InstanceProfileName)
				p.String("roleName", in.RoleName)
			},
			Write: removeRole,
		}),
		iamOp("TagInstanceProfile", service.Op[wire.TagInstanceProfileRequest, service.None]{
			Check:      func(in *wire.TagInstanceProfileRequest) error { return resourceTags.checkAdded(in.Tags) },
			On:         onProfile(func(in *wire.TagInstanceProfileRequest) string { return in.InstanceProfileName }),
			Conditions: func(in *wire.TagInstanceProfileRequest, key string) []string { return tagCondition(in.Tags, key) },
			Params: func(in *wire.TagInstanceProfileRequest, p *audit.Params) {
				p.String("instanceProfileName", in.InstanceProfileName)
				recordTags(p, in.Tags)
			},
			Write: func(_ context.Context, r *service.Request, in *wire.TagInstanceProfileRequest) (fsm.Args, *service.None, error) {
				return updateProfile(r, in.InstanceProfileName, func(p *fsm.InstanceProfile) { p.Tags = resourceTags.with(p.Tags, in.Tags) })
			},
		}),
		iamOp("UntagInstanceProfile", service.Op[wire.UntagInstanceProfileRequest, service.None]{
			On: onProfile(func(in *wire.UntagInstanceProfileRequest) string { return in.InstanceProfileName }),
			Conditions: func(in *wire.UntagInstanceProfileRequest, key string) []string {
				return untagCondition(in.TagKeys, key)
			},
			Params: func(in *wire.UntagInstanceProfileRequest, p *audit.Params) {
				p.String("instanceProfileName", in.InstanceProfileName)
				p.Strings("tagKeys", in.TagKeys)
			},
			Write: func(_ context.Context, r *service.Request, in *wire.UntagInstanceProfileRequest) (fsm.Args, *service.None, error) {
				return updateProfile(r, in.InstanceProfileName, func(p *fsm.InstanceProfile) { p.Tags = resourceTags.without(p.Tags, in.TagKeys) })
			},
		}),
		iamOp("ListInstanceProfileTags", service.Op[wire.ListInstanceProfileTagsRequest, wire.ListInstanceProfileTagsResponse]{
			On: onProfile(func(in *wire.ListInstanceProfileTagsRequest) string { return in.InstanceProfileName }),
			Params: func(in *wire.ListInstanceProfileTagsRequest, p *audit.Params) {
				p.String("instanceProfileName", in.InstanceProfileName)
				pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
			},
			Read: func(_ context.Context, r *service.Request, in *wire.ListInstanceProfileTagsRequest) (*wire.ListInstanceProfileTagsResponse, error) {
				p, err := findProfile(r, in.InstanceProfileName)
				if err != nil {
					return nil, err
				}
				page, err := tagPage(pager{list: "ListInstanceProfileTags " + p.ID, marker: in.Marker, maxItems: in.MaxItems}, p.Tags)
				return &wire.ListInstanceProfileTagsResponse{Tags: page.items, IsTruncated: page.truncated, Marker: page.marker}, err
			},
		}),
	}
}

// onProfile is the resource of calls on one instance profile, which need not exist.
func onProfile[In any](name func(*In) string) resource[In] {
	return func(r *service.Request, in *In) service.Resource {
		shown := "instance profile " + name(in)
		p, ok := r.View.InstanceProfile(r.Principal.Account, name(in))
		if !ok {
			p = &fsm.InstanceProfile{Account: r.Principal.Account, Path: "/", Name: name(in)}
		}
		return service.Resource{ARN: p.ARN(), Shown: shown, Missing: !ok, Tags: p.Tags}
	}
}

// findProfile returns the account's instance profile of a name. Errors: NoSuchEntity.
func findProfile(r *service.Request, name string) (*fsm.InstanceProfile, error) {
	p, ok := r.View.InstanceProfile(r.Principal.Account, name)
	if !ok {
		return nil, noSuch("Instance Profile " + name + " cannot be found.")
	}
	return p, nil
}

// updateProfile changes an instance profile of the account.
func updateProfile(r *service.Request, name string, change func(*fsm.InstanceProfile)) (fsm.Args, *service.None, error) {
	p, err := findProfile(r, name)
	if err != nil {
		return nil, nil, err
	}
	next := *p
	next.ModIndex = 0
	change(&next)
	return fsm.SetInstanceProfile{Profile: next}, nil, nil
}

func createInstanceProfile(
	_ context.Context, r *service.Request, in *wire.CreateInstanceProfileRequest,
) (fsm.Args, *wire.CreateInstanceProfileResponse, error) {
	p := fsm.InstanceProfile{
		ID: service.NewUniqueID("AIPA"), Account: r.Principal.Account, Name: in.InstanceProfileName,
		Path: pathOr(in.Path), Created: r.Now, Tags: resourceTags.with(nil, in.Tags),
	}
	out, err := createdProfile(r, &p)
	return fsm.CreateInstanceProfile{Profile: p}, out, err
}

func repeatInstanceProfile(r *service.Request, once *fsm.IdempotencyRecord) (*wire.CreateInstanceProfileResponse, error) {
	if len(once.IDs) != 2 {
		return nil, fmt.Errorf("kmsd: exactly-once entry of CreateInstanceProfile has %d parts", len(once.IDs))
	}
	p, err := findProfile(r, once.IDs[1])
	if err == nil && p.ID != once.IDs[0] {
		err = noSuch("Instance Profile " + p.Name + " cannot be found.")
	}
	if err != nil {
		return nil, err
	}
	return createdProfile(r, p)
}

// createdProfile builds the response for a new instance profile and adds it to the audit record.
func createdProfile(r *service.Request, p *fsm.InstanceProfile) (*wire.CreateInstanceProfileResponse, error) {
	r.Record.ResponseElements.Object("instanceProfile", func(e *audit.Params) {
		e.String("path", p.Path)
		e.String("instanceProfileName", p.Name)
		e.String("instanceProfileId", p.ID)
		e.String("arn", p.ARN())
		e.Time("createDate", p.Created)
	})
	shown, err := shownProfile(r, p)
	shown.Tags = shownTags(p.Tags)
	return &wire.CreateInstanceProfileResponse{InstanceProfile: &shown}, err
}

// shownProfile is an instance profile as lists show it: without its tags (AWS IAM:
// ListInstanceProfiles).
func shownProfile(r *service.Request, p *fsm.InstanceProfile) (wire.InstanceProfile, error) {
	out := wire.InstanceProfile{
		Path: p.Path, InstanceProfileName: p.Name, InstanceProfileId: p.ID, Arn: p.ARN(), CreateDate: at(p.Created), Roles: []wire.Role{},
	}
	if i, ok := r.View.Identity(p.Role); ok {
		role, err := shownRole(r, i, storedTrustPolicy(r, i))
		if err != nil {
			return out, err
		}
		role.Description, role.MaxSessionDuration = nil, nil
		out.Roles = append(out.Roles, *role)
	}
	return out, nil
}

func allProfiles(r *service.Request) source[*fsm.InstanceProfile] {
	return func(after string, limit int) ([]*fsm.InstanceProfile, bool) {
		return r.View.InstanceProfiles(r.Principal.Account, after, limit)
	}
}

func profilesOf(r *service.Request, role *fsm.Identity) source[*fsm.InstanceProfile] {
	return func(after string, limit int) ([]*fsm.InstanceProfile, bool) {
		return r.View.InstanceProfilesOf(role.ID, after, limit)
	}
}

func profileKey(p *fsm.InstanceProfile) string { return strings.ToLower(p.Name) }

// profilePage lists instance profiles whose path starts with prefix.
func profilePage(r *service.Request, p pager, prefix string, next source[*fsm.InstanceProfile]) (listed[wire.InstanceProfile], error) {
	var failed error
	under := func(p *fsm.InstanceProfile) bool { return strings.HasPrefix(p.Path, prefix) }
	page, err := scan(p, next, profileKey, under, func(p *fsm.InstanceProfile) wire.InstanceProfile {
		shown, err := shownProfile(r, p)
		if err != nil {
			failed = err
		}
		return shown
	})
	if err == nil {
		err = failed
	}
	return page, err
}

// rolesPerProfile is a quota that no setting changes (AWS IAM: AddRoleToInstanceProfile).
const rolesPerProfile = 1

func addRole(_ context.Context, r *service.Request, in *wire.AddRoleToInstanceProfileRequest) (fsm.Args, *service.None, error) {
	p, err := findProfile(r, in.InstanceProfileName)
	if err != nil {
		return nil, nil, err
	}
	role, err := find(r, fsm.KindRole, in.RoleName)
	if err == nil {
		err = r.AuthorizePass(role, "ec2.amazonaws.com")
	}
	if err == nil && p.Role != "" {
		err = &awstypes.Error{
			Code: awstypes.CodeEntityLimitExceeded, Message: fmt.Sprint("Cannot exceed quota for InstanceSessionsPerInstanceProfile: ", rolesPerProfile),
		}
	}
	if err != nil {
		return nil, nil, err
	}
	return updateProfile(r, p.Name, func(p *fsm.InstanceProfile) { p.Role = role.ID })
}

func removeRole(_ context.Context, r *service.Request, in *wire.RemoveRoleFromInstanceProfileRequest) (fsm.Args, *service.None, error) {
	p, err := findProfile(r, in.InstanceProfileName)
	if err != nil {
		return nil, nil, err
	}
	role, err := find(r, fsm.KindRole, in.RoleName)
	if err == nil && p.Role != role.ID {
		err = noSuch("The role with name " + in.RoleName + " cannot be found.")
	}
	if err != nil {
		return nil, nil, err
	}
	return updateProfile(r, p.Name, func(p *fsm.InstanceProfile) { p.Role = "" })
}
