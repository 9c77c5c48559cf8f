package keycmd

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// keyResetAgreementCmd is "kmsd key reset-agreement".
type keyResetAgreementCmd struct {
	target.Admin
	Key string `arg:"" placeholder:"ARN" help:"The key's ARN, or its name in your account."`
}

func (*keyResetAgreementCmd) Reach() target.Reach { return target.Account | target.Changes }

// Run records the agreement of the root user whose credentials sign the request.
func (c *keyResetAgreementCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.ResolveKeys(ctx, std, &c.Key); err != nil {
		return err
	}
	out, err := client.Do(ctx, admin.AgreeToResetKeyPolicy, &admin.ResetKeyPolicyRequest{KeyARN: c.Key})
	if err != nil {
		return err
	}
	return c.Done(std, out, "The operators may reset the policy of "+c.Key+" once, until "+out.Until.Format(time.RFC3339)+".")
}

// keyResetPolicyCmd is "kmsd key reset-policy".
type keyResetPolicyCmd struct {
	target.Admin
	cli.Confirmation
	Key string `arg:"" placeholder:"ARN" help:"The key's ARN, or its name in your account."`
}

func (*keyResetPolicyCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Run gives the key the default policy.
func (c *keyResetPolicyCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.ResolveKeys(ctx, std, &c.Key); err != nil {
		return err
	}
	if err := c.Ask(std, "The policy of the key "+safetext.Line(c.Key)+" will be replaced. Anyone whom only that policy allows loses access."); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.ResetKeyPolicy, &admin.ResetKeyPolicyRequest{KeyARN: c.Key}); err != nil {
		return err
	}
	return c.Done(std, &admin.ResetKeyPolicyResponse{}, c.Key+" has the default policy. Its account's IAM policies now decide who can use it.")
}
