package iamapi

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

const generateAccessed = "GenerateServiceLastAccessedDetails"

// lastAccessedOps returns the operations that report which services a user, group, role or policy
// can call, and when it last did. A report is generated when it is fetched.
func lastAccessedOps() []*service.Operation {
	return []*service.Operation{
		iamOp(generateAccessed, service.Op[wire.GenerateServiceLastAccessedDetailsRequest, wire.GenerateServiceLastAccessedDetailsResponse]{
			On: func(r *service.Request, in *wire.GenerateServiceLastAccessedDetailsRequest) service.Resource {
				res := service.Resource{ARN: in.Arn}
				if d, err := detailOf(r, in.Arn); err == nil {
					res.Tags = d.tags()
				}
				return res
			},
			Params: func(in *wire.GenerateServiceLastAccessedDetailsRequest, p *audit.Params) {
				p.String("arn", in.Arn)
				p.OptString("granularity", nonEmpty(in.Granularity))
			},
			Read: func(
				_ context.Context, r *service.Request, in *wire.GenerateServiceLastAccessedDetailsRequest,
			) (*wire.GenerateServiceLastAccessedDetailsResponse, error) {
				d, err := detailOf(r, in.Arn)
				if err == nil {
					_, err = accessors(r, d)
				}
				if err != nil {
					return nil, err
				}
				id, err := accessJob{of: d.id(), actions: in.Granularity == actionLevel, created: r.Now}.id()
				return &wire.GenerateServiceLastAccessedDetailsResponse{JobId: &id}, err
			},
		}),
		iamOp("GetServiceLastAccessedDetails", service.Op[wire.GetServiceLastAccessedDetailsRequest, wire.GetServiceLastAccessedDetailsResponse]{
			Params: func(in *wire.GetServiceLastAccessedDetailsRequest, p *audit.Params) {
				p.String("jobId", in.JobId)
				pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
			},
			Read: getServiceLastAccessedDetails,
		}),
		iamOp("GetServiceLastAccessedDetailsWithEntities",
			service.Op[wire.GetServiceLastAccessedDetailsWithEntitiesRequest, wire.GetServiceLastAccessedDetailsWithEntitiesResponse]{
				Params: func(in *wire.GetServiceLastAccessedDetailsWithEntitiesRequest, p *audit.Params) {
					p.String("jobId", in.JobId)
					p.String("serviceNamespace", in.ServiceNamespace)
					pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
				},
				Read: getAccessingEntities,
			}),
	}
}

// detailOf finds a user, group, role or managed policy by its ARN. Errors: InvalidInput,
// NoSuchEntity, AccessDenied.
func detailOf(r *service.Request, arn string) (detail, error) {
	if parsed, _ := awstypes.ParseARN(arn); strings.HasPrefix(parsed.Resource, "policy/") {
		p, err := managedPolicy(r, arn)
		return detail{policy: p}, err
	}
	i, err := principal(r, arn)
	return detail{identity: i}, err
}

func (d detail) id() string {
	if d.identity != nil {
		return d.identity.ID
	}
	return d.policy.ID
}

func (d detail) arn() string {
	if d.identity != nil {
		return d.identity.ARN()
	}
	return d.policy.ARN()
}

func (d detail) tags() []fsm.Tag {
	if d.identity != nil {
		return d.identity.Tags
	}
	return d.policy.Tags
}

// texts returns the policy documents that determine which services can be called.
func (d detail) texts(r *service.Request) []string {
	if d.policy != nil {
		version, _ := d.policy.Version(d.policy.Default)
		return []string{versionText(r, d.policy, version)}
	}
	return policyTexts(heldPolicies(r, d.identity))
}

// maxAccessors limits the users and roles that a report covers, so that one call cannot take too
// much of a node's CPU time.
const maxAccessors = 5000

// accessors returns the users and roles that get permissions from d: the user or role itself, the
// members of a group, or the identities that have a policy directly or through a group. Errors:
// InvalidInput if there are too many.
func accessors(r *service.Request, d detail) (out []*fsm.Identity, err error) {
	seen := map[string]bool{}
	add := func(found []*fsm.Identity) {
		for _, i := range found {
			if i.Kind != fsm.KindGroup && !seen[i.ID] {
				seen[i.ID] = true
				out = append(out, i)
			}
		}
	}
	holders, more := []*fsm.Identity{d.identity}, false
	if d.policy != nil {
		holders, more = r.View.PolicyEntities(r.Principal.Account, d.policy.ARN(), false, "", maxAccessors)
	}
	add(holders)
	for _, i := range holders {
		if i.Kind == fsm.KindGroup && !more && len(out) <= maxAccessors {
			var members []*fsm.Identity
			members, more = r.View.GroupMembers(i.ID, "", maxAccessors)
			add(members)
		}
	}
	if more || len(out) > maxAccessors {
		return nil, invalidInput(fmt.Sprint("The report would cover more than ", maxAccessors, " users and roles."))
	}
	return out, nil
}

// lastAccess returns the last request that a user or role made to a service, or nil if there was
// none within AWS's tracking period.
func lastAccess(r *service.Request, i *fsm.Identity, namespace string) (last *fsm.CredentialUse) {
	credentials := []string{i.ID}
	if i.Kind == fsm.KindUser {
		credentials = nil
		for _, k := range r.View.AccessKeys(i.Account, awstypes.PrincipalUser, i.ID) {
			credentials = append(credentials, k.ID)
		}
	}
	for _, id := range credentials {
		if u := r.LastSignedTo(id, namespace); u != nil && r.Now-u.Time <= roleTracking && (last == nil || u.After(last)) {
			last = u
		}
	}
	return last
}

