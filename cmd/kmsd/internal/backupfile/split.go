package backupfile

import (
	"crypto/fips140"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
)

// SplitFlags is embedded by the commands that create a recovery identity.
type SplitFlags struct {
	Holder    []string `sep:"none" placeholder:"FILE" help:"Split the recovery identity into shares, and never show it. Give the flag once for each holder, with a file that has their age or SSH public key. The share of ada.pub is ada.age."`
	Threshold int      `placeholder:"N" help:"With --holder, the number of shares that it takes to open a backup: at least 2."`
	SharesDir string   `placeholder:"DIR" help:"With --holder, the directory in which to create the encrypted shares."`

	PostQuantum *bool `help:"With =false, create an X25519 recovery identity, which combines with such recipients and works with age before 1.3. A quantum computer could later open its backups. Default: post-quantum, except that kmsd rotate-recovery keeps the cluster's type."`

	holders []*holder
}

// Splits reports whether the identity is to be split.
func (f *SplitFlags) Splits() bool { return len(f.Holder) > 0 }

// ValidateSplit checks the flags without reading any file.
func (f *SplitFlags) ValidateSplit() error {
	switch {
	case !f.Splits() && (f.Threshold != 0 || f.SharesDir != ""):
		return errors.New("--threshold and --shares-dir require --holder")
	case !f.Splits():
		return nil
	case len(f.Holder) < 2 || len(f.Holder) > shamir.MaxShares:
		return fmt.Errorf("give --holder once for each of 2 to %d holders", shamir.MaxShares)
	case f.Threshold == 1:
		return errors.New("--threshold must be at least 2: with 1, each holder alone could open every backup")
	case f.Threshold < 2 || f.Threshold > len(f.Holder):
		return fmt.Errorf("--holder requires a --threshold from 2 to %d, the number of holders", len(f.Holder))
	case f.SharesDir == "":
		return errors.New("--holder requires --shares-dir")
	}
	return nil
}

// ReadHolders reads and checks the holders' keys, once. It changes nothing.
func (f *SplitFlags) ReadHolders() error {
	if f.holders != nil {
		return nil
	}
	var holders []*holder
	for _, file := range f.Holder {
		h, err := readHolder(file, f.SharesDir)
		if err != nil {
			return cli.Usagef("%w", err)
		}
		for _, other := range holders {
			if err := h.checkDistinct(other); err != nil {
				return cli.Usagef("%w", err)
			}
		}
		if _, err := os.Lstat(h.share); err == nil {
			return cli.Usagef("%s exists, and a share is never overwritten: choose another --shares-dir", h.share)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return cli.Usagef("--shares-dir: %w", err)
		}
		holders = append(holders, h)
	}
	f.holders = holders
	return nil
}

// A Recovery is a new recovery identity. If it is split, RecoveryIdentity is empty and
// RecoveryShares names the files.
type Recovery struct {
	RecoveryIdentity  string   `json:"recoveryIdentity"`
	RecoveryRecipient string   `json:"recoveryRecipient"`
	RecoveryShares    []string `json:"recoveryShares,omitempty"`
}

// NewRecovery generates a recovery identity, which is post-quantum unless the flag says otherwise. If it is
// split, all shares are on disk and have been combined again when this returns.
func (f *SplitFlags) NewRecovery(getenv func(string) string) (*Recovery, error) {
	if fips140.Enforced() {
		return nil, errFIPSOnly
	}
	identity, recipient, err := newIdentity(f.PostQuantum == nil || *f.PostQuantum)
	if err != nil {
		return nil, fmt.Errorf("generating the recovery key pair: %w", err)
	}
	return f.recoveryOf(identity, recipient, getenv)
}

func newIdentity(postQuantum bool) (identity, recipient string, err error) {
	if postQuantum {
		key, err := age.GenerateHybridIdentity()
		if err != nil {
			return "", "", err
		}
		return key.String(), key.Recipient().String(), nil
	}
	//lint:ignore SA1019 Other recipients may need this type.
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return key.String(), key.Recipient().String(), nil
}

// IsHybrid reports whether a recipient is post-quantum. age encrypts no file to such a key and another kind together.
func IsHybrid(recipient string) bool {
	_, err := age.ParseHybridRecipient(strings.TrimSpace(recipient))
	return err == nil
}

func (f *SplitFlags) recoveryOf(identity, recipient string, getenv func(string) string) (*Recovery, error) {
	if !f.Splits() {
		return &Recovery{RecoveryIdentity: identity, RecoveryRecipient: recipient}, nil
	}
	if err := f.ReadHolders(); err != nil {
		return nil, err
	}
	files, err := f.writeShares(identity, recipient, getenv)
	if err != nil {
		return nil, fmt.Errorf("writing the shares: %w", err)
	}
	return &Recovery{RecoveryRecipient: recipient, RecoveryShares: files}, nil
}

// Describe shows a new identity or its shares, and says what to do with them.
func (f *SplitFlags) Describe(r *Recovery) string {
	row := r.Rows()
	if f.Splits() {
		return "The new recovery identity exists only as shares.\n\n" + row + "\n" + f.DescribeShares()
	}
	return "Store this safely. It is shown only once.\n\n" + row + "\n"
}

// Rows returns the lines that show the identity or its shares among a command's secrets.
func (r *Recovery) Rows() string {
	if len(r.RecoveryShares) == 0 {
		return "  recovery identity   " + r.RecoveryIdentity + "\n"
	}
	return "  recovery shares     " + safetext.Line(strings.Join(r.RecoveryShares, ", ")) + "\n" +
		"  their public key    " + backup.Abbreviate("", r.RecoveryRecipient) + "\n"
}

// DescribeShares says what to do with the shares that NewRecovery has written.
func (f *SplitFlags) DescribeShares() string {
	who := fmt.Sprintf("Any %d of the %d holders can open a backup together.", f.Threshold, len(f.Holder))
	if f.Threshold == len(f.Holder) {
		who = fmt.Sprintf("It takes all %d holders to open a backup, so losing one share loses every backup.", f.Threshold)
	}
	var keys []string
	for _, h := range f.holders {
		key := strings.TrimSpace(fmt.Sprint(h.recipient))
		keys = append(keys, fmt.Sprintf("…%s (%s)", key[len(key)-8:], safetext.Line(h.file)))
	}
	who += "\nTheir keys end in " + strings.Join(keys, ", ") + "."
	return fmt.Sprintf("%s\nGive each file to its holder, to keep outside the cluster. Before real keys depend on the shares,\n"+
		"prove them all on one offline machine, and then delete shares.txt. Each holder runs age with their own file:\n\n"+
		"  umask 077\n"+
		"  age -d -i PRIVATE-KEY %s >>shares.txt\n"+
		"  kmsd backup verify NEW-BACKUP --recovery-identity shares.txt\n\n", who, safetext.ShellWord(f.holders[0].share))
}
