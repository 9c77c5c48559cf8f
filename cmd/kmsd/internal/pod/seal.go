package pod

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

const (
	fileSeal    = "file:"
	itemSealKey = "seal.key" // in the Secret
	sealKeySize = 32         // bytes
)

func (p *Pod) keyFile() string { return strings.TrimPrefix(p.node.Seal, fileSeal) }

// createSeal creates the seal's Secret unless it exists. The caller has checked that no pod has a
// node, which could need an earlier key.
func (p *Pod) createSeal(ctx context.Context) error {
	if !p.settings.CreateSeal || p.settings.SealSecret == "" {
		return nil
	}
	key := kmscrypto.Random(sealKeySize)
	defer kmscrypto.Wipe(key)
	err := p.api.CreateSecret(ctx, p.settings.SealSecret, map[string][]byte{itemSealKey: key})
	if errors.Is(err, kube.ErrConflict) {
		return nil
	}
	return err
}

// fetchSealKey copies the key from the Secret to the key file, which is in memory. The Secret is not
// mounted, because it may be created after the pods.
func (p *Pod) fetchSealKey(ctx context.Context) error {
	name := p.settings.SealSecret
	if name == "" {
		return nil
	}
	data, err := p.api.Secret(ctx, name)
	if err != nil {
		return fmt.Errorf("reading the seal's key from the Secret %s: %w", name, err)
	}
	defer kmscrypto.Wipe(data[itemSealKey])
	if len(data[itemSealKey]) != sealKeySize {
		return fmt.Errorf("the Secret %s must have an item %s of %d bytes", name, itemSealKey, sealKeySize)
	}
	return durable.WriteFile(p.keyFile(), data[itemSealKey])
}

// fetchOrKeepSealKey lets a container restart with the key that its pod already has.
func (p *Pod) fetchOrKeepSealKey(ctx context.Context) error {
	err := p.fetchSealKey(ctx)
	if err == nil || os.Chmod(p.keyFile(), durable.FileMode) != nil {
		return err
	}
	p.log.Warn("using this pod's copy of the seal's key", "err", err)
	return nil
}

func (p *Pod) openSeal(ctx context.Context) (seal.Sealer, error) {
	if err := p.fetchSealKey(ctx); err != nil {
		return nil, err
	}
	return p.node.OpenSeal(ctx, false)
}
