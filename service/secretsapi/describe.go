package secretsapi

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var describeSecretOp = onSecret("DescribeSecret", ownQuota,
	func(in *wire.DescribeSecretRequest) string { return in.SecretId },
	service.Op[wire.DescribeSecretRequest, wire.DescribeSecretResponse]{Read: describeSecret})

func describeSecret(_ context.Context, r *service.Request, _ *wire.DescribeSecretRequest) (*wire.DescribeSecretResponse, error) {
	s := secretOf(r)
	e := listEntry(r, s)
	return &wire.DescribeSecretResponse{
		ARN: e.ARN, Name: e.Name, Description: e.Description, KmsKeyId: e.KmsKeyId, Tags: e.Tags,
		RotationEnabled: e.RotationEnabled, RotationLambdaARN: e.RotationLambdaARN, RotationRules: e.RotationRules,
		LastRotatedDate: e.LastRotatedDate, NextRotationDate: e.NextRotationDate,
		CreatedDate: e.CreatedDate, LastChangedDate: e.LastChangedDate, LastAccessedDate: e.LastAccessedDate,
		DeletedDate: e.DeletedDate, VersionIdsToStages: e.SecretVersionsToStages,
		PrimaryRegion: e.PrimaryRegion, ReplicationStatus: replicationStatus(r, s),
	}, nil
}

// listEntry describes a secret. Like AWS, it omits what was never set.
func listEntry(r *service.Request, s *fsm.Secret) wire.SecretListEntry {
	e := wire.SecretListEntry{
		ARN: new(arnOf(r, s)), Name: &s.Name, Description: optional(s.Description), KmsKeyId: optional(s.KeyID),
		CreatedDate: date(s.Created), LastChangedDate: date(s.Changed), LastAccessedDate: date(lastRead(r, s)),
		DeletedDate: date(s.Deleted), Tags: wireTags(s), PrimaryRegion: optional(primaryRegion(s)),
	}
	if s.Primary != "" && s.KeyID == "" {
		e.KmsKeyId = new(defaultKey)
	}
	if len(s.Stages) > 0 {
		e.SecretVersionsToStages = map[string][]string{}
	}
	for _, stage := range s.Stages {
		e.SecretVersionsToStages[stage.VersionID] = append(e.SecretVersionsToStages[stage.VersionID], stage.Name)
	}
	if rotation := s.Rotation; rotation != nil {
		e.RotationEnabled, e.RotationLambdaARN = &rotation.Enabled, optional(rotation.FunctionARN)
		if rotation.Enabled {
			e.LastRotatedDate, e.NextRotationDate = date(rotation.Last), date(rotation.Next)
		}
		e.RotationRules = optional(wire.RotationRulesType{
			AutomaticallyAfterDays: optional(int(rotation.AfterDays)),
			ScheduleExpression:     optional(rotation.Schedule), Duration: optional(rotation.Duration),
		})
	}
	return e
}

// lastRead returns the day on which a value of the secret was last read, or 0. Reads of labeled
// versions on this node count before they are replicated.
func lastRead(r *service.Request, s *fsm.Secret) int64 {
	day := r.View.SecretAccess(s).Day
	for _, stage := range s.Stages {
		day = max(day, r.LastSecretRead(s, stage.VersionID))
	}
	return day
}

// date converts milliseconds since 1970 to a member that is absent for 0.
func date(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	return new(time.UnixMilli(ms))
}
