package backupcmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/node/config"
)

// nodeSeal is embedded by commands that, when run on a node, can use its seal instead of the
// recovery identity. Its values come from the node's configuration.
type nodeSeal struct {
	Seal           string `env:"KMSD_SEAL" hidden:""`
	SealSpare      string `env:"KMSD_SEAL_SPARE" hidden:""`
	SealOnSameDisk bool   `env:"KMSD_SEAL_ON_SAME_DISK" hidden:""`
	// AuditDir must be emptied before the machine joins again.
	AuditDir string `env:"KMSD_AUDIT_DIR" hidden:""`
}

// rootKey unseals the node's root key, which decrypts the backups created under it.
func (n *nodeSeal) rootKey(ctx context.Context, std *cli.Streams, data string) (*kmscrypto.Root, error) {
	sealer, err := n.openSeal(ctx, std, data)
	if err != nil {
		return nil, err
	}
	root, err := cluster.RootKey(ctx, data, sealer)
	if err != nil {
		return nil, fmt.Errorf("opening the root key of the node in %s: %w", data, err)
	}
	return root, nil
}

func (n *nodeSeal) openSeal(ctx context.Context, std *cli.Streams, data string) (seal.Sealer, error) {
	node := config.Config{Data: data, Seal: n.Seal, SealSpare: n.SealSpare, SealOnSameDisk: n.SealOnSameDisk}
	node.SetEnvironment(settings.Environment(std))
	return node.OpenSeal(ctx, false)
}
