package backupcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/config"
)

var errNoKeys = errors.New("--recovery-identity is required to decrypt the backup. On a node, --config is enough " +
	"for the node's own files, and if the backup was created under the current root key")

// An opener decrypts copies of the cluster's state with what the operator has given.
type opener struct {
	client *adminclient.Client
	keys   *backupfile.Keys
	// export returns a backup of the live state, and live its content. Each does its work once.
	export func() ([]byte, error)
	live   func() (*backupfile.Backup, error)
	seal   func() (*seal.Any, error)
	// adviser returns the adviser for an opened source.
	adviser func(s *source, live *backupfile.Backup) *adviser
}

func newOpener(ctx context.Context, std *cli.Streams, op *target.Admin, flags *backupfile.RecoveryFlags, node *nodeSeal) (o *opener, err error) {
	o = new(opener)
	if o.client, err = op.Client(std); err != nil {
		return nil, err
	}
	if o.keys, err = flags.Keys(); err != nil {
		return nil, err
	}
	o.export = sync.OnceValues(func() ([]byte, error) {
		var file bytes.Buffer
		err := o.client.Export(ctx, &file)
		return file.Bytes(), err
	})
	o.adviser = func(s *source, live *backupfile.Backup) *adviser {
		a := newAdviser(std, op, flags, node, s, live)
		a.ownRecipients = o.keys.Recipients()
		return a
	}
	o.live = sync.OnceValues(o.readExport)
	o.seal = sync.OnceValues(func() (*seal.Any, error) { return node.open(ctx, std, op) })
	o.keys.Fallbacks = append(o.keys.Fallbacks, func() (*kmscrypto.Root, error) { return o.currentRoot(), nil })
	if node.Seal != "" {
		o.keys.Fallbacks = append(o.keys.Fallbacks, func() (*kmscrypto.Root, error) { return o.rootKey(ctx, op.Data) })
	}
	return o, nil
}

func (o *opener) readExport() (*backupfile.Backup, error) {
	file, err := o.export()
	if err != nil {
		return nil, err
	}
	live, err := o.keys.Read(bytes.NewReader(file))
	if err != nil {
		return nil, fmt.Errorf("a backup of the cluster's current state is needed, but %w", err)
	}
	return live, nil
}

// currentRoot returns the root key in use if the identities open a new backup, and nil otherwise.
// So the current recovery identity also opens backups from before kmsd rotate-recovery, until the
// root key is replaced.
func (o *opener) currentRoot() *kmscrypto.Root {
	if len(o.keys.Identities) == 0 {
		return nil
	}
	current, err := o.export()
	if err != nil {
		return nil
	}
	file, err := backup.Read(bytes.NewReader(current))
	if err != nil {
		return nil
	}
	root, _ := file.Root(o.keys.Identities...)
	return root
}

// A source is a decrypted copy of the state: a backup, or a node's files.
type source struct {
	*backupfile.Backup
	path string
	// stored is nil for a backup.
	stored *cluster.StoredState
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (o *opener) open(ctx context.Context, path string) (*source, error) {
	if !isDirectory(path) {
		b, err := o.keys.Open(path)
		return &source{Backup: b, path: path}, err
	}
	stored, err := cluster.ReadState(ctx, path, o.currentRoot(), func() (seal.Sealer, error) { return o.seal() })
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	o.keys.AddRoot(stored.Keyring.Root())
	state := stored.Machine.Snapshot()
	header := backup.Header{
		ClusterID: stored.Keyring.ClusterID(), ClusterVersion: state.View().ClusterVersion(),
		Index: state.Index(), Created: time.UnixMilli(state.Time()).UTC(),
	}
	return &source{Backup: &backupfile.Backup{Header: header, Machine: stored.Machine, Keyring: stored.Keyring}, path: path, stored: stored}, nil
}

const originPurpose = "kmsd/restore-origin/v1"

// opensAllOf reports whether the cluster has the newest keyring term of a source, as a rollback requires.
func opensAllOf(live, source *backupfile.Backup) bool {
	sealed, err := source.Keyring.Seal(originPurpose, "", []byte{1})
	if err == nil {
		_, err = live.Keyring.Open(originPurpose, "", sealed)
	}
	return err == nil
}

// chooseBackup returns the newest backup in a directory that has writes which the cluster lacks, or else the newest.
func (o *opener) chooseBackup(dir string) (string, error) {
	files, err := backupsIn(dir)
	if err != nil || len(files) == 0 {
		return dir, err // opening it reports that it holds nothing
	}
	live, err := o.live()
	if err != nil {
		return "", err
	}
	return append(backupsAhead(live, dir), files...)[0], nil
}

// backupsAhead returns the automatic backups in a directory that a state does not contain, newest first.
func backupsAhead(of *backupfile.Backup, dir string) []string {
	names, _ := server.ListBackups(context.Background(), &config.Backup{Dir: dir}) // then none is known to be ahead
	return server.BackupsAhead(of.Machine.Snapshot(), dir, names)
}

// checkOrigin refuses a source that shares no keyring term with the live state. The cluster's
// ID proves nothing, because anyone can encrypt a file with that ID to the recovery identity.
func (s *source) checkOrigin(live *backupfile.Backup) error {
	for number, wrapped := range s.Machine.View().WrappedTerms() {
		term, err := s.Keyring.At(map[uint32][]byte{number: wrapped})
		if err != nil {
			return fmt.Errorf("%s: %w", s.path, err)
		}
		if sealed, err := term.Seal(originPurpose, "", []byte{1}); err == nil {
			if _, err := live.Keyring.Open(originPurpose, "", sealed); err == nil {
				return nil
			}
		}
	}
	return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("%s belongs to another cluster", s.path)}
}
