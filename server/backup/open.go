package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
)

var (
	// ErrNoBackup is returned for a file that is not a backup.
	ErrNoBackup = errors.New("this is not a kmsd backup")
	// ErrDamaged is returned for a backup in which bytes are missing, changed or added.
	ErrDamaged = errors.New("the backup is damaged: its contents changed after it was written")
	// ErrOtherIdentity is returned when none of the identities opens the backup.
	ErrOtherIdentity = errors.New("the backup was encrypted for other recovery identities")
)

// File is a backup whose checksum has been verified.
type File struct {
	Header Header
	head   []byte // all before the sealed checksum's length
	key    []byte // the root key, encrypted
	seal   []byte // the sealed checksum of head
	state  io.Reader
}

// Read verifies a backup's checksum by reading it to the end, and then parses its header. It needs
// no key. f must stay open for Open. Read returns ErrNoBackup, ErrDamaged, an I/O error, or an
// error that names an unsupported format.
func Read(f io.ReadSeeker) (*File, error) {
	size, err := f.Seek(0, io.SeekEnd)
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, fmt.Errorf("reading a backup: %w", err)
	}
	if err := checkFormat(f); err != nil {
		return nil, err
	}
	if err := CheckSum(io.MultiReader(bytes.NewReader(append([]byte(magic), format)), f)); err != nil {
		return nil, err
	}
	b := &File{}
	if err := b.readHead(f, size-sha256.Size); err != nil {
		return nil, err
	}
	return b, nil
}

// PeekHeader reads only the header of a backup, and does not verify it. The errors are those of Read.
func PeekHeader(r io.Reader) (h Header, err error) {
	if err := checkFormat(r); err != nil {
		return h, err
	}
	text, err := readPart(r)
	if err == nil && json.Unmarshal(text, &h) != nil {
		err = ErrDamaged
	}
	return h, err
}

// checkFormat reads the first bytes of a backup.
func checkFormat(f io.Reader) error {
	start := make([]byte, len(magic)+1)
	switch _, err := io.ReadFull(f, start); {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), err == nil && string(start[:len(magic)]) != magic:
		return ErrNoBackup
	case err != nil:
		return fmt.Errorf("reading a backup: %w", err)
	case start[len(magic)] != format:
		return fmt.Errorf("the backup has format %d, but this release reads format %d. Use the release that made it, or a newer one",
			start[len(magic)], format)
	}
	return nil
}

func (b *File) readHead(f io.ReadSeeker, size int64) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("reading a backup: %w", err)
	}
	r := io.LimitReader(f, size)
	b.head = make([]byte, len(magic)+1)
	if _, err := io.ReadFull(r, b.head); err != nil {
		return fmt.Errorf("reading a backup: %w", err)
	}
	var parts [3][]byte
	for i := range parts {
		part, err := readPart(r)
		if err != nil {
			return err
		}
		parts[i] = part
		if i < 2 {
			b.head = appendPart(b.head, part)
		}
	}
	b.key, b.seal, b.state = parts[1], parts[2], r
	if err := json.Unmarshal(parts[0], &b.Header); err != nil {
		return fmt.Errorf("reading a backup's header: %w", err)
	}
	return nil
}

func readPart(r io.Reader) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, ErrDamaged
	}
	n := binary.BigEndian.Uint32(length[:])
	if n > maxPart {
		return nil, ErrDamaged
	}
	part := make([]byte, n)
	if _, err := io.ReadFull(r, part); err != nil {
		return nil, ErrDamaged
	}
	return part, nil
}

// Open decrypts the state with one of the identities. It may be called only once. The returned
// keyring is the cluster's, and holds the state's terms. Open returns ErrOtherIdentity, ErrDamaged
// for damage that the checksum did not reveal, or the error of fsm.Machine.Restore for a state that
// this release does not support.
func (b *File) Open(identities ...age.Identity) (*fsm.Machine, *crypto.Keyring, error) {
	root, err := b.Root(identities...)
	if err != nil {
		return nil, nil, err
	}
	return b.OpenWith(root)
}

// ErrOtherRoot is returned when the backup was made under another root key.
var ErrOtherRoot = errors.New("the backup was made under another root key")

// OpenWith is like Open, but takes the root key that the cluster had when the backup was made. It
// returns ErrOtherRoot instead of ErrOtherIdentity.
func (b *File) OpenWith(root *crypto.Root) (*fsm.Machine, *crypto.Keyring, error) {
	if root.ID() != b.Header.RootID {
		return nil, nil, ErrOtherRoot
	}
	sum := sha256.Sum256(b.head)
	if sealed, err := root.Open(purposeHeader, b.Header.ClusterID, b.seal); err != nil || !bytes.Equal(sealed, sum[:]) {
		return nil, nil, ErrDamaged
	}
	keyring := crypto.NewKeyring(b.Header.ClusterID, root)
	plain, err := keyring.OpenStream(b.state)
	if err != nil {
		return nil, nil, fmt.Errorf("opening a backup: %w", err)
	}
	machine := fsm.New()
	if err := machine.Restore(plain); err != nil {
		return nil, nil, fmt.Errorf("reading a backup: %w", err)
	}
	return machine, keyring, nil
}

// Root decrypts the root key that the cluster had when the backup was made. Errors:
// ErrOtherIdentity, ErrDamaged.
func (b *File) Root(identities ...age.Identity) (*crypto.Root, error) {
	root, err := UnwrapRoot(b.key, identities...)
	if err == nil && root.ID() != b.Header.RootID {
		return nil, ErrDamaged
	}
	return root, err
}

// UnwrapRoot reverses WrapRoot.
func UnwrapRoot(wrapped []byte, identities ...age.Identity) (*crypto.Root, error) {
	if len(identities) == 0 {
		return nil, ErrOtherIdentity
	}
	r, err := age.Decrypt(bytes.NewReader(wrapped), identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, ErrOtherIdentity
	}
	if err != nil {
		return nil, ErrDamaged
	}
	key, err := io.ReadAll(io.LimitReader(r, crypto.RootSize+1))
	if err != nil {
		return nil, ErrDamaged
	}
	return crypto.ParseRoot(key)
}
