package seal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// File is a seal whose key is a 32-byte file that only its owner may read. Together with the data
// directory, the file gives access to every key in the cluster, so it belongs on a different
// medium.
type File struct{ b *box }

var _ Sealer = (*File)(nil)

// CreateFile creates a key file of 32 random bytes with mode 0600, and returns its seal. The file
// is durable when CreateFile returns. It fails if the directory does not exist, or with an error
// that matches fs.ErrExist if path does.
func CreateFile(path string) (*File, error) {
	key := newKey()
	if err := durable.CreateFile(path, key); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("creating the seal's key file: %s already exists: use it as it is, or specify another path: %w", path, fs.ErrExist)
		}
		return nil, fmt.Errorf("creating the seal's key file: %w", err)
	}
	return &File{b: newBox(kindFile, key)}, nil
}

// OpenFile reads the key file at path. It fails if the file does not have 32 bytes, or with an
// error that matches durable.ErrNotPrivate if group or others have any permission on it.
func OpenFile(path string) (*File, error) {
	key, err := durable.ReadPrivate(path, keySize)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("opening the seal's key file: mount the medium that holds it, or restore it from its backup: %w", err)
	case errors.Is(err, durable.ErrNotPrivate):
		return nil, fmt.Errorf("opening the seal's key file: run chmod 600 on it, and consider who may have read it: %w", err)
	case err != nil:
		return nil, fmt.Errorf("opening the seal's key file: restore it from its backup: %w", err)
	case len(key) != keySize:
		return nil, fmt.Errorf("kmsd: the seal's key file %s has %d bytes, not %d: restore it from its backup", path, len(key), keySize)
	}
	return &File{b: newBox(kindFile, key)}, nil
}

// A Credential is a seal whose key file is a systemd credential, which only systemd can decrypt.
// With the same key, it is interchangeable with File.
type Credential struct{ File }

var _ Sealer = (*Credential)(nil)

// OpenCredential reads the key at path, in the private directory that systemd created for this
// process. The file's mode is not checked, because systemd grants the service's user access through
// an ACL, which looks like a group permission.
func OpenCredential(path string) (*Credential, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("opening the seal's credential: give the unit LoadCredentialEncrypted=%s:FILE: %w", filepath.Base(path), err)
	}
	defer f.Close()
	return ReadCredential(f, path)
}

// ReadCredential reads the key of a credential that is already decrypted. Errors refer to it as path.
func ReadCredential(r io.Reader, path string) (*Credential, error) {
	key, err := bounded.ReadAll(r, keySize)
	if err != nil && !bounded.IsTooLong(err) {
		return nil, fmt.Errorf("reading the seal's credential: %w", err)
	}
	if len(key) != keySize {
		return nil, fmt.Errorf("kmsd: the seal's credential %s must have %d bytes: encrypt the key again, without a line break", path, keySize)
	}
	return &Credential{File{newBox(kindFile, key)}}, nil
}

// Kind returns "credential".
func (*Credential) Kind() string { return "credential" }

// Seal implements Sealer.
func (f *File) Seal(_ context.Context, rootKey []byte, b Binding) ([]byte, error) {
	return f.b.seal(rootKey, b)
}

// Open implements Sealer.
func (f *File) Open(_ context.Context, sealed []byte, b Binding) ([]byte, error) {
	return f.b.open(sealed, b)
}

// Kind returns "file".
func (*File) Kind() string { return kindFile }
