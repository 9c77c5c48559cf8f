package keycmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

type rotateCmd struct {
	Every           *string     `xor:"how" placeholder:"PERIOD" help:"Instead of rotating now, rotate automatically: every 90d to 2560d, such as 1y, or never."`
	Off             bool        `xor:"how" help:"Turn automatic rotation off, like --every never."`
	Material        *string     `xor:"how" placeholder:"FILE" help:"For an imported key: the new AES key, as 32 bytes, hex or base64. - is standard input. It does not expire. Keep the earlier material too."`
	NotRotatedSince cli.TimeArg `xor:"how" placeholder:"TIME" help:"For many keys: rotate only those that were neither created nor rotated since this time, such as 90d or 2026-12-01."`
	manyKeys
}

// Run rotates the key or sets its schedule.
func (c *rotateCmd) Run(ctx context.Context, std *cli.Streams) error {
	operation, in, result := "RotateKeyOnDemand", input{}, "has new key material"
	var days int
	if c.Off || cli.EndsRotation(c.Every) {
		operation, result = "DisableKeyRotation", "does not rotate automatically"
	} else if c.Every != nil {
		var err error
		if days, err = rotationDays(*c.Every); err != nil {
			return err
		}
		operation, in["RotationPeriodInDays"], result = "EnableKeyRotation", days, fmt.Sprintf("rotates every %d days", days)
	}
	if c.namesMany() {
		return c.rotateMany(ctx, std, operation, days)
	}
	if c.NotRotatedSince != "" {
		return cli.Usagef("--not-rotated-since needs PREFIX/, or - for keys on standard input")
	}
	if c.Material != nil {
		std.ReserveInputFor(*c.Material)
	}
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	if k.Spec != awstypes.SymmetricDefault {
		return refusef("a key of type %s cannot be rotated\n%s", k.Spec, k.rotationAdvice(c.Key))
	}
	if c.Material != nil {
		return c.rotateImported(ctx, std, k)
	}
	if err := k.call(ctx, operation, in, nil); err != nil {
		return c.explain(k, err)
	}
	return c.Report(std, k.metadata, "%s %s.", c.Key, result)
}

var errPeriod = cli.Usagef("--every takes a period from 90d to 2560d, such as 180d or 1y, or never")

// rotationDays also accepts a number without a unit. The cluster checks the range.
func rotationDays(period string) (int, error) {
	if days, ok := cli.ParseDays(period); ok {
		return days, nil
	}
	days, err := strconv.Atoi(strings.TrimSuffix(period, "d"))
	if err != nil {
		return 0, errPeriod
	}
	return days, nil
}

// explain adds advice to a refusal that is due to the origin of the key's material, or to the limit on rotations.
func (c *rotateCmd) explain(k *key, err error) error {
	code := kmsclient.Code(err)
	switch {
	case code == awstypes.CodeInvalidState && k.isImported() && k.State == "Enabled":
		return refusef("%q is an imported key, and has no new material to rotate to\n%s", c.Key, k.rotationAdvice(c.Key))
	case code == awstypes.CodeUnsupportedOperation && k.Origin != string(awstypes.OriginKMS):
		return fmt.Errorf("%w\n%s", err, k.rotationAdvice(c.Key))
	case code == awstypes.CodeLimitExceeded && k.isImported():
		return fmt.Errorf("%w\n%s", err, replacementAdvice)
	case code == awstypes.CodeLimitExceeded:
		schedule := safetext.NewCommand("kmsd key rotate", c.Key).Trusted("--every 90d")
		return fmt.Errorf("%w\nTo rotate it on a schedule, which has no limit: %s\n%s", err, schedule, replacementAdvice)
	}
	return err
}

func (k *key) isImported() bool { return k.Origin == string(awstypes.OriginExternal) }

const replacementAdvice = "To replace it, create or import a new key, and move the name: kmsd key alias NEWKEY NAME --move"

// rotationAdvice says how to rotate a key for which kmsd generates no new material.
func (k *key) rotationAdvice(name string) string {
	if k.isImported() && k.Spec == awstypes.SymmetricDefault && len(k.replicas()) == 0 {
		return "To give it new material: " + safetext.NewCommand("kmsd key rotate", name).Trusted("--material FILE").String()
	}
	if k.Usage == awstypes.SignVerify {
		return "To replace it, create a new key, and give verifiers both public keys, so that they refuse no valid token.\n" +
			"Only then move the name: kmsd key alias NEWKEY NAME --move\nThe steps are in docs/use/signing.md, under \"Rotate a signing key\"."
	}
	return replacementAdvice
}
