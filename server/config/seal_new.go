package config

import (
	"context"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
)

var errOwnKey = errors.New("the new seal is a key of this cluster, so the node could not start while the cluster is down. " +
	"Use another seal, add a spare with a second --to, or set --seal-under-own-key")

// A StateReader returns the state of the node that has this root key.
type StateReader func(ctx context.Context, rootKey []byte) (*fsm.View, error)

// ReadStoppedState is the StateReader of a node that is not running.
func (c *Config) ReadStoppedState(ctx context.Context, rootKey []byte) (*fsm.View, error) {
	root, err := kmscrypto.ParseRoot(slices.Clone(rootKey))
	if err != nil {
		return nil, err
	}
	stored, err := cluster.ReadState(ctx, c.Data, root, func() (seal.Sealer, error) { return nil, cluster.ErrSealed })
	if err != nil {
		return nil, err
	}
	return stored.Machine.View(), nil
}

// CheckNewSeals applies the rules for the targets of a seal change that do not need to open them.
func (c *Config) CheckNewSeals(seals Seals) error {
	return errors.Join(seals.Validate(c.Data), c.checkSealDisk(seals), c.CheckNewKeyFiles(seals))
}

// NewSeals opens the targets of a seal change, and creates missing key files. Unless the settings allow
// it, the result refuses to seal a root key only under keys of that node's own cluster.
func (c *Config) NewSeals(ctx context.Context, names []string, readState StateReader) (seal.Sealer, error) {
	seals, err := c.ParseSeals(names)
	if err == nil {
		err = c.CheckNewSeals(seals)
	}
	if err != nil {
		return nil, err
	}
	c.recordRejectedPINs()
	sealer, err := seals.Open(ctx, true)
	if err != nil {
		return nil, err
	}
	if c.SealUnderOwnKey || !seals.All(func(s *Seal) bool { return s.Kind == SealAWSKMS }) {
		return sealer, nil
	}
	return &ownKeyGuard{Sealer: sealer, seals: seals, readState: readState}, nil
}

// All reports whether every seal meets a condition.
func (list Seals) All(meets func(*Seal) bool) bool {
	return !slices.ContainsFunc(list, func(s *Seal) bool { return !meets(s) })
}

// An ownKeyGuard judges KMS seals after they have sealed, because only their responses identify the keys.
type ownKeyGuard struct {
	seal.Sealer
	seals     Seals
	readState StateReader
}

// Seal implements seal.Sealer.
func (g *ownKeyGuard) Seal(ctx context.Context, rootKey []byte, b seal.Binding) ([]byte, error) {
	sealed, err := g.Sealer.Seal(ctx, rootKey, b)
	allInKmsd := g.seals.All(func(s *Seal) bool { return s.clusterKey.Load() != nil })
	if err != nil || !allInKmsd {
		return sealed, err
	}
	state, err := g.readState(ctx, rootKey)
	if err != nil { // not wrapped, because the caller would mistake it for an error of the old seal
		return nil, errors.New("the new seal may be a key of this cluster. If it is not, set --seal-under-own-key to skip this check, " +
			"which cannot read the node's state: " + err.Error())
	}
	if g.seals.All(func(s *Seal) bool { return s.NeedsKeyOf(state) }) {
		return nil, errOwnKey
	}
	return sealed, nil
}
