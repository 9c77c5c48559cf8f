package backupfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// shareText is what a holder decrypts.
const shareText = "# Share %d of %d of a kmsd recovery identity. Any %d in one file work as --recovery-identity.\n" +
	"# public key: %s\n%s\n"

// writeShares creates each holder's file, and returns their names. If it fails, it removes them again.
func (f *SplitFlags) writeShares(identity, recipient string, getenv func(string) string) (created []string, err error) {
	shares, err := shamir.Split([]byte(identity), f.Threshold, len(f.holders))
	if err != nil {
		return nil, err
	}
	if err := makeSharesDir(f.SharesDir, getenv); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			for _, path := range created {
				_ = os.Remove(path)
			}
		}
	}()
	var stored []string
	for i, h := range f.holders {
		// durable.CreateFile needs hard links, which the file system of a USB stick may lack.
		file, err := os.OpenFile(h.share, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return created, err
		}
		created = append(created, h.share)
		cli.GiveToCaller(file, getenv)
		text := fmt.Sprintf(shareText, i+1, len(shares), f.Threshold, recipient, shares[i])
		read, err := writeAndRead(file, h.recipient, text)
		if err = errors.Join(err, file.Close()); err != nil {
			return created, fmt.Errorf("%s: %w", h.share, err)
		}
		stored = append(stored, read)
	}
	if err := durable.SyncDir(f.SharesDir); err != nil {
		return created, err
	}
	return created, checkShares(stored, f.Threshold, identity)
}

// makeSharesDir creates the directory unless it exists.
func makeSharesDir(path string, getenv func(string) string) error {
	_, err := os.Lstat(path)
	existed := err == nil
	if err := durable.MkdirAll(path); err != nil || existed {
		return err
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	cli.GiveToCaller(dir, getenv)
	return dir.Close()
}

// keyKeeper is a recipient that remembers the key of the file that is encrypted to it.
type keyKeeper struct {
	recipient age.Recipient
	fileKey   []byte
}

// Wrap implements age.Recipient.
func (k *keyKeeper) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	k.fileKey = bytes.Clone(fileKey)
	return k.recipient.Wrap(fileKey)
}

// writeAndRead encrypts text into file, syncs it, and returns what the file decrypts to.
func writeAndRead(file *os.File, recipient age.Recipient, text string) (string, error) {
	keeper := &keyKeeper{recipient: recipient}
	armored := armor.NewWriter(file)
	w, err := age.Encrypt(armored, keeper)
	if err != nil {
		return "", err
	}
	_, err = io.WriteString(w, text)
	if err := errors.Join(err, w.Close(), armored.Close(), file.Sync()); err != nil {
		return "", err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return "", err
	}
	r, err := age.Decrypt(armor.NewReader(file), age.NewInjectedFileKeyIdentity(keeper.fileKey))
	if err != nil {
		return "", err
	}
	read, err := io.ReadAll(r)
	return string(read), err
}

// checkShares combines every run of threshold shares, so that each share takes part.
func checkShares(shares []string, threshold int, identity string) error {
	for first := 0; first+threshold <= len(shares); first++ {
		var combiner shamir.Combiner
		for _, share := range shares[first : first+threshold] {
			if _, err := combiner.Add(share); err != nil {
				return err
			}
		}
		combined, err := combiner.Identities()
		if err != nil {
			return err
		}
		if len(combined) != 1 || string(combined[0]) != identity {
			return errors.New("they do not combine to the identity")
		}
	}
	return nil
}
