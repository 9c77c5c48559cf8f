package nodecmd

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/config"
)

// A sealChanger chooses the user for each step when root changes the seal of another user's node.
// owner is that user. It is nil if the caller runs the node, and then no step changes the user.
type sealChanger struct {
	owner   *machine.User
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

// do runs change as the node's user.
func (c sealChanger) do(change func() error) error {
	if c.owner == nil {
		return change()
	}
	return c.owner.Do(change)
}

// opener returns open, or a function that calls it as root if only root can use or create one of the seals.
// It must be called as root, and its result during do.
func (c sealChanger) opener(seals config.Seals, open func() (seal.Sealer, error)) func() (seal.Sealer, error) {
	rootMustCreate := func(s *config.Seal) bool {
		isNewSpare := s.Kind == config.SealFile && !machine.Exists(s.Path()) && s.Path() != c.newKeyFile()
		return isNewSpare && c.owner.CheckAccess(unix.W_OK, machine.ExistingAncestor(s.Path())) != nil
	}
	if c.owner == nil || (!needsRoot(c.owner, seals) && !slices.ContainsFunc(seals, rootMustCreate)) {
		return open
	}
	return func() (seal.Sealer, error) { return openAsRoot(c.owner, open) }
}

// warnOfUnreadableKey says if the service could not start with its new key file.
func (c sealChanger) warnOfUnreadableKey(std *cli.Streams) {
	if first := c.targets[0]; first.Kind == config.SealFile && needsRoot(c.owner, c.targets[:1]) {
		fmt.Fprintf(std.Err, "WARNING: the service cannot read its new key file. Let it enter the file's directory, and run: sudo chown %s %s\n",
			safetext.ShellWord(c.owner.Name), safetext.ShellWord(first.Path()))
	}
}
