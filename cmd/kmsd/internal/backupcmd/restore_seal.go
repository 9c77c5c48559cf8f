package backupcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server/config"
)

// nodeSeal is embedded by commands that, when run on a node, can use its seal instead of the
// recovery identity. Its values come from the node's configuration.
type nodeSeal struct {
	Seal           string `env:"KMSD_SEAL" placeholder:"SEAL" help:"On a node, its seal, which opens its files without the recovery identity. Default: from the node's configuration."`
	SealSpare      string `env:"KMSD_SEAL_SPARE" placeholder:"SEAL" help:"On a node, its spare seal. Default: from the node's configuration."`
	SealOnSameDisk bool   `env:"KMSD_SEAL_ON_SAME_DISK" help:"On a node, allow a seal on the disk of its data directory. Default: from the node's configuration."`
	AuditDir       string `env:"KMSD_AUDIT_DIR" placeholder:"DIR" help:"On a node, its audit directory, which the printed steps for rejoining name. Default: from the node's configuration."`
}

// open opens the seals as the node's service does. The caller's variables stay the administrator's.
func (n *nodeSeal) open(ctx context.Context, std *cli.Streams, op *target.Admin) (*seal.Any, error) {
	if n.Seal == "" {
		return nil, cli.Usagef("the node's seal is needed to read its files: add --config with the node's configuration")
	}
	role := machine.Client
	if op.SignsWithVariables() {
		role = machine.Administrator
	}
	node := &config.Config{Data: op.Data, Seal: n.Seal, SealSpare: n.SealSpare, SealOnSameDisk: n.SealOnSameDisk}
	machine.FindService(std, op.Config, op.Data, role).Apply(ctx, node)
	return node.OpenSeal(ctx, false)
}

// rootKey unseals the root key of the node in dataDir, which decrypts the backups created under it. It does
// not use cluster.RootKey, which may finish a recovery, and would leave root's files in the directory.
func (o *opener) rootKey(ctx context.Context, dataDir string) (*kmscrypto.Root, error) {
	sealer, err := o.seal()
	if err != nil {
		return nil, err
	}
	var key []byte
	keeping := new(seal.Any)
	for _, one := range sealer.Seals {
		keeping.Seals = append(keeping.Seals, keepingSealer{one, &key})
	}
	if err := cluster.CheckSeal(ctx, dataDir, keeping); err != nil {
		return nil, fmt.Errorf("opening the root key of the node in %s: %w", dataDir, err)
	}
	return kmscrypto.ParseRoot(key)
}

// A keepingSealer keeps a copy of the last key that it has opened.
type keepingSealer struct {
	seal.Sealer
	key *[]byte
}

// Open implements seal.Sealer.
func (s keepingSealer) Open(ctx context.Context, sealed []byte, b seal.Binding) ([]byte, error) {
	key, err := s.Sealer.Open(ctx, sealed, b)
	*s.key = slices.Clone(key)
	return key, err
}