// reported finds the subject of a job and the identities that may have used it. The job ID is not a
// secret, so the caller must be allowed to start the same job.
func (j accessJob) reported(ctx context.Context, r *service.Request) (d detail, who []*fsm.Identity, err error) {
	if err := r.UseSlowPool(ctx); err != nil {
		return d, nil, err
	}
	if d, err = j.find(r); err != nil {
		return d, nil, err
	}
	if err := r.AuthorizeAlso("iam:"+generateAccessed, d.arn(), d.tags()); err != nil {
		return d, nil, err
	}
	who, err = accessors(r, d)
	return d, who, err
}

func getServiceLastAccessedDetails(
	ctx context.Context, r *service.Request, in *wire.GetServiceLastAccessedDetailsRequest,
) (*wire.GetServiceLastAccessedDetailsResponse, error) {
	j, err := parseAccessJob(in.JobId)
	if err != nil {
		return nil, err
	}
	d, who, err := j.reported(ctx, r)
	if err != nil {
		return nil, err
	}
	var outlines []*iam.Outline
	for _, text := range d.texts(r) {
		o, err := iam.ReadOutline(text)
		if err != nil {
			return nil, fmt.Errorf("reading a stored policy: %w", err)
		}
		outlines = append(outlines, o)
	}
	granted := slices.DeleteFunc(slices.Clone(service.Namespaces), func(n service.Namespace) bool {
		return !slices.ContainsFunc(outlines, func(o *iam.Outline) bool { return o.Grants(n.Name) })
	})
	page, err := pageOf(pager{list: "GetServiceLastAccessedDetails " + in.JobId, marker: in.Marker, maxItems: in.MaxItems}, granted,
		func(n service.Namespace) string { return n.Name }, func(n service.Namespace) wire.ServiceLastAccessed { return accessed(r, n, who) })
	if err != nil {
		return nil, err
	}
	out := &wire.GetServiceLastAccessedDetailsResponse{
		JobStatus: "COMPLETED", JobType: "SERVICE_LEVEL", JobCreationDate: at(j.created), JobCompletionDate: at(j.created),
		ServicesLastAccessed: page.items, IsTruncated: page.truncated, Marker: page.marker,
	}
	if j.actions {
		out.JobType = actionLevel
	}
	return out, nil
}

// accessed reports which identity last called a service, and how many identities have called it.
func accessed(r *service.Request, n service.Namespace, who []*fsm.Identity) wire.ServiceLastAccessed {
	out := wire.ServiceLastAccessed{ServiceName: n.Title, ServiceNamespace: n.Name}
	total, last := 0, (*fsm.CredentialUse)(nil)
	for _, i := range who {
		u := lastAccess(r, i, n.Name)
		if u == nil {
			continue
		}
		total++
		if last == nil || u.After(last) {
			last = u
			out.LastAuthenticated, out.LastAuthenticatedEntity, out.LastAuthenticatedRegion = at(u.Time), new(i.ARN()), &u.Region
		}
	}
	if total > 0 {
		out.TotalAuthenticatedEntities = &total
	}
	return out
}

// getAccessingEntities lists users and roles by the time of their last request, the latest first.
func getAccessingEntities(
	ctx context.Context, r *service.Request, in *wire.GetServiceLastAccessedDetailsWithEntitiesRequest,
) (*wire.GetServiceLastAccessedDetailsWithEntitiesResponse, error) {
	j, err := parseAccessJob(in.JobId)
	if err != nil {
		return nil, err
	}
	_, who, err := j.reported(ctx, r)
	if err != nil {
		return nil, err
	}
	namespace, times := strings.ToLower(in.ServiceNamespace), map[string]int64{}
	for _, i := range who {
		if u := lastAccess(r, i, namespace); u != nil {
			times[i.ID] = u.Time
		}
	}
	cursor := func(i *fsm.Identity) string {
		return fmt.Sprintf("%019d", math.MaxInt64-times[i.ID]) + fsm.PolicyEntityKey(i)
	}
	page, err := pageOf(pager{list: "GetServiceLastAccessedDetailsWithEntities " + in.JobId + namespace, marker: in.Marker, maxItems: in.MaxItems}, who, cursor,
		func(i *fsm.Identity) wire.EntityDetails {
			out := wire.EntityDetails{EntityInfo: &wire.EntityInfo{Arn: i.ARN(), Name: i.Name, Type: strings.ToUpper(nouns[i.Kind]), Id: i.ID, Path: &i.Path}}
			if t := times[i.ID]; t != 0 {
				out.LastAuthenticated = at(t)
			}
			return out
		})
	if err != nil {
		return nil, err
	}
	return &wire.GetServiceLastAccessedDetailsWithEntitiesResponse{
		JobStatus: "COMPLETED", JobCreationDate: at(j.created), JobCompletionDate: at(j.created),
		EntityDetailsList: page.items, IsTruncated: page.truncated, Marker: page.marker,
	}, nil
}

// policyWithID finds a managed policy of the account or of AWS by its unique id.
func policyWithID(r *service.Request, id string) (found *fsm.ManagedPolicy) {
	for _, p := range iam.AWSManagedPolicies() {
		if p.ID == id {
			return awsPolicy(p)
		}
	}
	tally(ownPolicies(r), policyKey, func(p *fsm.ManagedPolicy) {
		if p.ID == id {
			found = p
		}
	})
	return found
}

// find returns the subject of the job. Errors: NoSuchEntity.
func (j accessJob) find(r *service.Request) (detail, error) {
	if i, ok := r.View.Identity(j.of); ok && i.Account == r.Principal.Account {
		return detail{identity: i}, nil
	}
	if p := policyWithID(r, j.of); p != nil {
		return detail{policy: p}, nil
	}
	return detail{}, noSuch("The entity " + j.of + " cannot be found.")
}
