package secretsapi

import (
	"cmp"
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var updateSecretOp = onSecret("UpdateSecret", writeQuota,
	func(in *wire.UpdateSecretRequest) string { return in.SecretId },
	service.Op[wire.UpdateSecretRequest, wire.UpdateSecretResponse]{
		Confidential: true,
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
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.UpdateSecretResponse, error) {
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
		if err := changeKey(ctx, c.r, s, *in.KmsKeyId); err != nil {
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

// changeKey sets the key of a secret's future versions. Every route that changes it must come here.
func changeKey(ctx context.Context, r *service.Request, s *fsm.Secret, next string) error {
	if !isDefaultKey(s.KeyID) && next != s.KeyID {
		err := r.KMS(s.Account, s.Region).CheckKeyChange(ctx, s.KeyID, keyContext(s.ARN(), validationVersion))
		if isDenial(err) {
			return errKMSDenied
		}
		if err != nil {
			return err
		}
	}
	s.KeyID = next
	return validateKey(ctx, r, s)
}
