package server

import (
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// SealUnderOwnKey is the problem of a node that only its own cluster can unseal.
var SealUnderOwnKey = StartProblem{
	Severity: StartAtRisk, Check: doctor.Seal, fix: doctor.FixSeal,
	text: "the seal is a key of this cluster, so the node would not start while the cluster is down",
}

// needsOwnCluster judges seals that have just been used.
func needsOwnCluster(seals config.Seals, settings *config.Config, state *fsm.View) bool {
	return seals.All(func(s *config.Seal) bool { return s.NeedsKeyOf(state) || settings.LostAtReboot(s) })
}

// IsSealedUnderOwnKey makes the running node's check for SealUnderOwnKey in another process. It reads
// the state only if the node depends on some kmsd cluster.
func IsSealedUnderOwnKey(ctx context.Context, cfg *config.Config, readState config.StateReader) (bool, error) {
	seals, _ := cfg.Seals() // Finalize has parsed them
	seals = slices.DeleteFunc(seals, cfg.LostAtReboot)
	hasNode, _ := cluster.HasSealedRoot(cfg.Data) // Config.CheckSeals reports an error
	onlyKMS := len(seals) > 0 && seals.All(func(s *config.Seal) bool { return s.Kind == config.SealAWSKMS })
	if !hasNode || !onlyKMS {
		return false, nil
	}
	var rootKey []byte
	for _, s := range seals {
		sealer, err := config.Seals{s}.Open(ctx, false)
		if err != nil {
			return false, err
		}
		root, err := cluster.RootKey(ctx, cfg.Data, sealer)
		if err != nil {
			return false, err
		}
		rootKey = root.Bytes()
		defer clear(rootKey)
		if config.ClusterKeysOf(sealer) == nil {
			return false, nil
		}
	}
	state, err := readState(ctx, rootKey)
	if err != nil {
		return false, fmt.Errorf("reading the node's state: %w", err)
	}
	return needsOwnCluster(seals, cfg, state), nil
}
