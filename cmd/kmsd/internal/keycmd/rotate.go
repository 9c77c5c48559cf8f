package keycmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/kms"
)

type rotateCmd struct {
	Every *string `placeholder:"PERIOD" help:"Instead of rotating now, rotate automatically: every 90d to 2560d, or never."`
	oneKey
}

// Run rotates the key or sets its schedule.
func (c *rotateCmd) Run(ctx context.Context, std *cli.Streams) error {
	operation, in, result := "RotateKeyOnDemand", input{}, "has new key material"
	if c.Every != nil && *c.Every == "never" {
		operation, result = "DisableKeyRotation", "does not rotate automatically"
	} else if c.Every != nil {
		days, err := strconv.Atoi(strings.TrimSuffix(*c.Every, "d"))
		if err != nil {
			return cli.Usagef("--every takes a number of days, such as 90d, or never")
		}
		operation, in["RotationPeriodInDays"], result = "EnableKeyRotation", days, fmt.Sprintf("rotates every %d days", days)
	}
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	if k.Spec != kms.SymmetricDefault {
		return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("a key of type %s cannot be rotated: create a new one", k.Spec)}
	}
	if err := k.call(ctx, operation, in, nil); err != nil {
		return err
	}
	return c.Report(std, k.metadata, "%s %s.", c.Key, result)
}
