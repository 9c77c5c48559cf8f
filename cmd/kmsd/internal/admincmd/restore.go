package admincmd

import (
	"bytes"
	"context"
	"errors"

	"github.com/kmsd/kmsd/backup"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/client/adminclient"
)

// Restore is "kmsd restore". The recovery identity never leaves this machine, and everything that is
// sent is encrypted for the cluster.
type Restore struct {
	operator
	backupfile.RecoveryFlags
	cli.Confirmation
	nodeSeal
	File         string   `arg:"" help:"The backup file."`
	KeepNewer    bool     `help:"Keep the keys, key material, secrets, parameters, their versions and the KMIP objects that are newer than the backup, so that no ciphertext or value is lost. Such keys are disabled. Recommended."`
	Key          selector `placeholder:"KEY" help:"Restore only this key or its lost material, given by its ARN, ID or alias in the backup. Without this flag or --resource, the whole cluster is rolled back."`
	Resource     selector `placeholder:"ARN" help:"Restore only this secret, parameter or KMIP object, or its lost versions, given by its ARN, name or KMIP identifier in the backup."`
	Compromised  string   `placeholder:"yes|no" help:"Whether the KMIP object was compromised after the backup. Required if the cluster has no record of the object. A compromise that is on record always stays."`
	WithoutOwner bool     `help:"Restore a deleted key or resource of an account other than the operator account, even if that account has not run kmsd restore-agreement. The audit log records the override."`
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
	switch {
	case len(c.RecoveryIdentity) == 0 && c.Seal == "":
		return errors.New("--recovery-identity is required to decrypt the backup. On a node, --config is enough if the backup was created under the current root key")
	case c.Resource != "" && (c.Key != "" || c.KeepNewer):
		return errors.New("--resource cannot be combined with --key or --keep-newer")
	case c.Compromised != "" && (c.Resource == "" || c.Compromised != "yes" && c.Compromised != "no"):
		return errors.New("--compromised must be yes or no, and requires --resource")
	case c.Key == "" && c.Resource == "" && c.WithoutOwner:
		return errors.New("--without-owner applies to a single resource and requires --key or --resource")
	case c.Key != "" && c.KeepNewer:
		return errors.New("--keep-newer applies only to a restore of the whole cluster: --key removes nothing")
	}
	return nil
}

// Run reads the backup and restores one key, one other resource or the whole cluster from it.
func (c *Restore) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.client(std)
	if err != nil {
		return err
	}
	keys, err := c.Keys()
	if err != nil {
		return err
	}
	if len(keys.Identities) > 0 {
		keys.Fallbacks = append(keys.Fallbacks, func() (*kmscrypto.Root, error) { return currentRoot(ctx, client, keys), nil })
	}
	if c.Seal != "" {
		keys.Fallbacks = append(keys.Fallbacks, func() (*kmscrypto.Root, error) { return c.rootKey(ctx, std, c.Data) })
	}
	b, err := keys.Open(c.File)
	if err != nil {
		return err
	}
	if c.Resource != "" {
		return c.restoreResource(ctx, std, client, b)
	}
	if c.Key == "" {
		return c.restoreAll(ctx, std, client, b, keys)
	}
	return c.restoreKey(ctx, std, client, b)
}

// currentRoot returns the root key in use if the identities open a new backup, and nil otherwise.
// So the current recovery identity also opens backups from before kmsd rotate-recovery, until the
// root key is replaced.
func currentRoot(ctx context.Context, client *adminclient.Client, keys *backupfile.Keys) *kmscrypto.Root {
	var current bytes.Buffer
	if client.Export(ctx, &current) != nil {
		return nil
	}
	file, err := backup.Read(bytes.NewReader(current.Bytes()))
	if err != nil {
		return nil
	}
	root, _ := file.Root(keys.Identities...)
	return root
}
