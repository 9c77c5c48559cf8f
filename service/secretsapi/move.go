package secretsapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/internal/valuemove"
	"github.com/kmsd/kmsd/wire/admin"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

func moveOperation() *service.Operation {
	return valuemove.Operation(admin.MoveSecrets, wire.ServiceName, moveSecrets, action("ListSecrets"))
}

// moveSecrets includes replicas, and secrets that are scheduled for deletion. A secret's key changes
// before its versions move, so that no new version falls under the old key.
func moveSecrets(ctx context.Context, p *valuemove.Page) {
	for _, s := range p.View.Secrets(p.Command.Account, p.Region, fsm.SecretsByName, p.Start(), false) {
		if p.Visit(s.Name, 0) && p.Retires(cmp.Or(s.KeyID, defaultKey)) {
			p.Try(s.ARN(), func() (int, error) { return 0, moveKeySetting(ctx, p, *s) })
		}
		for _, v := range p.View.SecretVersions(s) {
			if p.Visit(s.Name, v.Seq+1) && slices.ContainsFunc(v.Keys, p.Stale) {
				p.Try(s.ARN(), func() (int, error) { return moveVersion(ctx, p, s, v) })
			}
		}
		if p.Full() {
			return
		}
	}
}

// allowMove requires what UpdateSecret needs to change the key. The lookup makes the secret a precondition.
func allowMove(p *valuemove.Page, s *fsm.Secret) error {
	return p.Allow(service.Permission{
		Action: action("UpdateSecret"), Type: secrets,
		Resource:   withKeyARN(p.Request, find(p.Request, s.Name), s.Region, &p.ToID),
		Conditions: func(key string) []string { return metadataConditions(key, nil, &p.ToID, nil) },
	})
}

func moveKeySetting(ctx context.Context, p *valuemove.Page, s fsm.Secret) error {
	if err := allowMove(p, &s); err != nil {
		return err
	}
	if err := changeKey(ctx, p.Request, &s, p.ToID); err != nil {
		return err
	}
	p.Command.Secrets = append(p.Command.Secrets, fsm.KeySetting{Name: s.Name, Key: s.KeyID})
	return nil
}

// moveVersion keeps the data key, which the replicas share. It protects only this one value, so a new
// one would hide nothing from someone who had the old.
func moveVersion(ctx context.Context, p *valuemove.Page, s *fsm.Secret, v *fsm.SecretVersion) (size int, err error) {
	if err := allowMove(p, s); err != nil {
		return 0, err
	}
	dataKey, err := unwrapDataKey(ctx, p.Request, s, v)
	if err != nil {
		return 0, err
	}
	key, err := p.Wrap(ctx, keyContext(s.ARN(), v.ID), dataKey)
	if err != nil {
		return 0, err
	}
	keys := slices.DeleteFunc(slices.Clone(v.Keys), func(k fsm.WrappedKey) bool { return k.KeyARN == p.To && !p.Stale(k) })
	keys[slices.IndexFunc(keys, p.Stale)] = key
	p.Command.SecretVersions = append(p.Command.SecretVersions, fsm.MovedDataKey{Name: s.Name, ID: v.ID, Keys: keys})
	for _, k := range keys {
		size += len(k.KeyARN) + len(k.Blob)
	}
	return size + (len(v.Keys)+3)*len(v.ID), nil // the ID is also in the record of each KMS call
}
