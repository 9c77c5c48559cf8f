package secretsapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var validateResourcePolicyOp = operation("ValidateResourcePolicy", policyQuota,
	service.Op[wire.ValidateResourcePolicyRequest, wire.ValidateResourcePolicyResponse]{
		Type: secrets, CrossAccount: true,
		On: func(r *service.Request, in *wire.ValidateResourcePolicyRequest) service.Resource {
			if in.SecretId == nil {
				return service.Resource{ARN: "*"}
			}
			return find(r, *in.SecretId)
		},
		Also: func(*wire.ValidateResourcePolicyRequest) []string { return []string{action("PutResourcePolicy")} },
		Check: func(in *wire.ValidateResourcePolicyRequest) error {
			if in.SecretId == nil {
				return nil
			}
			return checkSecretID(*in.SecretId)
		},
		Params: func(in *wire.ValidateResourcePolicyRequest, p *audit.Params) {
			p.OptString("secretId", in.SecretId)
			p.String("resourcePolicy", in.ResourcePolicy)
		},
		Read: validateResourcePolicy,
	})

func validateResourcePolicy(_ context.Context, r *service.Request, in *wire.ValidateResourcePolicyRequest) (*wire.ValidateResourcePolicyResponse, error) {
	if s := secretOf(r); s != nil && s.Deleted != 0 {
		return nil, errDeleted
	}
	policy, err := parsePolicy(r.View, in.ResourcePolicy)
	if err != nil {
		return nil, err
	}
	failed := []wire.ValidationErrorsEntry{}
	if policy.public {
		failed = append(failed, wire.ValidationErrorsEntry{CheckName: new("BlockPublicPolicyCheck"), ErrorMessage: new(publicMessage)})
	}
	_, err = r.Authorize(service.Permission{
		Action: action("PutResourcePolicy"), Type: secrets, CrossAccount: true,
		Resource: r.Resource, Policy: policy.compiled,
	})
	switch {
	case isDenial(err):
		failed = append(failed, wire.ValidationErrorsEntry{
			CheckName:    new("LockOutCheck"),
			ErrorMessage: new("Your requested changes will not allow you to manage this secret in the future."),
		})
	case err != nil:
		return nil, err
	}
	return &wire.ValidateResourcePolicyResponse{PolicyValidationPassed: new(len(failed) == 0), ValidationErrors: failed}, nil
}
