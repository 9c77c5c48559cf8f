package service

import (
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Resource is what an action is authorized on: a key, an IAM entity, the cluster, "*", or a
// resource of a ResourceType. Every decision is made on one.
type Resource struct {
	// ARN is what policies are matched against. For a missing resource it is the ARN that the
	// resource would have.
	ARN string
	// Shown is the name that denials use. It defaults to the ARN.
	Shown string
	// Missing is set if the resource does not exist. A retry of the call that deleted it is then
	// still allowed.
	Missing bool
	// Tags are the values of aws:ResourceTag, and of ResourceTag with the service's own prefix.
	Tags []fsm.Tag
	// NewTags replace Tags in a call that creates the resource.
	NewTags []fsm.Tag
	// Origins is iam.Request.Origins.
	Origins string
	// Policy is the SHA-256 hash of the resource policy, whose text is in the View. It is zero if
	// there is none. Only resources with a ResourceType can have one.
	Policy [32]byte
	// Conditions returns the values of the service's condition keys that describe the resource, by
	// their names in lower case. It may be nil.
	Conditions func(key string) []string
	// Requested is like Conditions, for keys that depend on both the parameters and the state. It also
	// applies if the resource is missing or being created.
	Requested func(key string) []string
	// Record is the resource's record, for the handler.
	Record any
	// ModIndex is the log index of the record's latest change. Only Confidential operations need it.
	ModIndex uint64

	typ          *ResourceType // nil for IAM entities, the cluster and "*"
	owner        string        // the owning account; empty means the caller's
	region       string        // where the action is authorized; empty means the call's Region
	crossAccount bool          // callers of other accounts can be allowed
	unnamed      bool          // denials do not name the resource
	key          *Key          // set for a key, whose tags and attributes are read on demand
}

// A ResourceType describes resources that belong to the account in their ARN and can have tags and
// an optional resource policy (iam.AuthorizeResource).
type ResourceType struct {
	// Service is the service's name in ARNs, and the prefix of its condition keys.
	Service string
	// Find looks up a resource by its name in the caller's account, or by its ARN. It must read
	// only Request.View, whose read set becomes the precondition of a write. Of the caller it may use only
	// the account, because Who reuses the result for others.
	Find func(r *Request, name string) Resource
	// NotFound is the error for a missing resource. Only authorized callers of its account get it.
	NotFound *awstypes.Error
	// KeyUse returns the KMS subcall that an action makes on the resource with the given
	// Resource.Record, or nil if it makes none. Only explanations use it. It may be nil.
	KeyUse func(r *Request, record any, action string) *KeyUse
	// Obstacle returns admin.ExplainResponse.Obstacle for the state of the resource itself, or "". r is the call that
	// asks, whose caller must be allowed to know that state. It may be nil.
	Obstacle func(r *Request, record any, action string) string
	// SharingPolicy is set if an Allow in the resource policy counts only for CrossAccount operations,
	// even for the owner's principals. A Deny always counts.
	SharingPolicy bool

	policyKind PolicyKind // zero means KindResource
}

// The built-in resources that must have a policy. Keys are resolved by KeyRule, and roles by STS.
var (
	keyType  = &ResourceType{Service: kmsService, policyKind: KindKey}
	roleType = &ResourceType{Service: iamService, policyKind: KindTrust}
)

const iamService = "iam"

// ResourceTraits say what kind of resource Op.On returns. Op embeds them.
type ResourceTraits struct {
	// Type is nil for resources such as IAM entities. Only identity policies govern those, the
	// audit record does not list them, and handlers report missing ones.
	Type *ResourceType
	// CrossAccount is set if a resource policy can allow callers of other accounts.
	CrossAccount bool
	// Optional is set if the handler also runs for a missing resource. Traits.Makes implies it.
	Optional bool
	// Unlocks is set for the operations that manage the resource policy. That policy does not apply to
	// the owner's root user, so that no policy can lock the account out for good.
	Unlocks bool
}

// ByName returns Op.On for a call that gives the name or the ARN of a resource of the operation's
// Type. Denials show another account's resource only as the call named it, so they do not reveal
// the rest of its ARN.
func ByName[In any](name func(*In) string) func(*Request, *In) Resource {
	return func(r *Request, in *In) Resource { return r.op.on.Type.LookUp(r, name(in)) }
}

// LookUp is like Find, and limits what denials show as ByName does.
func (t *ResourceType) LookUp(r *Request, name string) Resource {
	res := t.Find(r, name)
	if ownerOf(res.ARN) != r.Principal.Account {
		res.Shown = name
	}
	return res
}

// complete is like apply, for the resource that the call names. An existing resource has no influence
// on a call that would create one with the same name.
func (t *ResourceTraits) complete(r *Request, res Resource) Resource {
	res = t.apply(r, res)
	if t.Type != nil && r.op.Makes {
		res.Tags, res.Policy, res.Conditions = res.NewTags, [32]byte{}, nil
	}
	return res
}

// apply adds what the traits say about a resource that was just resolved. The resources of a closed
// account count as missing.
func (t *ResourceTraits) apply(r *Request, res Resource) Resource {
	if t.Type == nil {
		res.Policy = [32]byte{}
		return res
	}
	res.typ, res.owner, res.crossAccount = t.Type, ownerOf(res.ARN), t.CrossAccount
	if !res.ownedBy(r.Principal.Account) && !accountActive(r.View, res.owner) {
		res.Missing, res.Record = true, nil
	}
	if res.Missing {
		res.Tags, res.Policy, res.Conditions = nil, [32]byte{}, nil
	}
	if t.Unlocks && r.Principal.Type == awstypes.PrincipalRoot && res.ownedBy(r.Principal.Account) {
		res.Policy = [32]byte{}
	}
	return res
}

// requires reports whether a call of the operation fails because the resource is missing.
func (t *ResourceTraits) requires(op *Operation, res *Resource) bool {
	return res.Missing && t.Type != nil && !t.Optional && !op.Makes
}

// ownerOf returns the account in an ARN, or "" if there is none.
func ownerOf(arn string) string {
	parts, _ := awstypes.ParseARN(arn)
	return parts.Account
}

func (res *Resource) ownedBy(account string) bool { return res.owner == "" || res.owner == account }

// service returns the prefix of the condition keys that describe the resource.
func (res *Resource) service() string {
	if res.typ == nil {
		return iamService
	}
	return res.typ.Service
}

// policyKind returns the rules that the resource's policy follows.
func (res *Resource) policyKind() PolicyKind {
	if res.typ == nil || res.typ.policyKind == 0 {
		return KindResource
	}
	return res.typ.policyKind
}

// resource returns an existing or planned key as a Resource.
func (k *Key) resource() Resource {
	return Resource{ARN: k.Key.ARN(), Policy: k.PolicyHash, typ: keyType, owner: k.Account, region: k.Region, key: k}
}

// IdentityResource returns a user, group or role of the caller's account as a Resource. Its
// permissions boundary is a condition key if the operation is Bounded.
func (r *Request) IdentityResource(i *fsm.Identity) Resource {
	res := Resource{ARN: i.ARN(), Tags: i.Tags}
	if r.op.Bounded {
		res.Conditions = boundaryConditions(i.Boundary)
	}
	return res
}

func boundaryConditions(boundary string) func(key string) []string {
	return func(key string) []string {
		if key != "iam:permissionsboundary" {
			return nil
		}
		return optionalValue(boundary)
	}
}

// RequestTags returns the values of aws:TagKeys or aws:RequestTag/<name> for a call that sets tags,
// and nil for other condition keys. pair returns a tag's key and value.
func RequestTags[T any](tags []T, key string, pair func(*T) (name, value string)) []string {
	if name, ok := strings.CutPrefix(key, "aws:requesttag/"); ok {
		return ValuesIgnoringCase(tags, name, pair)
	}
	if key != "aws:tagkeys" {
		return nil
	}
	names := make([]string, len(tags))
	for i := range tags {
		names[i], _ = pair(&tags[i])
	}
	return names
}
