package seal

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/crypto/scrypt"
)

// minPassphrase is the minimum length of a passphrase for sealing, in bytes. Only its entropy
// protects a stolen disk. Six random words are enough, and they are rarely shorter than this.
const minPassphrase = 20

// The scrypt parameters (RFC 7914). One guess costs 128 MiB of memory and a few tenths of a second.
const (
	scryptN    = 1 << 17
	scryptR    = 8
	scryptP    = 1
	saltSize   = 16
	saltFormat = 1 // the first stored byte, which identifies these parameters
)

// passphrase is a KeyService that derives keys from a passphrase. Its "wrapped key" is just the
// salt.
type passphrase struct {
	read func(context.Context) (Passphrase, error)
	mu   sync.Mutex
	text func() Passphrase // guarded by mu; nil until read; a closure hides it from formatters
}

// A Passphrase holds the secret of a passphrase seal. Raw is the content of the file that Text was
// read from, or nil if they are the same. Stored data may be sealed with Raw.
type Passphrase struct {
	Text, Raw []byte
	// Hint names a likely cause, for the error if the passphrase is wrong. It may be empty.
	Hint string
}

var errWrongPassphrase = errors.New("wrong passphrase")

// String and GoString redact the passphrase.
func (Passphrase) String() string   { return "a passphrase" }
func (Passphrase) GoString() string { return "a passphrase" }

var _ KeyService = (*passphrase)(nil)

// NewPassphrase returns a passphrase seal. The passphrase is read on first use and then cached.
func NewPassphrase(read func(context.Context) (Passphrase, error)) *Remote {
	return NewRemote(kindPassphrase, &passphrase{read: read})
}

func (p *passphrase) get(ctx context.Context) (Passphrase, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.text == nil {
		text, err := p.read(ctx)
		if err != nil {
			return Passphrase{}, fmt.Errorf("reading the passphrase: %w", err)
		}
		p.text = func() Passphrase { return text }
	}
	return p.text(), nil
}

// NewKey implements KeyService.
func (p *passphrase) NewKey(ctx context.Context, b Binding) (key, wrapped []byte, err error) {
	text, err := p.get(ctx)
	if err != nil {
		return nil, nil, err
	}
	if len(text.Text) < minPassphrase {
		return nil, nil, fmt.Errorf("kmsd: the passphrase is shorter than %d characters: use six random words", minPassphrase)
	}
	wrapped = make([]byte, 1+saltSize)
	wrapped[0] = saltFormat
	_, _ = rand.Read(wrapped[1:]) // never fails
	key, err = p.OpenKey(ctx, wrapped, b)
	return key, wrapped, err
}

// OpenKey implements KeyService. A wrong passphrase yields a wrong key, which is detected only when
// the key is used.
func (p *passphrase) OpenKey(ctx context.Context, wrapped []byte, _ Binding) ([]byte, error) {
	if len(wrapped) != 1+saltSize || wrapped[0] != saltFormat {
		return nil, errors.New("kmsd: the root key was sealed with passphrase parameters that this version does not support")
	}
	text, err := p.get(ctx)
	if err != nil {
		return nil, err
	}
	return scrypt.Key(text.Text, wrapped[1:], scryptN, scryptR, scryptP, keySize)
}

// reopen retries with the raw content of the passphrase file, after opening with Text has failed
// with the error why. OpenKey has already validated wrapped.
func (p *passphrase) reopen(ctx context.Context, sealed, wrapped []byte, b Binding, why error) ([]byte, error) {
	text, err := p.get(ctx)
	if err != nil || !errors.Is(why, errWrongPassphrase) {
		return nil, why
	}
	if text.Raw != nil {
		key, err := scrypt.Key(text.Raw, wrapped[1:], scryptN, scryptR, scryptP, keySize)
		if err != nil {
			return nil, err
		}
		defer clear(key)
		if rootKey, err := newBox(kindPassphrase, key).open(sealed, b); !errors.Is(err, errWrongPassphrase) {
			return rootKey, err
		}
	}
	return nil, fmt.Errorf("%w (%s)", why, cmp.Or(text.Hint, "white space and the encoding of accents must be the same as when the key was sealed"))
}
