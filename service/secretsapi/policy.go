package secretsapi

import (
	"context"
	"crypto/sha256"
	"encoding/json"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

const publicMessage = "You can not attach a resource policy that grants Public access to your secret."

var unlocks = service.ResourceTraits{Unlocks: true}

// A newPolicy is a valid resource policy that a call sends.
type newPolicy struct {
	stored   string // names users and roles by their unique IDs
	compiled *iam.Policy
	public   bool
}

func parsePolicy(view *fsm.View, text string) (p newPolicy, err error) {
	malformed := func(what string) (newPolicy, error) {
		return newPolicy{}, &kms.Error{Code: kms.CodeMalformedPolicy, Message: "This resource policy contains " + what + "."}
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
			p.OptBool("blockPublicPolicy", in.BlockPublicPolicy)
		},
		Write: putResourcePolicy,
		Repeat: func(r *service.Request, once *fsm.Once) (*wire.PutResourcePolicyResponse, error) {
			arn, name, _ := applied(r, once)
			return &wire.PutResourcePolicyResponse{ARN: arn, Name: name}, nil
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
		return nil, nil, &kms.Error{Code: "PublicPolicyException", Message: publicMessage}
	}
	c.Policy = policy.stored
	c.Secret.PolicyHash, c.Secret.PolicySize = sha256.Sum256([]byte(c.Policy)), len(c.Policy)
	return c.command(), &wire.PutResourcePolicyResponse{ARN: &r.Resource.ARN, Name: &c.Secret.Name}, nil
}

var deleteResourcePolicyOp = onSecret("DeleteResourcePolicy", policyQuota,
	func(in *wire.DeleteResourcePolicyRequest) string { return in.SecretId },
	service.Op[wire.DeleteResourcePolicyRequest, wire.DeleteResourcePolicyResponse]{
		ResourceTraits: unlocks,
		Write:          deleteResourcePolicy,
		Repeat: func(r *service.Request, once *fsm.Once) (*wire.DeleteResourcePolicyResponse, error) {
			arn, name, _ := applied(r, once)
			return &wire.DeleteResourcePolicyResponse{ARN: arn, Name: name}, nil
		},
	})

func deleteResourcePolicy(_ context.Context, r *service.Request, _ *wire.DeleteResourcePolicyRequest) (fsm.Args, *wire.DeleteResourcePolicyResponse, error) {
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	c.Secret.PolicyHash, c.Secret.PolicySize = [32]byte{}, 0
	return c.command(), &wire.DeleteResourcePolicyResponse{ARN: &r.Resource.ARN, Name: &c.Secret.Name}, nil
}

var getResourcePolicyOp = onSecret("GetResourcePolicy", policyQuota,
	func(in *wire.GetResourcePolicyRequest) string { return in.SecretId },
	service.Op[wire.GetResourcePolicyRequest, wire.GetResourcePolicyResponse]{ResourceTraits: unlocks, Read: getResourcePolicy})

func getResourcePolicy(_ context.Context, r *service.Request, _ *wire.GetResourcePolicyRequest) (*wire.GetResourcePolicyResponse, error) {
	s := secretOf(r)
	if s.Deleted != 0 {
		return nil, errDeleted
	}
	out := &wire.GetResourcePolicyResponse{ARN: new(r.Resource.ARN), Name: &s.Name}
	stored, ok := r.View.PolicyText(s.PolicyHash)
	if !ok {
		return out, nil
	}
	text, err := service.ShowPolicy(r.View, stored)
	out.ResourcePolicy = new(reformat(text))
	return out, err
}
