package secretsapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var updateSecretVersionStageOp = onSecret("UpdateSecretVersionStage", writeQuota,
	func(in *wire.UpdateSecretVersionStageRequest) string { return in.SecretId },
	service.Op[wire.UpdateSecretVersionStageRequest, wire.UpdateSecretVersionStageResponse]{
		Once: true,
		Conditions: func(in *wire.UpdateSecretVersionStageRequest, key string) []string {
			if key == keyVersionStage {
				return []string{in.VersionStage}
			}
			return nil
		},
		Check: func(in *wire.UpdateSecretVersionStageRequest) error {
			if in.MoveToVersionId == nil && in.RemoveFromVersionId == nil {
				return invalidParameter("You must specify MoveToVersionId, RemoveFromVersionId, or both.")
			}
			return nil
		},
		Params: func(in *wire.UpdateSecretVersionStageRequest, p *audit.Params) {
			p.String("versionStage", in.VersionStage)
			p.OptString("removeFromVersionId", in.RemoveFromVersionId)
			p.OptString("moveToVersionId", in.MoveToVersionId)
		},
		Write: updateSecretVersionStage,
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.UpdateSecretVersionStageResponse, error) {
			arn, name, _ := applied(r, once)
			return &wire.UpdateSecretVersionStageResponse{ARN: arn, Name: name}, nil
		},
	})

func updateSecretVersionStage(
	ctx context.Context, r *service.Request, in *wire.UpdateSecretVersionStageRequest,
) (fsm.Args, *wire.UpdateSecretVersionStageResponse, error) {
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	defer c.wipe()
	if err := c.checkMove(in.VersionStage, value(in.RemoveFromVersionId), value(in.MoveToVersionId)); err != nil {
		return nil, nil, err
	}
	c.Secret.MoveStage(in.VersionStage, value(in.MoveToVersionId))
	args, err := c.finish(ctx)
	return args, &wire.UpdateSecretVersionStageResponse{ARN: &r.Resource.ARN, Name: &c.Secret.Name}, err
}

// checkMove checks the move of a staging label. The call must name the label's holder, which makes
// it a compare-and-swap.
func (c *change) checkMove(stage, from, to string) error {
	holder := c.Secret.Holder(stage)
	_, exists := c.version(to)
	switch {
	case to != "" && !exists:
		return noVersion(to)
	case from == "" && holder != "" && holder != to:
		return invalidParameter("The parameter RemoveFromVersionId can't be empty. Staging label " + stage +
			" is currently attached to version " + holder + ", so you must explicitly reference that version in RemoveFromVersionId.")
	case from != "" && holder == "":
		return invalidParameter("Staging label " + stage + " is not attached to version " + from + ".")
	case from != "" && from != holder:
		return invalidParameter("When you move staging label " + stage + ", if you specify RemoveFromVersionId, " +
			"it must be set to the version that currently has the staging label " + holder + ".")
	case to == "" && stage == fsm.StageCurrent:
		return invalidParameter("You can only move staging label AWSCURRENT to a different secret version. It can't be completely removed.")
	}
	return nil
}
