package pod

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

const (
	fileSeal    = "file:"
	itemSealKey = "seal.key" // in the Secret
	sealKeySize = 32         // bytes

	// secretCheckTimeout keeps an API server that hangs from delaying the node's answer to kmsd doctor.
	secretCheckTimeout = 3 * time.Second
)

// errSecretUnknown marks a failure of the API server, which says nothing about the Secret.
var errSecretUnknown = errors.New("cannot read the Secret")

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

// readSealKey returns the key in the Secret, which the caller must wipe. The Secret is not mounted,
// because it may be created after the pods.
func (p *Pod) readSealKey(ctx context.Context) ([]byte, error) {
	name := p.settings.SealSecret
	data, err := p.api.Secret(ctx, name)
	switch {
	case errors.Is(err, kube.ErrNotFound):
		return nil, fmt.Errorf("the Secret %s does not exist", name)
	case errors.Is(err, kube.ErrForbidden):
		return nil, fmt.Errorf("the chart's Role or RoleBinding no longer lets the pods read the Secret %s: %w", name, err)
	case err != nil:
		return nil, fmt.Errorf("%w %s: %w", errSecretUnknown, name, err)
	case len(data[itemSealKey]) != sealKeySize:
		kmscrypto.Wipe(data[itemSealKey])
		return nil, fmt.Errorf("the Secret %s must have an item %s of %d bytes", name, itemSealKey, sealKeySize)
	}
	return data[itemSealKey], nil
}

// readNodeKey is readSealKey for a volume that has a node. It also fails if the key does not open that node.
func (p *Pod) readNodeKey(ctx context.Context) ([]byte, error) {
	key, err := p.readSealKey(ctx)
	if err != nil {
		return nil, err
	}
	sealer, err := seal.ReadCredential(bytes.NewReader(key), itemSealKey)
	if err != nil {
		return nil, err
	}
	trial := &sealTrial{Sealer: &sealer.File}
	// Any other error is not the Secret's. The node reports it, or finishes the recovery that has caused it.
	if err := cluster.CheckSeal(ctx, p.volume.data, trial); err != nil && trial.failed {
		kmscrypto.Wipe(key)
		return nil, fmt.Errorf("the key in the Secret %s does not open this pod's volume: %w", p.settings.SealSecret, err)
	}
	return key, nil
}

// A sealTrial records whether a seal has failed to open something.
type sealTrial struct {
	seal.Sealer
	failed bool
}

// Open implements seal.Sealer.
func (t *sealTrial) Open(ctx context.Context, sealed []byte, b seal.Binding) ([]byte, error) {
	key, err := t.Sealer.Open(ctx, sealed, b)
	t.failed = t.failed || err != nil
	return key, err
}

// fetchSealKey copies the key that read returns to the key file, which is in memory.
func (p *Pod) fetchSealKey(ctx context.Context, read func(context.Context) ([]byte, error)) error {
	if p.settings.SealSecret == "" {
		return nil
	}
	key, err := read(ctx)
	if err != nil {
		return err
	}
	defer kmscrypto.Wipe(key)
	return durable.WriteFile(p.keyFile(), key)
}

// fetchOrKeepSealKey lets a container restart with the key that its pod already has, or with a spare seal.
func (p *Pod) fetchOrKeepSealKey(ctx context.Context) error {
	err := p.fetchSealKey(ctx, p.readNodeKey)
	if err == nil {
		return nil
	}
	hasCopy := os.Chmod(p.keyFile(), durable.FileMode) == nil
	if !hasCopy && p.node.SealSpare == "" {
		return err
	}
	p.log.Warn("using this pod's copy of the seal's key, or its spare seal", "err", err)
	return nil
}

func (p *Pod) openSeal(ctx context.Context) (seal.Sealer, error) {
	if err := p.fetchSealKey(ctx, p.readSealKey); err != nil {
		return nil, err
	}
	return p.node.OpenSeal(ctx, false)
}

// SealSecret returns server.Config.SealSecret.
func (m *Member) SealSecret() string { return m.pod.settings.SealSecret }

// CheckSealSecret implements server.Config.CheckSealSecret. While the API server does not answer, it
// repeats the last outcome.
func (m *Member) CheckSealSecret(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, secretCheckTimeout)
	defer cancel()
	key, err := m.pod.readNodeKey(ctx)
	kmscrypto.Wipe(key)
	if !errors.Is(err, errSecretUnknown) {
		m.secretErr.Store(&err)
	}
	if last := m.secretErr.Load(); last != nil {
		return *last
	}
	return nil
}
