package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
)

// needsRoot reports whether the node's user cannot use one of the seals, such as an offline spare.
// owner is nil if the caller is that user.
func needsRoot(owner *machine.User, seals config.Seals) bool {
	return owner != nil && owner.CheckAccess(unix.R_OK, seals.Files()...) != nil
}

// openAsRoot opens seals as root, during owner.Do. Only their own calls run as root, so the node's files
// stay its user's. A KMS or an HSM among them still switches to that user.
func openAsRoot(owner *machine.User, open func() (seal.Sealer, error)) (sealer seal.Sealer, err error) {
	err = owner.AsRoot(func() (err error) {
		sealer, err = open()
		return err
	})
	return config.Around(sealer, owner.AsRoot), err
}

// withNodesSeal opens the node's seals and calls use. Root does that as the user who last ran the node,
// who could not use root's files.
func withNodesSeal(ctx context.Context, cfg *config.Config, use func(seal.Sealer) error) error {
	owner := machine.NodeOwner(cfg.Data)
	seals, _ := cfg.Seals() // OpenSeal reports an error
	open := func() (seal.Sealer, error) { return cfg.OpenSeal(ctx, false) }
	if needsRoot(owner, seals) {
		return owner.Do(func() error {
			sealer, err := openAsRoot(owner, open)
			if err != nil {
				return err
			}
			return use(sealer)
		})
	}
	if err := owner.Become(); err != nil {
		return err
	}
	sealer, err := open()
	if err != nil {
		return err
	}
	return use(sealer)
}

// dropRoot makes root continue as the user who last ran the node, unless only root can start it with these settings.
func (c *Server) dropRoot(ctx context.Context, log *slog.Logger, std *cli.Streams) error {
	owner := machine.OwnerOf(cluster.NodeFile(c.Config.Data))
	if owner == nil || c.member != nil { // a pod's user is always the same
		return nil
	}
	if err := c.whyOnlyRoot(ctx, std, owner); err != nil {
		log.Warn("the node runs as root, because the owner of its files could not start it", "err", err)
		return nil
	}
	log.Info("the node runs as the owner of its files instead of root", "name", owner.Name)
	return owner.Become()
}

// firstUnprivilegedPort is the lowest port on which every user may listen.
const firstUnprivilegedPort = 1024

// whyOnlyRoot returns nil if owner can start the node, or if root cannot either.
func (c *Server) whyOnlyRoot(ctx context.Context, std *cli.Streams, owner *machine.User) error {
	cfg := &c.Config
	for _, addr := range slices.Concat(cfg.API.Listen, []string{cfg.Cluster.Listen, cfg.Metrics.Listen, cfg.XKS.Listen, cfg.KMIP.Listen}) {
		_, text, _ := net.SplitHostPort(addr) // an address is valid or empty
		if port, _ := strconv.Atoi(text); port > 0 && port < firstUnprivilegedPort {
			return fmt.Errorf("port %d is privileged", port)
		}
	}
	seals, _ := cfg.Seals() // checked by Validate
	if err := owner.CheckAccess(unix.R_OK, append(seals.Files(), c.ConfigFile.Config)...); err != nil {
		return err
	}
	checkFiles := func() error {
		return errors.Join(cluster.CheckFiles(cfg.Data), server.CheckStart(ctx, cfg, wallTime(std)).Err(server.StartFails))
	}
	checkSeals := func() error {
		stores := server.CheckStart(ctx, cfg, wallTime(std)).HSMs
		defer stores.Close()
		return cfg.CheckSeals(ctx, stores, io.Discard)
	}
	for _, check := range []func() error{checkFiles, checkSeals} {
		if err := owner.Do(check); err != nil && check() == nil {
			return err
		}
	}
	return nil
}
