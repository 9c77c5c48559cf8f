package kmsapi

import (
	"context"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

const (
	// policyName is the name of a key's only policy.
	policyName = "default"
	// sharedPolicy is the name of the policy that AWS RAM creates in AWS.
	sharedPolicy = "AWS_RAM"
)

func checkPolicyName(name *string) error {
	if name != nil && *name != policyName {
		return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "No such policy exists"}
	}
	return nil
}

func getKeyPolicy(_ context.Context, r *service.Request, in *wire.GetKeyPolicyRequest) (*wire.GetKeyPolicyResponse, error) {
	if err := checkPolicyName(in.PolicyName); err != nil {
		return nil, err
	}
	stored, ok := r.View.PolicyText(r.Keys[0].PolicyHash)
	if !ok {
		panic("kmsd: key without a policy")
	}
	policy, err := service.ShowPolicy(r.View, stored)
	if err != nil {
		return nil, err
	}
	return &wire.GetKeyPolicyResponse{Policy: &policy, PolicyName: new(policyName)}, nil
}

// listKeyPolicies returns the only name. There is never a second page, so a marker has no
// effect.
func listKeyPolicies(context.Context, *service.Request, *wire.ListKeyPoliciesRequest) (*wire.ListKeyPoliciesResponse, error) {
	return &wire.ListKeyPoliciesResponse{PolicyNames: []string{policyName}, Truncated: new(false)}, nil
}

func putKeyPolicy(_ context.Context, r *service.Request, in *wire.PutKeyPolicyRequest) (fsm.Args, *service.None, error) {
	if text(in.PolicyName) == sharedPolicy {
		return nil, nil, invalid("The AWS_RAM policy can only be managed by the RAM service")
	}
	if err := checkPolicyName(in.PolicyName); err != nil {
		return nil, nil, err
	}
	key := &r.Keys[0]
	policy, err := r.NewKeyPolicy(key, in.Policy, isTrue(in.BypassPolicyLockoutSafetyCheck))
	if err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("keyId", key.ARN)
	return fsm.PutKeyPolicy{Account: key.Account, Region: key.Region, KeyID: key.ID, Policy: policy}, nil, nil
}
