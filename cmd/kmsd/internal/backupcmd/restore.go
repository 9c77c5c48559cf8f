package backupcmd

import (
	"context"
	"errors"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// Restore is "kmsd restore". The recovery identity never leaves this machine, and everything that is
// sent is encrypted for the cluster.
type Restore struct {
	target.Admin
	backupfile.RecoveryFlags
	cli.Confirmation
	nodeSeal
	File             string   `arg:"" help:"The backup file. With --keep-newer, --missing, --key or --resource, also a stopped node's data directory or a copy that a node has kept. With --missing or --key, also a directory of backups."`
	Missing          bool     `help:"Restore all keys, key material and values that the cluster lacks and has not destroyed. Nothing is removed. The exit code is 1 if anything was skipped or refused."`
	IncludeUndecided bool     `help:"With --missing, also restore the items that may have been destroyed on purpose. --yes alone skips them."`
	KeepNewer        bool     `help:"Keep the keys, key material, secrets, parameters, their versions and the KMIP objects that are newer than the backup, so that no ciphertext or value is lost. Such keys are disabled. Recommended."`
	RemoveNewer      bool     `help:"Remove what --keep-newer would keep, as after a theft. Data encrypted under the removed keys can no longer be decrypted. A rollback that has anything to remove needs one of the two flags, or asks."`
	KeepRevocations  bool     `help:"Bring back nothing that was revoked, disabled or deleted after the backup. Destroyed keys return pending deletion. Policies and memberships still roll back."`
	UndoRevocations  bool     `help:"Bring back what was revoked, disabled or deleted after the backup, including leaked credentials and erased keys. A rollback that has anything to bring back needs one of the two flags, or asks."`
	UndoDir          string   `placeholder:"DIR" help:"Where a rollback saves the current state. Default: beside the backup or the data directory."`
	Key              selector `placeholder:"KEY" help:"Restore only this key or its lost material, given by its ARN, ID or alias in the backup. Without this flag, --resource or --missing, the whole cluster is rolled back."`
	Resource         selector `placeholder:"ARN" help:"Restore only this secret, parameter or KMIP object, or its lost versions, given by its ARN, name or KMIP identifier in the backup."`
	Compromised      string   `placeholder:"yes|no" help:"Whether the KMIP object was compromised after the backup. Required if the cluster has no record of the object. A compromise that is on record always stays."`
	WithoutOwner     bool     `help:"Restore a deleted key or resource of an account other than the operator account, even if that account has not run kmsd restore-agreement. The audit log records the override."`
}

// Reach implements target.Command.
func (c *Restore) Reach() target.Reach {
	reach := target.Cluster | target.Changes | target.LocatesFiles
	if c.Key == "" && c.Resource == "" && !c.Missing { // a rollback
		reach |= target.Unsigned
	}
	return reach
}

// A selector names the one resource to restore.
type selector string

// UnmarshalText refuses an empty value, with which an unset shell variable would roll back the cluster.
func (s *selector) UnmarshalText(text []byte) error {
	if *s = selector(text); *s == "" {
		return errors.New("the value is empty")
	}
	return nil
}

// Validate checks that the backup can be decrypted with the given flags, and that they are
// compatible.
func (c *Restore) Validate() error {
	single := c.Key != "" || c.Resource != ""
	switch {
	case len(c.RecoveryIdentity) == 0 && c.Seal == "":
		return errNoKeys
	case c.RemoveNewer && c.KeepNewer:
		return errors.New("--remove-newer cannot be combined with --keep-newer")
	case c.RemoveNewer && (single || c.Missing):
		return errors.New("--remove-newer applies only to a rollback: --key, --resource and --missing remove nothing")
	case c.KeepRevocations && c.UndoRevocations:
		return errors.New("--undo-revocations cannot be combined with --keep-revocations")
	case c.revocationChoice() != "" && (single || c.Missing):
		return errors.New("--keep-revocations and --undo-revocations apply only to a rollback")
	case c.Missing && (single || c.KeepNewer):
		return errors.New("--missing cannot be combined with --key, --resource or --keep-newer")
	case c.IncludeUndecided && !c.Missing:
		return errors.New("--include-undecided requires --missing")
	case c.Resource != "" && (c.Key != "" || c.KeepNewer):
		return errors.New("--resource cannot be combined with --key or --keep-newer")
	case c.Missing && c.Compromised != "" && c.Compromised != "no":
		return errors.New("--missing accepts only --compromised=no: restore each compromised object first, with --resource")
	case !c.Missing && c.Compromised != "" && (c.Resource == "" || c.Compromised != "yes" && c.Compromised != "no"):
		return errors.New("--compromised must be yes or no, and requires --resource")
	case !single && !c.Missing && c.WithoutOwner:
		return errors.New("--without-owner does not apply to a rollback, and requires --key, --resource or --missing")
	case (single || c.Missing) && c.UndoDir != "":
		return errors.New("--undo-dir applies only to a rollback")
	case c.Key != "" && c.KeepNewer:
		return errors.New("--keep-newer applies only to a restore of the whole cluster: --key removes nothing")
	}
	return nil
}

// Run reads the backup and restores one key, one other resource, all that is missing or the whole cluster from it.
func (c *Restore) Run(ctx context.Context, std *cli.Streams) error {
	o, err := newOpener(ctx, std, &c.Admin, &c.RecoveryFlags, &c.nodeSeal)
	if err != nil {
		return err
	}
	switch {
	case c.Missing:
		return c.restoreMissing(ctx, std, o)
	case c.Resource != "":
		return c.restoreResource(ctx, std, o)
	case c.Key != "":
		return c.restoreKey(ctx, std, o)
	case isDirectory(c.File) && (!c.KeepNewer || !cluster.HoldsState(c.File)):
		return cli.Usagef("%s is a directory. A rollback needs one backup file, or --keep-newer and a stopped node's directory; "+
			"to restore parts of it, add --missing or --key", c.File)
	}
	return c.restoreAll(ctx, std, o)
}
