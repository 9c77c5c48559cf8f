package nodecmd

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// A sealChanger chooses the user for each step when root changes the seal of another user's node.
// owner is that user. It is nil if the caller runs the node, and then no step changes the user.
type sealChanger struct {
	owner   *machine.User
	dataDir string
	targets config.Seals
}

// newKeyFile returns the path of the first seal's key file if it is missing, and if the service could read it
// there. Otherwise it returns "". A spare is left out, because it may be meant for root alone.
func (c sealChanger) newKeyFile() string {
	first := c.targets[0]
	if c.owner == nil || first.Kind != config.SealFile || machine.Exists(first.Path()) {
		return ""
	}
	if c.owner.CheckAccess(unix.X_OK, machine.ExistingAncestor(first.Path())) != nil {
		return ""
	}
	return first.Path()
}

// createKeyFile creates newKeyFile for the service, as kmsd setup does. The service usually cannot do that,
// because the directory is a mount point that belongs to root.
func (c sealChanger) createKeyFile() error {
	path := c.newKeyFile()
	if path == "" {
		return nil
	}
	run := c.owner.Do
	if c.owner.CheckAccess(unix.W_OK, machine.ExistingAncestor(path)) != nil {
		run = c.owner.AsRoot
	}
	if err := run(func() error { return c.owner.CreatePrivate(path, newSealKey()) }); err != nil {
		return fmt.Errorf("creating the seal's key file: %w", err)
	}
	return nil
}

// do runs change as the node's user. If only root can use one of the seals, it warns, and stays root.
func (c sealChanger) do(std *cli.Streams, old config.Seals, change func() error) error {
	if c.owner == nil {
		return change()
	}
	var dirs []string
	for _, s := range c.targets {
		if s.Kind == config.SealFile && !machine.Exists(s.Path()) && s.Path() != c.newKeyFile() {
			dirs = append(dirs, machine.ExistingAncestor(s.Path()))
		}
	}
	files := append(old.Files(), c.targets.Files()...)
	why := errors.Join(c.owner.WhyOnlyRoot(unix.R_OK, files...), c.owner.WhyOnlyRoot(unix.W_OK, dirs...))
	if why == nil {
		return c.owner.Do(change)
	}
	warnOfRoot(std, c.dataDir, c.owner, why)
	if err := change(); err != nil {
		return err
	}
	if first := c.targets[0]; first.Kind == config.SealFile && c.owner.CheckAccess(unix.R_OK, first.Path()) != nil {
		fmt.Fprintf(std.Err, "Warning: the service cannot read its new key file. Let it enter the file's directory, and run: sudo chown %s %s\n",
			safetext.ShellWord(c.owner.Name), safetext.ShellWord(first.Path()))
	}
	return nil
}
