package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/internal/node"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// becomeNodeUser makes root continue as the user who last ran the node, who could not use root's files.
// If only root can use one of the seals, such as an offline spare, it warns instead.
func becomeNodeUser(std *cli.Streams, dataDir string, seals config.Seals) error {
	owner := machine.NodeOwner(dataDir)
	if owner == nil {
		return nil
	}
	if why := owner.WhyOnlyRoot(unix.R_OK, seals.Files()...); why != nil {
		warnOfRoot(std, dataDir, owner, why)
		return nil
	}
	return owner.Become()
}

func warnOfRoot(std *cli.Streams, dataDir string, owner *machine.User, why error) {
	fmt.Fprintf(std.Err, "Warning: running as root, because the user %s cannot use a seal: %s\n"+
		"If this command changes the node, its files will belong to root. Then run: %s\n",
		owner.Name, safetext.Line(why.Error()), node.RepairFiles(dataDir, fs.ErrPermission))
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
		return errors.Join(cluster.CheckFiles(cfg.Data), node.CheckStart(ctx, cfg, wallTime(std)).Err(node.StartFails))
	}
	checkSeals := func() error {
		stores := node.CheckStart(ctx, cfg, wallTime(std)).HSMs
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
