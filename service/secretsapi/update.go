package secretsapi

import (
	"cmp"
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var updateSecretOp = onSecret("UpdateSecret", writeQuota,
	func(in *wire.UpdateSecretRequest) string { return in.SecretId },
	service.Op[wire.UpdateSecretRequest, wire.UpdateSecretResponse]{
		Traits: service.Traits{Confidential: true},
		On: func(r *service.Request, in *wire.UpdateSecretRequest) service.Resource {
			return withKeyARN(r, find(r, in.SecretId), r.Region, in.KmsKeyId)
		},
		Conditions: func(in *wire.UpdateSecretRequest, key string) []string {
			return metadataConditions(key, in.Description, in.KmsKeyId, in.Type)
		},
		Check: func(in *wire.UpdateSecretRequest) error {
			return cmp.Or(checkValue(in.SecretString, in.SecretBinary), checkType(in.Type))
		},
		Params: func(in *wire.UpdateSecretRequest, p *audit.Params) {
			p.OptString("clientRequestToken", in.ClientRequestToken)
			p.OptString("description", in.Description)
			p.OptString("kmsKeyId", in.KmsKeyId)
			p.OptString("type", in.Type)
		},
		Write: updateSecret,
		Repeat: func(r *service.Request, once *fsm.Once) (*wire.UpdateSecretResponse, error) {
			out := new(wire.UpdateSecretResponse)
			out.ARN, out.Name, out.VersionId = applied(r, once)
			return out, nil
		},
	})

func updateSecret(ctx context.Context, r *service.Request, in *wire.UpdateSecretRequest) (fsm.Args, *wire.UpdateSecretResponse, error) {
	s, p := secretOf(r), plaintextOf(in.SecretString, in.SecretBinary)
	out := &wire.UpdateSecretResponse{ARN: &r.Resource.ARN, Name: &s.Name}
	if s.Primary != "" && in.KmsKeyId != nil && in.Description == nil && p.data == nil {
		args, err := changeReplicaKey(ctx, r, s, *in.KmsKeyId)
		return args, out, err
	}
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	defer c.wipe()
	if err := c.update(ctx, in, p); err != nil {
		return nil, nil, err
	}
	if c.Version == nil {
		out.VersionId = optional(c.VersionID)
		return c.command(), out, nil
	}
	out.VersionId = &c.VersionID
	args, err := c.finish(ctx)
	return args, out, err
}

func (c *change) update(ctx context.Context, in *wire.UpdateSecretRequest, p plaintext) error {
	s := &c.Secret
	if in.Description != nil {
		s.Description = *in.Description
	}
	if in.KmsKeyId != nil {
		if err := c.checkKeyChange(ctx, *in.KmsKeyId); err != nil {
			return err
		}
		s.KeyID = *in.KmsKeyId
		if err := validateKey(ctx, c.r, s); err != nil {
			return err
		}
	}
	if p.data != nil {
		if err := c.putStaged(ctx, versionID(in.ClientRequestToken), p, nil); err != nil {
			return err
		}
	}
	if in.KmsKeyId == nil {
		return nil
	}
	return c.rewrap(ctx, s, c.old)
}

// checkKeyChange refuses a caller whom the current customer managed key denies, and who could otherwise
// read later values. Anyone may leave a key that is gone, and the root user one that locks the account out.
func (c *change) checkKeyChange(ctx context.Context, next string) error {
	if isDefaultKey(c.old.KeyID) || next == c.old.KeyID || c.r.Principal.ARN == kms.RootARN(c.old.Account) {
		return nil
	}
	err := checkDecrypt(ctx, c.r, c.old)
	if refused := refusal(err); refused != nil && refused.Code != kms.CodeAccessDenied {
		return nil
	}
	return err
}
