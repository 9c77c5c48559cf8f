package migratecmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

// copyKeys carries out the keys' entries. It checks the unchanged ones too, since values are about to go under them.
func (m *migration) copyKeys(ctx context.Context, entries []*entry) error {
	keys := where(entries, func(e *entry) bool { return e.Kind == kindKey && e.isUsableKey() })
	if len(keys) == 0 {
		return nil
	}
	if err := m.keys.load(ctx); err != nil { // the question may have waited for long
		return err
	}
	return m.each(ctx, "Paired", statusFailed, keys, m.keys.copy)
}

func (e *entry) isUsableKey() bool {
	return e.writes() || e.Status == statusUnchanged || e.Status == statusCopied
}

// copy writes the tag first, by which the next run finds a pair that this one leaves unfinished.
func (k *keyPlan) copy(ctx context.Context, e *entry) error {
	now := k.newEntry(e.SourceARN)
	c, err := k.examine(ctx, &now)
	if err != nil {
		return err
	}
	now.NotCopied = e.NotCopied // AWS's services add and retire grants all the time
	pairTag := transfer.KeyTag{TagKey: transfer.PairTag, TagValue: e.SourceARN}
	switch {
	case !e.samePlan(&now):
		return errChanged
	case e.Status == statusUnchanged:
		return nil
	case e.Status == statusCreate:
		err = k.create(ctx, e, c, pairTag)
	case e.Status == statusAdopt:
		err = k.target.call(ctx, "kms:TagResource", input{"KeyId": e.TargetARN, "Tags": []transfer.KeyTag{pairTag}}, nil)
	}
	if err != nil {
		return err
	}
	return k.finish(ctx, e, c)
}

// create makes one call, so that the key never exists without its policy and tags.
func (k *keyPlan) create(ctx context.Context, e *entry, c keyCopy, pairTag transfer.KeyTag) error {
	in := input{"Description": c.description, "Tags": append(c.tags, pairTag)}
	if !c.policy.isDefault(e.SourceARN) { // the target's default names the target's account
		in["Policy"] = c.policy.text
	}
	var out struct{ KeyMetadata keyMetadata }
	err := k.target.call(ctx, "kms:CreateKey", in, &out)
	if kmsclient.IsLockout(err) {
		e.advise("A new key's policy must let you call kms:PutKeyPolicy. If it leaves that to IAM, add the permission to your own policy. " +
			"If it has a Deny, that must exempt you. If its conditions admit only others, add an administrator")
	}
	if kmsclient.HasInvalidPrincipals(err) {
		e.advise("The target lacks a principal that the policy names. With iam:GetUser and iam:GetRole, the plan finds those of your account")
	}
	if kmsclient.Code(err) == "MalformedPolicyDocumentException" {
		k.advisePairing(e)
	}
	if kmsclient.OutcomeOf(err) == kmsclient.Unknown && k.target.client.Target().IsAWS() {
		e.advise("Wait five minutes before the next run, which could otherwise miss a new key at AWS and create another")
	}
	if err != nil {
		return err
	}
	e.TargetARN = out.KeyMetadata.Arn
	return k.callNewKey(ctx, "kms:DescribeKey", input{"KeyId": e.TargetARN})
}

// callNewKey waits for a key to be found, which can take minutes at AWS ("AWS KMS eventual consistency").
func (k *keyPlan) callNewKey(ctx context.Context, action string, in input) error {
	return k.target.retry.Do(ctx, func() error {
		err := k.target.send(ctx, action, in, nil)
		if kmsclient.CauseOf(err) == kmsclient.KeyNotFound {
			return fmt.Errorf("a new key is still %w, so wait five minutes before another run", transfer.ErrUnavailable)
		}
		return err
	})
}

func (k *keyPlan) finish(ctx context.Context, e *entry, c keyCopy) error {
	if c.rotationDays > 0 {
		in := input{"KeyId": e.TargetARN, "RotationPeriodInDays": c.rotationDays}
		if err := k.callNewKey(ctx, "kms:EnableKeyRotation", in); err != nil {
			return err
		}
	}
	for _, name := range c.aliases {
		if err := k.callNewKey(ctx, "kms:CreateAlias", input{"AliasName": name, "TargetKeyId": e.TargetARN}); err != nil {
			return err
		}
	}
	e.Status = statusCopied
	return nil
}
