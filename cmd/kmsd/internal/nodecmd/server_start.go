package nodecmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
)

// SetParser gives the server a function that parses its command line again, with the configuration file as it is then.
func (c *Server) SetParser(parse func() (*Server, error)) { c.parse = parse }

// settingsReader returns server.Config.ReadSettings, which is nil unless the settings come from a regular file.
func (c *Server) settingsReader(std *cli.Streams) func() (*config.Config, error) {
	if !canReadAgain(c.ConfigFile.Config) || c.parse == nil {
		return nil
	}
	return func() (*config.Config, error) {
		next, err := c.parse()
		if err != nil {
			return nil, err
		}
		next.Config.SetEnvironment(settings.Environment(std))
		return &next.Config, nil
	}
}

// canReadAgain reports whether path is a regular file, and not a pipe.
func canReadAgain(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// noNodeError adds to err which volume the data directory is on. If that is known to be missing, it replaces
// err, whose advice would create a second node beneath the mount point.
func noNodeError(dataDir string, err error) error {
	switch current, missing := machine.Mounts(os.DirFS("/"), dataDir); {
	case missing != "":
		err = fmt.Errorf("%s contains no node, because %s is not mounted: run mount %s, and start the node again", dataDir, missing, safetext.ShellWord(missing))
	case current != "":
		err = fmt.Errorf("%w. If this machine had a node, mount its volume instead: the directory is now on the mount %s", err, current)
	}
	return notConfigured(err)
}

// withPermissionAdvice adds the remedy to an error that the owner or mode of the node's files has caused.
func withPermissionAdvice(cfg *config.Config, err error) error {
	if errors.Is(err, durable.ErrNotPrivate) && errors.Is(cluster.CheckFiles(cfg.Data), durable.ErrNotPrivate) {
		return fmt.Errorf("%w. To repair the permissions, run: %s", err, server.RepairFiles(cfg.Data, err))
	}
	file, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(file, fs.ErrPermission) {
		return err
	}
	for _, dir := range []string{cfg.Data, cfg.Audit.Dir} {
		if strings.HasPrefix(file.Path+"/", strings.TrimSuffix(dir, "/")+"/") {
			return fmt.Errorf("%w. If root has left files there, run: %s", err, server.RepairFiles(dir, err))
		}
	}
	if seals, _ := cfg.Seals(); slices.Contains(seals.Files(), file.Path) {
		return fmt.Errorf("%w. The service's user must own that file, and be able to enter its directory", err)
	}
	return err
}
