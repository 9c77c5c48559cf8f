package valuecmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// AWS's staging labels.
const (
	labelCurrent  = "AWSCURRENT"
	labelPrevious = "AWSPREVIOUS"
	labelPending  = "AWSPENDING"
)

// secretMetadata is the response of DescribeSecret, or an entry of ListSecrets.
type secretMetadata struct {
	listedSecret
	LastAccessedDate   kmsclient.Time
	VersionIdsToStages map[string][]string
	// SecretVersionsToStages is the name of VersionIdsToStages in a list.
	SecretVersionsToStages map[string][]string
	ReplicationStatus      []struct{ Region, KmsKeyId, Status, StatusMessage string }
	RotationEnabled        bool
	RotationLambdaARN      string
	RotationRules          *struct{}
	NextRotationDate       kmsclient.Time
}

func describeSecret(ctx context.Context, client *kmsclient.Client, name string) (*secretMetadata, error) {
	secret := new(secretMetadata)
	if err := client.Call(ctx, "secretsmanager:DescribeSecret", input{"SecretId": name}, secret); err != nil {
		return nil, err
	}
	return secret, nil
}

// holder returns the version that has a label, or "".
func (s *secretMetadata) holder(label string) string {
	versions := s.VersionIdsToStages
	if versions == nil {
		versions = s.SecretVersionsToStages
	}
	for id, labels := range versions {
		if slices.Contains(labels, label) {
			return id
		}
	}
	return ""
}

// unfinished returns the version of a rotation that is running or has failed, or "".
func (s *secretMetadata) unfinished() string {
	if pending := s.holder(labelPending); pending != s.holder(labelCurrent) {
		return pending
	}
	return ""
}

func unfinishedError(name string) error {
	return refusedf("%s has an unfinished rotation, so nothing was changed.\nTo finish it: %s\nTo end it: %s",
		name, secretCommand("rotate", name), endRotationCommand(name))
}

func (s *secretMetadata) hasSchedule() bool { return s.RotationEnabled && s.RotationRules != nil }

const rotationFailed = "failed"

// rotationState returns "" if no rotation is running or planned. AWS's API has no status, but
// NextRotationDate tells it: a window ends with the last second of an hour, and a failure replaces
// that date with its own time, unless the window is over.
func (s *secretMetadata) rotationState() string {
	if !s.RotationEnabled || !s.Deleted.IsZero() {
		return ""
	}
	next := s.NextRotationDate.Time
	hasDate := !next.IsZero()
	endsWindow := next.Sub(next.Truncate(time.Hour)) == time.Hour-time.Second
	late := hasDate && next.Before(time.Now())
	pending := s.unfinished() != ""
	switch {
	case hasDate && !endsWindow, late && pending:
		return rotationFailed
	case pending:
		return "pending"
	case late:
		return "overdue"
	case hasDate:
		return "scheduled"
	}
	return ""
}

// moveLabel moves a label if the version from still has it. An empty version stands for none.
func moveLabel(ctx context.Context, client *kmsclient.Client, arn, label, from, to string) error {
	in := input{"SecretId": arn, "VersionStage": label}
	if from != "" {
		in["RemoveFromVersionId"] = from
	}
	if to != "" {
		in["MoveToVersionId"] = to
	}
	return client.Call(ctx, "secretsmanager:UpdateSecretVersionStage", in, nil)
}

// labelHasMoved reports whether moveLabel has failed because somebody else was faster.
func labelHasMoved(err error) bool { return kmsclient.Code(err) == "InvalidParameterException" }

func refusedf(format string, args ...any) error {
	return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf(format, args...)}
}

// failedf is for a failure after a change, whose cause must not give the exit code of a refusal.
func failedf(format string, args ...any) error {
	return &cli.ExitError{Code: cli.ExitFailed, Err: fmt.Errorf(format, args...)}
}

func unknownf(format string, args ...any) error {
	return &cli.ExitError{Code: cli.ExitUnknown, Err: fmt.Errorf(format, args...)}
}
