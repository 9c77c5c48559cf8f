package secretsapi

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

// The recovery window, in days (AWS: DeleteSecret).
const (
	minRecoveryWindow = 7
	maxRecoveryWindow = 30
)

const dayMillis = 24 * 60 * 60 * 1000

var deleteSecretOp = onSecret("DeleteSecret", ownQuota,
	func(in *wire.DeleteSecretRequest) string { return in.SecretId },
	service.Op[wire.DeleteSecretRequest, wire.DeleteSecretResponse]{
		Once:       true,
		Optional:   true,
		Conditions: deleteConditions,
		Check:      checkDelete,
		Params: func(in *wire.DeleteSecretRequest, p *audit.Params) {
			if in.RecoveryWindowInDays != nil {
				p.Int("recoveryWindowInDays", int64(*in.RecoveryWindowInDays))
			}
			p.OptBool("forceDeleteWithoutRecovery", in.ForceDeleteWithoutRecovery)
		},
		Write: deleteSecret,
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.DeleteSecretResponse, error) {
			out := &wire.DeleteSecretResponse{DeletionDate: date(once.Time)}
			out.ARN, out.Name, _ = applied(r, once)
			if s := secretOf(r); s != nil && s.ARN() == *out.ARN && s.Deleted != 0 {
				out.DeletionDate = date(s.DeletionDate)
			}
			return out, nil
		},
	})

func deleteConditions(in *wire.DeleteSecretRequest, key string) []string {
	switch {
	case key == keyForceDelete:
		return boolValues(in.ForceDeleteWithoutRecovery)
	case key == keyRecoveryWindow && in.RecoveryWindowInDays != nil:
		return []string{strconv.Itoa(*in.RecoveryWindowInDays)}
	}
	return nil
}

func checkDelete(in *wire.DeleteSecretRequest) error {
	switch days := in.RecoveryWindowInDays; {
	case days == nil:
	case value(in.ForceDeleteWithoutRecovery):
		return invalidParameter("You can't use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays.")
	case *days < minRecoveryWindow || *days > maxRecoveryWindow:
		return invalidParameter("The RecoveryWindowInDays value must be between 7 and 30 days (inclusive).")
	}
	return nil
}

func deleteSecret(_ context.Context, r *service.Request, in *wire.DeleteSecretRequest) (fsm.Args, *wire.DeleteSecretResponse, error) {
	s, force := secretOf(r), value(in.ForceDeleteWithoutRecovery)
	if s == nil && force {
		s = missingSecret(r)
	}
	if err := checkDeletable(s, force); err != nil {
		return nil, nil, err
	}
	args, at := fsm.Args(fsm.DestroySecret{Secret: s.Ref()}), r.Now
	switch {
	case !force:
		c := newChange(r, s)
		from := max(r.Now, r.View.Time()) // a clock that is behind must not shorten the window
		at = from + int64(cmp.Or(value(in.RecoveryWindowInDays), maxRecoveryWindow))*dayMillis
		c.Secret.Deleted, c.Secret.DeletionDate = from, at
		args = c.SetSecret
		addServiceEvent(r, "StartSecretVersionDelete", s)
	case !r.Resource.Missing:
		addServiceEvent(r, eventDestroyed, s)
	}
	r.Record.ResponseElements.String("arn", s.ARN())
	r.Record.ResponseElements.String("name", s.Name)
	r.Record.ResponseElements.Time("deletionDate", at)
	return args, &wire.DeleteSecretResponse{ARN: new(s.ARN()), Name: &s.Name, DeletionDate: date(at)}, nil
}

// missingSecret returns the secret that a forced deletion reports although it does not exist. It
// returns nil if no secret of the call's Region can have the ARN.
func missingSecret(r *service.Request) *fsm.Secret {
	arn, _ := awstypes.ParseARN(r.Resource.ARN)
	name, suffix, _ := cutSuffix(strings.TrimPrefix(arn.Resource, "secret:"))
	if arn.Region != r.Region || !fsm.ValidSecretName(name) {
		return nil
	}
	if suffix == unknownSuffix {
		suffix = newSuffix()
	}
	return &fsm.Secret{Account: arn.Account, Region: arn.Region, Name: name, Suffix: suffix}
}

func checkDeletable(s *fsm.Secret, force bool) error {
	switch {
	case s == nil:
		return fsm.ErrSecretNotFound
	case s.Primary != "":
		return errReplica
	case s.Deleted != 0 && !force:
		return errDeleted
	case len(s.Replicas) == 0:
		return nil
	}
	var regions []string
	for _, replica := range s.Replicas {
		regions = append(regions, replica.Region)
	}
	return invalidParameter("You can't delete secret " + s.ARN() + " that still has replica regions [" + strings.Join(regions, ", ") + "].")
}

var restoreSecretOp = onSecret("RestoreSecret", ownQuota,
	func(in *wire.RestoreSecretRequest) string { return in.SecretId },
	service.Op[wire.RestoreSecretRequest, wire.RestoreSecretResponse]{
		Write: restoreSecret,
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.RestoreSecretResponse, error) {
			arn, name, _ := applied(r, once)
			return &wire.RestoreSecretResponse{ARN: arn, Name: name}, nil
		},
	})

func restoreSecret(_ context.Context, r *service.Request, _ *wire.RestoreSecretRequest) (fsm.Args, *wire.RestoreSecretResponse, error) {
	s := secretOf(r)
	if s.Primary != "" {
		return nil, nil, errReplica
	}
	c := newChange(r, s)
	c.Secret.Deleted, c.Secret.DeletionDate = 0, 0
	if s.Deleted == 0 {
		c.Secret.Changed = s.Changed
	} else {
		addServiceEvent(r, "CancelSecretVersionDelete", s)
	}
	return c.command(), &wire.RestoreSecretResponse{ARN: &r.Resource.ARN, Name: &s.Name}, nil
}
