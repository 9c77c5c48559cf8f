package secretsapi

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	base "github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/admin"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

// maxValue limits a value, in bytes. The API model counts a SecretString's characters.
const maxValue = 65536

// plaintext is the value that a call sends. data is nil if it sends none.
type plaintext struct {
	data   base.Sensitive
	binary bool
}

func plaintextOf(text *base.SensitiveString, binary base.Sensitive) plaintext {
	if text != nil {
		return plaintext{data: base.Sensitive(*text)}
	}
	return plaintext{data: binary, binary: true}
}

func checkValue(text *base.SensitiveString, binary base.Sensitive) error {
	switch {
	case text != nil && binary != nil:
		return invalidParameter("You can't specify both a binary secret value and a string secret value in the same secret.")
	case len(value(text)) > maxValue:
		return &awstypes.Error{Code: awstypes.CodeValidation, Message: "1 validation error detected: Value at 'secretString' " +
			"failed to satisfy constraint: Member must have length less than or equal to 65536"}
	}
	return nil
}

// versionID returns the ID of the version that a call creates.
func versionID(token *string) string { return cmp.Or(value(token), service.NewUUID()) }

var getSecretValueOp = onSecret("GetSecretValue", ownQuota,
	func(in *wire.GetSecretValueRequest) string { return in.SecretId },
	service.Op[wire.GetSecretValueRequest, wire.GetSecretValueResponse]{
		Conditions: func(in *wire.GetSecretValueRequest, key string) []string {
			switch key {
			case keyVersionID:
				return values(in.VersionId)
			case keyVersionStage:
				return values(in.VersionStage)
			}
			return nil
		},
		Params: func(in *wire.GetSecretValueRequest, p *audit.Params) {
			p.OptString("versionId", in.VersionId)
			p.OptString("versionStage", in.VersionStage)
		},
		Read: getSecretValue,
	})

// valueResponse holds a response together with the members that it points to, in one allocation.
type valueResponse struct {
	wire.GetSecretValueResponse
	arn     string
	text    base.SensitiveString
	created time.Time
}

func getSecretValue(ctx context.Context, r *service.Request, in *wire.GetSecretValueRequest) (*wire.GetSecretValueResponse, error) {
	s := secretOf(r)
	if s.Deleted != 0 {
		r.NoteRefusedUse(service.RefusedUse{Kind: admin.DeadlineSecretDeletion, ARN: s.ARN(), DeletionDate: s.DeletionDate})
		return nil, errDeleted
	}
	v, err := selectVersion(r.View, s, in)
	if err != nil {
		return nil, err
	}
	data, err := decrypt(ctx, r, s, v)
	if err != nil {
		return nil, err
	}
	r.NoteSecretRead(s, v.ID)
	r.Record.Additional.String("versionId", v.ID)
	if s.Primary != "" {
		r.Record.Additional.String("primaryRegion", s.Primary)
	}
	out := &valueResponse{arn: r.Resource.ARN, created: time.UnixMilli(v.Created)}
	out.ARN, out.Name, out.VersionId, out.CreatedDate = &out.arn, &s.Name, &v.ID, &out.created
	out.VersionStages = s.StagesOf(v.ID)
	if v.Binary {
		out.SecretBinary = data
	} else {
		out.text, out.SecretString = base.SensitiveString(data), &out.text
		crypto.Wipe(data)
	}
	return &out.GetSecretValueResponse, nil
}

func selectVersion(view *fsm.View, s *fsm.Secret, in *wire.GetSecretValueRequest) (*fsm.SecretVersion, error) {
	if in.VersionId == nil {
		stage := cmp.Or(value(in.VersionStage), fsm.StageCurrent)
		if v, ok := view.SecretVersion(s, s.Holder(stage)); ok {
			return v, nil
		}
		return nil, notFound("Secrets Manager can't find the specified secret value for staging label: " + stage)
	}
	v, ok := view.SecretVersion(s, *in.VersionId)
	switch {
	case !ok:
		return nil, noVersion(*in.VersionId)
	case in.VersionStage != nil && s.Holder(*in.VersionStage) != v.ID:
		return nil, invalidRequest("You provided a VersionStage that is not associated to the provided VersionId.")
	}
	return v, nil
}

var putSecretValueOp = onSecret("PutSecretValue", writeQuota,
	func(in *wire.PutSecretValueRequest) string { return in.SecretId },
	service.Op[wire.PutSecretValueRequest, wire.PutSecretValueResponse]{
		Confidential: true,
		Check: func(in *wire.PutSecretValueRequest) error {
			if in.SecretString == nil && in.SecretBinary == nil {
				return invalidRequest("You must provide either SecretString or SecretBinary.")
			}
			return checkValue(in.SecretString, in.SecretBinary)
		},
		Params: func(in *wire.PutSecretValueRequest, p *audit.Params) {
			p.OptString("clientRequestToken", in.ClientRequestToken)
			if in.VersionStages != nil {
				p.Strings("versionStages", in.VersionStages)
			}
		},
		Write: putSecretValue,
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.PutSecretValueResponse, error) {
			out := new(wire.PutSecretValueResponse)
			out.ARN, out.Name, out.VersionId = applied(r, once)
			if s := secretOf(r); s != nil {
				out.VersionStages = s.StagesOf(value(out.VersionId))
			}
			return out, nil
		},
	})

func putSecretValue(ctx context.Context, r *service.Request, in *wire.PutSecretValueRequest) (fsm.Args, *wire.PutSecretValueResponse, error) {
	if in.VersionStages != nil && len(in.VersionStages) == 0 {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeValidation, Message: "1 validation error detected: Value '[]' at 'versionStages' " +
			"failed to satisfy constraint: Member must have length greater than or equal to 1"}
	}
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	defer c.wipe()
	if err := c.putStaged(ctx, versionID(in.ClientRequestToken), plaintextOf(in.SecretString, in.SecretBinary), in.VersionStages); err != nil {
		return nil, nil, err
	}
	if c.Version == nil && slices.Equal(c.Secret.Stages, c.old.Stages) {
		c.Secret.Changed = c.old.Changed
	}
	args, err := c.finish(ctx)
	return args, &wire.PutSecretValueResponse{
		ARN: &r.Resource.ARN, Name: &c.Secret.Name, VersionId: &c.VersionID, VersionStages: c.Secret.StagesOf(c.VersionID),
	}, err
}

// putStaged adds a version and attaches staging labels to it. Without labels, a new version becomes
// the current one and ends a pending rotation, and a replayed one keeps its labels.
func (c *change) putStaged(ctx context.Context, id string, p plaintext, stages []string) error {
	added, err := c.putValue(ctx, id, p)
	if err != nil {
		return err
	}
	s := &c.Secret
	if added && isAbandoned(s, id) {
		return invalidRequest("The rotation to version " + id + " was abandoned.")
	}
	if added && len(stages) == 0 {
		s.MoveStage(fsm.StagePending, "")
	}
	if added && len(stages) == 0 || s.Holder(fsm.StageCurrent) == "" || slices.Contains(stages, fsm.StageCurrent) {
		s.MoveStage(fsm.StageCurrent, id) // first, because it moves AWSPREVIOUS, which the call may name too
	}
	for _, stage := range stages {
		s.MoveStage(stage, id)
	}
	if added && s.Holder(fsm.StageCurrent) == id {
		c.noteManualValue(id)
	}
	return nil
}
