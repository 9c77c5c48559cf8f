package backupfile

import (
	"fmt"
	"path/filepath"
	"strings"

	"filippo.io/age"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// maxHolderFile bounds a holder's file, in bytes.
const maxHolderFile = 64 << 10

// A holder is a person who receives one share.
type holder struct {
	file      string // with the public key
	share     string // the file to create
	recipient age.Recipient
}

// readHolder reads a holder's public key. Errors never quote the file, which may be a private key.
func readHolder(file, sharesDir string) (*holder, error) {
	data, err := bounded.ReadFile(file, maxHolderFile)
	if err != nil {
		return nil, fmt.Errorf("--holder takes a file with a public key: %w", err)
	}
	recipient, err := parseHolderKey(data)
	if err != nil {
		return nil, fmt.Errorf("--holder: %s %w", file, err)
	}
	name := strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
	return &holder{file, filepath.Join(sharesDir, name+".age"), recipient}, nil
}

// checkDistinct refuses a holder who would get another's share, or whose file would replace it.
func (h *holder) checkDistinct(other *holder) error {
	// A recipient prints its key in canonical form, without an SSH key's comment.
	if fmt.Sprint(h.recipient) == fmt.Sprint(other.recipient) {
		return fmt.Errorf("--holder: %s and %s have the same key, so one person would get two shares", other.file, h.file)
	}
	if strings.EqualFold(h.share, other.share) {
		return fmt.Errorf("--holder: %s and %s would both get the share %s: name each file after its holder", other.file, h.file, h.share)
	}
	return nil
}
