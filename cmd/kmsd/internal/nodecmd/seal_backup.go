package nodecmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
)

// readRootKeys returns the distinct root keys of the backups that the recovery identities open. A backup's
// age does not matter, because its state is not used. If the node in dataDir is in a rotation, its new key comes first.
func readRootKeys(
	ctx context.Context, std *cli.Streams, service *machine.Service, flags *backupfile.RecoveryFlags, sources []string, dataDir string,
) (roots []*kmscrypto.Root, err error) {
	keys, err := flags.Keys()
	if err != nil {
		return nil, err
	}
	env := service.ForRestore().Environment()
	for _, source := range sources {
		list, err := listBackups(ctx, env, source)
		if err != nil {
			return nil, fmt.Errorf("--from-backup: %w", err)
		}
		for _, stored := range list {
			err := stored.read(ctx, func(in io.Reader) (err error) {
				roots, err = appendRootKey(roots, in, keys)
				return err
			})
			if err != nil {
				fmt.Fprintln(std.Err, safetext.Line(fmt.Sprintf("Skipped %s: %v.", stored.name, err)))
			}
		}
	}
	if len(roots) == 0 {
		return nil, errNoUsableBackup
	}
	unwrap := func(wrapped []byte) (*kmscrypto.Root, error) { return backup.UnwrapRoot(wrapped, keys.Identities...) }
	return append(cluster.SuccessorRoots(dataDir, roots, unwrap), roots...), nil
}

// appendRootKey adds a backup's root key to roots. If they have it, only the header is read.
func appendRootKey(roots []*kmscrypto.Root, in io.Reader, keys *backupfile.Keys) ([]*kmscrypto.Root, error) {
	var content bytes.Buffer
	header, err := backup.PeekHeader(io.TeeReader(in, &content))
	if err != nil || slices.ContainsFunc(roots, func(root *kmscrypto.Root) bool { return root.ID() == header.RootID }) {
		return roots, err
	}
	if _, err := content.ReadFrom(in); err != nil {
		return roots, err
	}
	file, err := backup.Read(bytes.NewReader(content.Bytes()))
	if err != nil {
		return roots, err
	}
	root, err := file.Root(keys.Identities...)
	if err != nil {
		return roots, err
	}
	return append(roots, root), nil
}
