package backupfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
)

// RecoveryFlags is embedded by the commands that open a backup.
type RecoveryFlags struct {
	RecoveryIdentity []string `sep:"none" placeholder:"FILE" help:"File with the recovery identity that kmsd init printed, with enough of its decrypted shares, or with another identity that the backup is encrypted to. Repeat the flag for several identities, such as those from before and after kmsd rotate-recovery."`
}

// Keys holds everything that an operator has for decrypting backups.
type Keys struct {
	Identities []age.Identity
	// Sets are those of the identities that were given as shares.
	Sets []ShareSet
	// roots are the root keys that are known so far. Each opens all backups that were made while
	// it was in use, whichever identities they are encrypted to.
	roots []*kmscrypto.Root
	// Fallbacks are other sources of a root key, tried in order when nothing else decrypts a
	// backup.
	Fallbacks []func() (*kmscrypto.Root, error)
	// fallbackErr has the errors of those that were tried. Each is tried only once.
	fallbackErr error
}

// A ShareSet describes the shares that were given of one identity.
type ShareSet struct {
	Recipient string
	Numbers   string // such as "1, 3 of 3"
}

// Keys reads the identity files.
func (r *RecoveryFlags) Keys() (*Keys, error) { return readIdentities(r.RecoveryIdentity...) }

// Recipients returns the public keys of the identities.
func (k *Keys) Recipients() (out []string) {
	for _, identity := range k.Identities {
		out = append(out, recipientOf(identity))
	}
	return out
}

// recipientOf returns the public key of an identity of either kind that age parses.
func recipientOf(identity age.Identity) string {
	switch id := identity.(type) {
	case *age.X25519Identity:
		return id.Recipient().String()
	case *age.HybridIdentity:
		return id.Recipient().String()
	}
	return ""
}

// Backup is a decrypted backup in memory.
type Backup struct {
	Header  backup.Header
	Machine *fsm.Machine
	Keyring *kmscrypto.Keyring
}

// Open decrypts a backup file.
func (k *Keys) Open(path string) (*Backup, error) {
	f, err := os.Open(path)
	if err != nil && strings.HasPrefix(path, awss3.Scheme) { // the AWS variables are needed for the cluster
		return nil, fmt.Errorf("%s is in a bucket, and this command reads only files: download it first, as with aws s3 cp", safetext.Redact(path))
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := k.Read(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// Read decrypts a backup from r.
func (k *Keys) Read(r io.ReadSeeker) (*Backup, error) {
	file, err := backup.Read(r)
	if err != nil {
		return nil, err
	}
	root, err := k.rootOf(file)
	if err != nil {
		return nil, err
	}
	machine, keyring, err := file.OpenWith(root)
	if err != nil {
		return nil, err
	}
	return &Backup{file.Header, machine, keyring}, nil
}

// rootOf finds the root key under which a backup was made.
func (k *Keys) rootOf(file *backup.File) (*kmscrypto.Root, error) {
	root, err := file.Root(k.Identities...)
	if err == nil {
		k.roots = append(k.roots, root)
	}
	if !errors.Is(err, backup.ErrOtherIdentity) {
		return root, err
	}
	for {
		for _, root := range k.roots {
			if root.ID() == file.Header.RootID {
				return root, nil
			}
		}
		if len(k.Fallbacks) == 0 {
			return nil, k.lockedError(&file.Header)
		}
		root, err := k.Fallbacks[0]()
		k.Fallbacks = k.Fallbacks[1:]
		if root != nil {
			k.roots = append(k.roots, root)
		}
		k.fallbackErr = errors.Join(k.fallbackErr, err)
	}
}

// lockedError returns an error that names the identities that would decrypt the backup.
func (k *Keys) lockedError(h *backup.Header) error {
	recipients := backup.Abbreviate(" or ", h.Recipients...)
	switch {
	case len(k.Identities) > 0:
		wrong := fmt.Errorf("%w: add --recovery-identity with the identity of %s (the flag may be repeated)", backup.ErrOtherIdentity, recipients)
		return errors.Join(wrong, k.fallbackErr)
	case k.fallbackErr != nil: // the node's root key is not known, and may well be the right one
		return fmt.Errorf("the node's seal cannot be used: %w\nWithout the seal, pass --recovery-identity with the identity of %s", k.fallbackErr, recipients)
	}
	return fmt.Errorf("%w than this node's: pass --recovery-identity with the identity of %s", backup.ErrOtherRoot, recipients)
}

// AddRoot makes a root key known that was found elsewhere.
func (k *Keys) AddRoot(root *kmscrypto.Root) { k.roots = append(k.roots, root) }
