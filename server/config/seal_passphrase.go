package config

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/secretfile"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// These errors report flaws that make the passphrase that kmsd reads differ from the one that the
// operator has written down.
var (
	ErrPassphraseComment = errors.New("the first line is a comment, but it would be used as the passphrase: remove the comment")
	ErrPassphraseLines   = errors.New("the file has a second line of text, but only the first line is used: remove everything except the passphrase")
	ErrPassphraseSpace   = errors.New("the line starts or ends with white space, which counts as part of the passphrase: remove it")
	ErrPassphraseAccents = errors.New("the passphrase has accents as separate characters (Unicode NFD), which keyboards do not type that way: type it again, or avoid accents")
)

// maxPassphraseFile limits how much of a file is searched for a second line, in bytes.
const maxPassphraseFile = 64 << 10

// A passphraseSeal refuses to create a new seal from a flawed passphrase. A flawed passphrase that
// already unseals the node keeps working, including for rotate-root and recover.
type passphraseSeal struct {
	*seal.Remote
	setting *Seal
	flaw    atomic.Pointer[error] // the flaw of the passphrase that was read; nil if it has none
}

// openPassphrase returns a passphrase seal. create is set if the passphrase is new.
func (s *Seal) openPassphrase(create bool) (seal.Sealer, error) {
	// Check a file immediately, before the command has changed anything.
	if flaw := passphraseFileFlaw(s.value); create && flaw != nil {
		return nil, s.error("%s: %w", s.value, flaw)
	}
	p := &passphraseSeal{setting: s}
	p.Remote = seal.NewPassphrase(func(ctx context.Context) (seal.Passphrase, error) { return p.read(ctx, create) })
	return p, nil
}

func (p *passphraseSeal) read(ctx context.Context, create bool) (seal.Passphrase, error) {
	path := p.setting.value
	line, err := readPassphrase(ctx, path, create)
	if err != nil {
		return seal.Passphrase{}, err
	}
	passphrase := cleanPassphrase(line)
	flaw := passphraseFileFlaw(path)
	if flaw == nil {
		flaw = passphraseFlaw(string(passphrase.Text))
	}
	if flaw == nil {
		return passphrase, nil
	}
	flaw = fmt.Errorf("%s: %w", path, flaw)
	if create {
		return seal.Passphrase{}, flaw
	}
	p.flaw.Store(&flaw)
	passphrase.Hint = flaw.Error()
	return passphrase, nil
}

// Seal implements seal.Sealer. A spare seal's passphrase is first read when the root key is
// rotated, and its file may have changed since it was last used.
func (p *passphraseSeal) Seal(ctx context.Context, rootKey []byte, b seal.Binding) ([]byte, error) {
	sealed, err := p.Remote.Seal(ctx, rootKey, b) // reads the passphrase
	flaw := p.flaw.Load()
	if err != nil || flaw == nil {
		return sealed, err
	}
	if cluster.CheckSeal(ctx, p.setting.data, p.Remote) != nil {
		return nil, p.setting.error("%w; then restart the node", *flaw)
	}
	return sealed, nil
}

// passphraseFlaw returns the flaw of a passphrase, or nil. A generated password may start with #,
// so a line without white space is not treated as a comment.
func passphraseFlaw(line string) error {
	trimmed := strings.TrimSpace(line)
	switch {
	case textfile.IsComment(line) && strings.ContainsAny(trimmed, " \t"):
		return ErrPassphraseComment
	case trimmed != line:
		return ErrPassphraseSpace
	case strings.ContainsFunc(line, func(r rune) bool { return r >= 0x300 && r <= 0x36f }): // Combining Diacritical Marks
		return ErrPassphraseAccents
	}
	return nil
}

// passphraseFileFlaw is passphraseFlaw for a whole file. It returns nil for a pipe or a terminal,
// which it must not read, and for a file that it cannot read, which readPassphrase reports.
func passphraseFileFlaw(path string) error {
	if !isRegularFile(path) {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	data, _ := io.ReadAll(io.NewSectionReader(f, 0, maxPassphraseFile)) // does not move the offset of a shared descriptor
	defer clear(data)
	switch lines := secretfile.Lines(data); {
	case len(lines) == 0:
		return nil
	case len(lines) == 1:
		return passphraseFlaw(lines[0])
	case textfile.IsComment(lines[0]):
		return ErrPassphraseComment
	}
	return ErrPassphraseLines
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// CommentWarnings warns of each passphrase file whose comment would be used as the passphrase.
func (list Seals) CommentWarnings() (warnings []string) {
	for _, s := range list {
		if s.Kind == SealPassphrase && errors.Is(passphraseFileFlaw(s.value), ErrPassphraseComment) {
			warnings = append(warnings, "the first line of "+s.value+" is a comment and is used as the passphrase: "+
				"write only the passphrase to a new file, and run kmsd seal change")
		}
	}
	return warnings
}
