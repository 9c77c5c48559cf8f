package admincmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// RootChoice is embedded by the commands that can remove a recipient of backups. Every backup contains the root key,
// which opens the later ones too, so only a rotation locks out a thief. It also locks an operator who has lost the
// identity out of all earlier backups. Neither is a safe default.
type RootChoice struct {
	cli.Confirmation
	RotateRoot bool `xor:"root" help:"Also rotate the root key, and wait until that has finished. Use this if the old identity may be stolen. Offline spare seals stop working, and earlier backups then open only with the old identity."`
	KeepRoot   bool `xor:"root" help:"Keep the root key. Use this if the old identity is lost. Whoever has it and an earlier backup can still open new backups."`
}

const (
	rootReason     = "Until the root key is rotated, the old identity and any earlier backup still open new backups."
	rotationEffect = "Rotating the root key ends offline spare seals, such as a TPM's spare passphrase.\n" +
		"Earlier backups then open only with the old identity."
)

// HasChosen reports whether the operator has decided about the root key.
func (c *RootChoice) HasChosen() bool { return c.RotateRoot || c.KeepRoot }

// Choose describes a change that removes a recipient, and asks about the root key. The answer also confirms the change.
func (c *RootChoice) Choose(ctx context.Context, std *cli.Streams, change string) error {
	const explanation = rootReason + "\n" + rotationEffect
	const flags = "Pass --rotate-root if the old identity may be stolen, or --keep-root if it is lost"
	if c.Yes {
		return cli.Usagef("nothing was done, because --yes does not decide about the root key.\n%s\n%s", explanation, flags)
	}
	answer, err := std.Prompt(ctx, change+"\n"+explanation+"\nType rotate if the old identity may be stolen, or keep if it is lost: ")
	if err != nil {
		return err
	}
	c.RotateRoot = answer == "rotate"
	c.KeepRoot = answer == "keep"
	if !c.HasChosen() {
		return cli.Usagef("not confirmed, nothing was done: answer rotate or keep.\n%s", flags)
	}
	return nil
}

// WithEffect adds what the operator's choice does to the description of a change.
func (c *RootChoice) WithEffect(change string) string {
	if c.RotateRoot {
		return change + "\n" + rotationEffect
	}
	return change
}

// CheckRotation fails if the caller has chosen a rotation, but may not start it or wait for it.
// The admin socket needs no permission for either.
func (c *RootChoice) CheckRotation(ctx context.Context, client *adminclient.Client, overNetwork bool) error {
	if !c.RotateRoot || !overNetwork {
		return nil
	}
	for _, action := range []string{"kmsd:RotateRootKey", "kmsd:GetStatus"} {
		denied, err := client.CheckDenied(ctx, action)
		if err != nil {
			return err
		}
		if denied {
			return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("nothing was done: rotating the root key needs the permission %s, which you lack.\n"+
				"Get that permission, or run the command on a node with sudo", action)}
		}
	}
	return nil
}

// Outcome returns the lines that say what has become of the root key, after a command that has removed a recipient.
func (c *RootChoice) Outcome() []string {
	const createBackup = "Create a new backup now with kmsd backup create."
	if !c.RotateRoot {
		return []string{"The root key was kept, so the old identity and any earlier backup still open new backups.", createBackup}
	}
	return []string{
		"The root key was rotated. An earlier backup now opens only with an identity that it was encrypted to.", createBackup,
		"If a node had an offline spare seal, kmsd status on that node says how to add it again.",
	}
}
