package luks

import (
	"context"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// errNotEnrolled means that a volume's header has no usable token.
var errNotEnrolled = errors.New("the volume is not enrolled\nEnroll it with kmsd disk enroll")

// A Volume is a LUKS2 volume, or its detached header.
type Volume struct {
	// Passphrase returns the possible spellings of a recovery passphrase, which the Volume wipes after
	// use. It is called only when a change needs one.
	Passphrase func(ctx context.Context) ([][]byte, error)
	// Check, if set, is an additional test of a new key. If it fails, the enrollment is undone.
	Check func(ctx context.Context, key []byte) error
	// Warn, if set, reports something that does not prevent the operation.
	Warn func(message string)

	device device
	kms    KMS
}

// Open returns the volume at a path. It does not read it yet. Remove works with a nil kms.
func Open(path string, kms KMS) (*Volume, error) {
	device, err := newCryptsetup(path)
	if err != nil {
		return nil, err
	}
	return &Volume{device: device, kms: kms}, nil
}

// Key returns the passphrase of the enrolled slot: 64 hexadecimal digits. The caller wipes it.
func (v *Volume) Key(ctx context.Context) ([]byte, error) {
	h, err := v.device.header(ctx)
	if err != nil {
		return nil, err
	}
	_, key, err := v.unlockAny(ctx, h)
	return key, err
}

// unlockAny returns the newest enrollment that works, and its key. There are several only after an
// interrupted change.
func (v *Volume) unlockAny(ctx context.Context, h *header) (*enrollment, []byte, error) {
	var failures []error
	for _, e := range h.enrollments {
		if e.slot == noSlot && e.invalid == nil {
			continue
		}
		key, err := v.unlock(ctx, h, e)
		if err == nil {
			return e, key, nil
		}
		if kmsclient.CauseOf(err) == kmsclient.Unavailable {
			return nil, nil, err
		}
		failures = append(failures, err)
	}
	if len(failures) == 0 {
		return nil, nil, errNotEnrolled
	}
	return nil, nil, errors.Join(failures...)
}

// unlock returns an enrollment's key if it opens the slot.
func (v *Volume) unlock(ctx context.Context, h *header, e *enrollment) ([]byte, error) {
	if e.invalid != nil {
		return nil, e.invalid
	}
	if h.nullCipher {
		return nil, errors.New("the LUKS header names a null cipher, which encrypts nothing\nUnless the volume was formatted that way, someone has altered it: restore the header from a backup")
	}
	key, err := e.unwrap(ctx, v.kms, h.uuid)
	if err != nil {
		return nil, err
	}
	opens, err := v.device.opens(ctx, e.slot, key)
	if err == nil && !opens {
		err = fmt.Errorf("the key in token %d does not open key slot %d\nReplace it with kmsd disk rekey --key KEY", e.id, e.slot)
	}
	if err != nil {
		clear(key)
		return nil, err
	}
	return key, nil
}

// recoveryCredential asks for a passphrase, and checks that it opens a slot that is not kmsd's.
func (v *Volume) recoveryCredential(ctx context.Context, h *header) (credential, error) {
	slots := h.passphraseSlots()
	if len(slots) == 0 {
		return credential{}, errors.New("the volume has no recovery passphrase, so KMS is the only way to open it\nAdd one: cryptsetup luksAddKey --key-file <(kmsd disk key DEVICE) DEVICE")
	}
	spellings, err := v.Passphrase(ctx)
	if err != nil {
		return credential{}, err
	}
	defer func() {
		for _, passphrase := range spellings {
			clear(passphrase)
		}
	}()
	for _, passphrase := range spellings {
		for _, slot := range slots {
			if opens, err := v.device.opens(ctx, slot, passphrase); err != nil {
				return credential{}, err
			} else if opens {
				return credential{slot, append([]byte(nil), passphrase...)}, nil
			}
		}
	}
	return credential{}, errors.New("the passphrase is not a recovery passphrase of the volume\nCheck it with cryptsetup open --test-passphrase")
}

func (v *Volume) warnf(format string, args ...any) {
	if v.Warn != nil {
		v.Warn(fmt.Sprintf(format, args...))
	}
}
