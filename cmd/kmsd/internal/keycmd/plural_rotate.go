package keycmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

func (c *rotateCmd) rotateMany(ctx context.Context, std *cli.Streams, operation string, days int) error {
	switch {
	case c.Material != nil:
		return cli.Usagef("--material needs one key")
	case operation == "RotateKeyOnDemand":
		return c.changeAll(ctx, std, c.rotateAll(c.NotRotatedSince.Time(time.Now())))
	case operation == "EnableKeyRotation" && (days < 90 || days > 2560):
		return errPeriod
	}
	return c.changeAll(ctx, std, c.scheduleAll(days))
}

func (c *rotateCmd) command(argument string) safetext.Command {
	command := keyCommand("rotate", argument)
	switch {
	case c.Off:
		return command.Trusted("--off")
	case c.Every != nil:
		return command.Flag("--every", *c.Every)
	case c.NotRotatedSince != "" && !strings.HasPrefix(argument, "alias/"):
		return command.Flag("--not-rotated-since", string(c.NotRotatedSince))
	}
	return command
}

// scheduleAll sets the period of automatic rotation, or ends it if days is 0. A node of f8cddcc2 does not list the
// period, so its keys get the call, which keeps an equal schedule.
func (c *rotateCmd) scheduleAll(days int) pluralChange {
	warn := func(keys []*admin.InventoryKey) []string {
		return counted(nil, "Keys that have another period, which this replaces", countKeys(keys, func(k *admin.InventoryKey) bool {
			return days != 0 && k.RotationPeriod != 0
		}))
	}
	return pluralChange{verb: "reschedule", done: "Rescheduled", command: c.command, warn: warn, plan: func(k *admin.InventoryKey) ([]updateStep, string) {
		isKnown := !slices.Contains(k.Denied, "kms:GetKeyRotationStatus")
		switch {
		case isKnown && k.RotationEnabled == (days != 0) && k.RotationPeriod == days:
			return nil, ""
		case days == 0:
			return oneCall("DisableKeyRotation", k), rotationObstacle(k)
		}
		steps := oneCall("EnableKeyRotation", k)
		steps[0].in["RotationPeriodInDays"] = days
		return steps, rotationObstacle(k)
	}}
}

func rotationObstacle(k *admin.InventoryKey) string {
	switch {
	case k.KeyManager == "AWS":
		return "AWS managed"
	case k.KeySpec != string(awstypes.SymmetricDefault):
		return "not for symmetric encryption"
	case k.Origin != string(awstypes.OriginKMS):
		return "imported or in a custom key store"
	case k.State != "Enabled":
		return stateOf(k)
	}
	return ""
}

// materialDate returns when the key got its current material.
func materialDate(k *admin.InventoryKey) time.Time { return cmp.Or(k.LastRotation, k.Created) }

// rotateAll rotates on demand the keys whose material is from before a time, or all if that is zero. Even then it
// needs their last rotations: a command to continue would otherwise leave out the keys that were rotated before.
func (c *rotateCmd) rotateAll(before time.Time) pluralChange {
	return pluralChange{
		verb: "rotate", done: "Rotated", command: c.command, needs: "kms:ListKeyRotations",
		plan: func(k *admin.InventoryKey) ([]updateStep, string) {
			if !before.IsZero() && !materialDate(k).Before(before) {
				return nil, ""
			}
			return oneCall("RotateKeyOnDemand", k), rotationObstacle(k)
		},
		warn: func(keys []*admin.InventoryKey) []string {
			rotated := countKeys(keys, func(k *admin.InventoryKey) bool { return inLastDay(k.LastRotation) })
			return counted([]string{"This uses one of each key's 25 rotations on demand."}, "Already rotated in the last 24 hours", rotated)
		},
		resume: func(selected []admin.InventoryKey) safetext.Command {
			start := startOfRotation(selected, before).Format(time.RFC3339Nano)
			return keyCommand("rotate", c.Key).Flag("--not-rotated-since", start).Trusted("--yes")
		},
	}
}

// startOfRotation returns a time that separates the materials that a run replaces from those that it makes. It is just
// after the newest of the former, so it comes from the cluster's clock, whatever this machine's says.
func startOfRotation(selected []admin.InventoryKey, before time.Time) time.Time {
	var newest time.Time
	for i := range selected {
		if date := materialDate(&selected[i]); date.After(newest) && (before.IsZero() || date.Before(before)) {
			newest = date
		}
	}
	return newest.Add(time.Millisecond)
}
