package secretsapi

import (
	"context"
	"crypto/sha256"
	"encoding/json"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

const publicMessage = "You can not attach a resource policy that grants Public access to your secret."

// policyName is the name of a secret's only resource policy.
const policyName = "default"

func checkPolicyName(name *string) error {
	if name != nil && *name != policyName {
		return invalidParameter("You can only change the resource policy named " + policyName + ".")
	}
	return nil
}

var unlocks = service.ResourceTraits{Unlocks: true}

// A newPolicy is a valid resource policy that a call sends.
type newPolicy struct {
	stored   string // names users and roles by their unique IDs
	compiled *iam.Policy
	public   bool
}

func parsePolicy(view *fsm.View, text string) (p newPolicy, err error) {
	malformed := func(what string) (newPolicy, error) {
		return newPolicy{}, &awstypes.Error{Code: awstypes.CodeMalformedPolicy, Message: "This resource policy contains " + what + "."}
	}
	if !json.Valid([]byte(text)) {
		return malformed("invalid JSON text")
	}
	if _, err = iam.ParseNew(text, iam.ResourcePolicy); err == nil {
		p.stored, err = service.BindPolicy(view, text)
	}
	if err == nil {
		p.compiled, err = iam.Parse(p.stored, iam.ResourcePolicy)
	}
	switch {
	case err == iam.ErrInvalidPrincipals: // errors.Is compares codes, which all errors of policies share
		return malformed("an unsupported principal")
	case err != nil:
		return malformed("a syntax error")
	}
	outline, err := iam.ReadOutline(text)
	p.public = err == nil && outline.Public()
	return p, err
}

var putResourcePolicyOp = onSecret("PutResourcePolicy", policyQuota,
	func(in *wire.PutResourcePolicyRequest) string { return in.SecretId },
	service.Op[wire.PutResourcePolicyRequest, wire.PutResourcePolicyResponse]{
		ResourceTraits: unlocks,
		Conditions: func(in *wire.PutResourcePolicyRequest, key string) []string {
			return policyConditions(key, in.BlockPublicPolicy)
		},
		Params: func(in *wire.PutResourcePolicyRequest, p *audit.Params) {
			p.String("resourcePolicy", in.ResourcePolicy)
			p.OptString("policyName", in.PolicyName)
			p.OptBool("blockPublicPolicy", in.BlockPublicPolicy)
		},
		Check: func(in *wire.PutResourcePolicyRequest) error { return checkPolicyName(in.PolicyName) },
		Write: putResourcePolicy,
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.PutResourcePolicyResponse, error) {
			arn, name, _ := applied(r, once)
			return &wire.PutResourcePolicyResponse{ARN: arn, Name: name, PolicyName: new(policyName)}, nil
		},
	})

func policyConditions(key string, blockPublic *bool) []string {
	if key != keyBlockPublicPolicy {
		return nil
	}
	return boolValues(blockPublic)
}

func putResourcePolicy(_ context.Context, r *service.Request, in *wire.PutResourcePolicyRequest) (fsm.Args, *wire.PutResourcePolicyResponse, error) {
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	policy, err := parsePolicy(r.View, in.ResourcePolicy)
	if err != nil {
		return nil, nil, err
	}
	if policy.public && value(in.BlockPublicPolicy) {
		return nil, nil, &awstypes.Error{Code: "PublicPolicyException", Message: publicMessage}
	}
	c.Policy = policy.stored
	c.Secret.PolicyHash, c.Secret.PolicySize = sha256.Sum256([]byte(c.Policy)), len(c.Policy)
	return c.policyCommand(), &wire.PutResourcePolicyResponse{ARN: &r.Resource.ARN, Name: &c.Secret.Name, PolicyName: new(policyName)}, nil
}

var deleteResourcePolicyOp = onSecret("DeleteResourcePolicy", policyQuota,
	func(in *wire.DeleteResourcePolicyRequest) string { return in.SecretId },
	service.Op[wire.DeleteResourcePolicyRequest, wire.DeleteResourcePolicyResponse]{
		ResourceTraits: unlocks,
		Check:          func(in *wire.DeleteResourcePolicyRequest) error { return checkPolicyName(in.PolicyName) },
		Params:         func(in *wire.DeleteResourcePolicyRequest, p *audit.Params) { p.OptString("policyName", in.PolicyName) },
		Write:          deleteResourcePolicy,
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.DeleteResourcePolicyResponse, error) {
			arn, name, _ := applied(r, once)
			return &wire.DeleteResourcePolicyResponse{ARN: arn, Name: name, PolicyName: new(policyName)}, nil
		},
	})

func deleteResourcePolicy(_ context.Context, r *service.Request, _ *wire.DeleteResourcePolicyRequest) (fsm.Args, *wire.DeleteResourcePolicyResponse, error) {
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	c.Secret.PolicyHash, c.Secret.PolicySize = [32]byte{}, 0
	return c.command(), &wire.DeleteResourcePolicyResponse{ARN: &r.Resource.ARN, Name: &c.Secret.Name, PolicyName: new(policyName)}, nil
}

var getResourcePolicyOp = onSecret("GetResourcePolicy", policyQuota,
	func(in *wire.GetResourcePolicyRequest) string { return in.SecretId },
	service.Op[wire.GetResourcePolicyRequest, wire.GetResourcePolicyResponse]{
		ResourceTraits: unlocks,
		Params:         func(in *wire.GetResourcePolicyRequest, p *audit.Params) { p.OptString("policyName", in.PolicyName) },
		Read:           getResourcePolicy,
	})

func getResourcePolicy(_ context.Context, r *service.Request, in *wire.GetResourcePolicyRequest) (*wire.GetResourcePolicyResponse, error) {
	s := secretOf(r)
	if s.Deleted != 0 {
		return nil, errDeleted
	}
	if checkPolicyName(in.PolicyName) != nil {
		return nil, notFound("Secrets Manager can't find the specified resource policy.")
	}
	out := &wire.GetResourcePolicyResponse{ARN: new(r.Resource.ARN), Name: &s.Name, PolicyName: new(policyName)}
	stored, ok := r.View.PolicyText(s.PolicyHash)
	if !ok {
		return out, nil
	}
	text, err := service.ShowPolicy(r.View, stored)
	out.ResourcePolicy = new(reformat(text))
	return out, err
}

var listResourcePoliciesOp = onSecret("ListResourcePolicies", policyQuota,
	func(in *wire.ListResourcePoliciesRequest) string { return in.SecretId },
	service.Op[wire.ListResourcePoliciesRequest, wire.ListResourcePoliciesResponse]{
		ResourceTraits: unlocks,
		Params: func(in *wire.ListResourcePoliciesRequest, p *audit.Params) {
			pageParams(in.MaxResults, in.NextToken, p)
		},
		Read: listResourcePolicies,
	})

func listResourcePolicies(_ context.Context, r *service.Request, in *wire.ListResourcePoliciesRequest) (*wire.ListResourcePoliciesResponse, error) {
	list := []wire.ResourcePolicySummary{}
	switch s := secretOf(r); {
	case s.Deleted != 0:
		return nil, errDeleted
	case in.NextToken != nil:
		return nil, errInvalidToken
	case s.PolicyHash != [32]byte{}:
		list = append(list, wire.ResourcePolicySummary{PolicyName: new(policyName)})
	}
	return &wire.ListResourcePoliciesResponse{ResourcePolicies: list}, nil
}
