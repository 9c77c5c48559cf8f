package trailapi

import (
	"context"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// A page of dependents ends at either limit.
const (
	resourcesPerPage = 10_000
	timePerPage      = time.Second
)

const hiddenResources = "More may depend on them, because you may not list or read some of the account's keys, secrets, parameters or roles."

// A resource was examined for what depends on the person.
type resource struct {
	arn     string
	effects []string
	shares  []admin.HeldShare
}

// resourceKinds has the operation that lists each kind, and a function that examines those after a position.
// Each decides the caller's permission before it looks at a resource, so that hiddenResources reveals nothing.
var resourceKinds = []struct {
	service, operation string
	examine            func(x *examiner, region, after string) iter.Seq2[string, resource]
}{
	{"kms", "ListKeys", (*examiner).keys},
	{"secretsmanager", "ListSecrets", (*examiner).secrets},
	{"ssm", "DescribeParameters", (*examiner).parameters},
	{"iam", "ListRoles", (*examiner).roles},
}

// dependents lists what stops working or stops applying without the person, according to the current state.
func (d *departure) dependents(ctx context.Context) (done bool, err error) {
	if isRoot(d.r, d.who) { // it cannot be deleted
		return true, nil
	}
	if err := d.findUserARN(ctx); err != nil {
		return false, err
	}
	began := time.Now()
	examined := 0
	var size service.PageLimit
	x := newExaminer(d)
	for position, found := range x.resources {
		d.r.View.ForgetReads()
		fits := true
		for _, effect := range found.effects {
			dependent := admin.PersonDependent{ARN: found.arn, Alias: x.aliasOf(found.arn), Effect: effect}
			fits = size.Take(dependent)
			d.out.Dependents = append(d.out.Dependents, dependent)
		}
		for _, share := range found.shares {
			fits = size.Take(share)
			d.out.Shares = append(d.out.Shares, share)
		}
		examined++
		if !fits || examined == resourcesPerPage || time.Since(began) > timePerPage {
			position.Owned = d.at.Owned
			d.at = position
			return false, nil
		}
	}
	return true, nil
}

// resources yields the resources that follow the report's position, each with its own.
func (x *examiner) resources(yield func(reportPosition, resource) bool) {
	start := x.at
	for i, kind := range resourceKinds {
		if x.onlyShares && kind.service != "kms" {
			continue
		}
		mayList := x.mayList(kind.service, kind.operation)
		for _, region := range x.regions(kind.service) {
			at := start
			switch {
			case i < start.Kind, i == start.Kind && region < start.Region:
				continue
			case !x.visible(mayList(region)):
				continue
			case i != start.Kind || region != start.Region:
				at = reportPosition{Part: start.Part, Names: start.Names, Kind: i, Region: region}
			}
			for after, found := range kind.examine(x, region, at.After) {
				at.After = after
				if !yield(at, found) {
					return
				}
			}
		}
	}
}

func (x *examiner) mayList(serviceName, operation string) func(region string) bool {
	if serviceName != "iam" {
		return x.r.Permission(serviceName, operation).ByRegion()
	}
	return func(region string) bool {
		allRoles := service.Resource{ARN: "arn:" + awstypes.Partition + ":iam::" + x.account + ":role/"}
		_, err := x.r.Authorize(service.Permission{Action: "iam:" + operation, Region: region, Resource: allRoles})
		return err == nil
	}
}

// regions returns the sorted Regions in which the account may have resources of a service.
func (x *examiner) regions(serviceName string) (regions []string) {
	switch serviceName {
	case "iam":
		return []string{audit.GlobalRegion}
	case "kms":
		return x.r.View.AccountRegions(x.account)
	}
	for _, owner := range x.r.View.ValueOwners() {
		if owner.Account == x.account {
			regions = append(regions, owner.Region)
		}
	}
	return regions
}

// visible returns its argument, and notes if the report lacks something.
func (x *examiner) visible(allowed bool) bool {
	switch {
	case allowed:
	case x.onlyShares:
		x.notChecked(hiddenShares)
	case x.onlyReferences:
		x.notChecked(hiddenReferences)
	default:
		x.notChecked(hiddenResources)
	}
	return allowed
}

func (x *examiner) secrets(region, after string) iter.Seq2[string, resource] {
	return func(yield func(string, resource) bool) {
		for position, s := range x.r.View.Secrets(x.account, region, fsm.SecretsByName, after, false) {
			if position == after {
				continue
			}
			found := x.withPolicy(s.ARN(), "secretsmanager:GetResourcePolicy", s.PolicyHash)
			if x.who.Subject == nil && !x.onlyReferences && x.visible(x.maySearch(region)) { // the log says who scheduled it
				found.effects = append(found.effects, x.rotationEffects(s)...)
			}
			if !yield(position, found) {
				return
			}
		}
	}
}

func (x *examiner) rotationEffects(s *fsm.Secret) []string {
	rotates := s.Rotation != nil && s.Rotation.Enabled && s.Primary == "" && s.Deleted == 0
	if !rotates {
		return nil
	}
	switch caller := service.DelegatedBy(s.Rotation.Caller); {
	case x.hasID(caller):
		return []string{effectRotation}
	case x.isMember(caller):
		return []string{effectMemberRotation}
	}
	return nil
}

func (x *examiner) parameters(region, after string) iter.Seq2[string, resource] {
	return func(yield func(string, resource) bool) {
		for p := range x.r.View.Parameters(x.account, region, "", after) {
			found := resource{}
			if p.Advanced { // no others have policies
				found = x.withPolicy(p.ARN(), "ssm:GetResourcePolicies", p.Share.Hash)
			}
			if !yield(p.Path, found) {
				return
			}
		}
	}
}

// roles needs no further permission, because ListRoles returns the trust policies.
func (x *examiner) roles(_, after string) iter.Seq2[string, resource] {
	return func(yield func(string, resource) bool) {
		roles, _ := x.r.View.Identities(x.account, fsm.KindRole, after, math.MaxInt32)
		for _, role := range roles {
			if !yield(strings.ToLower(role.Name), resource{arn: role.ARN(), effects: x.policyEffects(role.Trust)}) {
				return
			}
		}
	}
}

// withPolicy examines a resource's policy, if the caller has the action that returns it.
func (x *examiner) withPolicy(arn, action string, policy [32]byte) resource {
	if !x.visible(x.r.May(action, arn)) {
		return resource{arn: arn}
	}
	return resource{arn: arn, effects: slices.Clone(x.policyEffects(policy))}
}
