package luks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// Result describes a volume's enrollment.
type Result struct {
	UUID, KeyARN string
	Slot         int
	// Existing means that the volume was already enrolled under this key.
	Existing bool
}

// Enroll adds a key slot that the KMS key unlocks. It needs a recovery passphrase. If the volume is
// already enrolled under the same key, Enroll only tests that enrollment.
func (v *Volume) Enroll(ctx context.Context, key string) (Result, error) {
	h, unlock, err := v.lock(ctx)
	if err != nil {
		return Result{}, err
	}
	defer unlock()
	wrapped, passphrase, err := newWrappedKey(ctx, v.kms, key, h.uuid)
	if err != nil {
		return Result{}, err
	}
	defer clear(passphrase)
	if e := h.current(); e != nil {
		if e.KeyARN != wrapped.KeyARN {
			return Result{}, fmt.Errorf("the volume is already enrolled under %s\nChange the key with kmsd disk rekey", e.KeyARN)
		}
		return Result{h.uuid, e.KeyARN, e.slot, true}, v.confirm(ctx, h, e)
	}
	authority, err := v.recoveryCredential(ctx, h)
	if err != nil {
		return Result{}, err
	}
	defer clear(authority.passphrase)
	return v.replace(ctx, wrapped, passphrase, authority)
}

// confirm tests an existing enrollment and removes all others.
func (v *Volume) confirm(ctx context.Context, h *header, e *enrollment) error {
	key, err := v.unlock(ctx, h, e)
	if err != nil {
		return fmt.Errorf("the volume is already enrolled, but cannot be unlocked: %w\nkmsd disk rekey replaces the enrollment", err)
	}
	defer clear(key)
	if err := v.removeExcept(ctx, e.id); err != nil || v.Check == nil {
		return err
	}
	return v.Check(ctx, key)
}

// Rekey replaces the enrollment with a new one under key, or under the current KMS key if key is
// empty. If the current enrollment does not work, it needs key and a recovery passphrase.
func (v *Volume) Rekey(ctx context.Context, key string) (Result, error) {
	h, unlock, err := v.lock(ctx)
	if err != nil {
		return Result{}, err
	}
	defer unlock()
	current := h.current()
	if len(h.enrollments) == 0 || key == "" && current == nil {
		return Result{}, errNotEnrolled
	}
	if key == "" {
		if key, err = v.provenKey(ctx, h, current); err != nil {
			return Result{}, err
		}
	}
	wrapped, passphrase, err := newWrappedKey(ctx, v.kms, key, h.uuid)
	if err != nil {
		return Result{}, err
	}
	defer clear(passphrase)
	authority, keep, err := v.rekeyAuthority(ctx, h)
	if err != nil {
		return Result{}, err
	}
	defer clear(authority.passphrase)
	return v.replace(ctx, wrapped, passphrase, authority, keep...)
}

// provenKey returns an enrollment's KMS key if the enrollment works. Anyone who can write to the disk
// can add a token that names their own KMS key, and a new slot under it would give them the volume.
func (v *Volume) provenKey(ctx context.Context, h *header, e *enrollment) (string, error) {
	passphrase, err := v.unlock(ctx, h, e)
	if kmsclient.CauseOf(err) == kmsclient.Unavailable {
		return "", err
	}
	if err != nil {
		return "", fmt.Errorf("the current enrollment does not work: %w\nName the KMS key with --key, because the header may have been altered", err)
	}
	clear(passphrase)
	return e.KeyARN, nil
}

// rekeyAuthority returns a credential for adding a slot, and the tokens to keep until the new
// enrollment is complete.
func (v *Volume) rekeyAuthority(ctx context.Context, h *header) (credential, []int, error) {
	// A complete enrollment stays even if a newer one works, which may not have passed Check.
	var keep []int
	if current := h.current(); current != nil {
		keep = append(keep, current.id)
	}
	e, key, err := v.unlockAny(ctx, h)
	if err == nil {
		return credential{e.slot, key}, append(keep, e.id), nil
	}
	if kmsclient.CauseOf(err) == kmsclient.Unavailable {
		return credential{}, nil, err
	}
	v.warnf("The current enrollment does not work, so a recovery passphrase is needed: %v", err)
	authority, err := v.recoveryCredential(ctx, h)
	return authority, keep, err
}

// Remove removes all enrollments, after checking that a recovery passphrase opens the volume. It
// does not call KMS, and reports whether there was an enrollment.
func (v *Volume) Remove(ctx context.Context) (bool, error) {
	h, unlock, err := v.lock(ctx)
	if err != nil {
		return false, err
	}
	defer unlock()
	if len(h.enrollments) == 0 {
		return false, nil
	}
	proof, err := v.recoveryCredential(ctx, h)
	if err != nil {
		return false, err
	}
	clear(proof.passphrase)
	return true, v.removeExcept(ctx)
}

func (v *Volume) lock(ctx context.Context) (h *header, unlock func(), err error) {
	if unlock, err = v.device.lock(); err != nil {
		return nil, nil, err
	}
	if h, err = v.device.header(ctx); err != nil {
		unlock()
		return nil, nil, err
	}
	return h, unlock, nil
}

// replace makes a new enrollment the only one, in the order that the package comment gives. It first
// removes what interrupted runs have left, which is every token that is not in keep.
func (v *Volume) replace(ctx context.Context, wrapped wrappedKey, passphrase []byte, authority credential, keep ...int) (Result, error) {
	if err := v.removeExcept(ctx, keep...); err != nil {
		return Result{}, err
	}
	h, err := v.device.header(ctx)
	if err != nil {
		return Result{}, err
	}
	e, err := h.plan(wrapped)
	if err != nil {
		return Result{}, err
	}
	if err := v.add(ctx, e, passphrase, authority); err != nil {
		if undo := v.removeExcept(context.WithoutCancel(ctx), keep...); undo != nil {
			return Result{}, fmt.Errorf("%w\nRun the command again to remove the incomplete enrollment", err)
		}
		return Result{}, fmt.Errorf("%w\nThe new key slot was not kept", err)
	}
	if err := v.removeExcept(ctx, e.id); err != nil {
		return Result{}, fmt.Errorf("the new key works, but the old one was not removed: %w\nRun the command again", err)
	}
	return Result{UUID: h.uuid, KeyARN: e.KeyARN, Slot: e.slot}, nil
}

func (v *Volume) add(ctx context.Context, e *enrollment, passphrase []byte, authority credential) error {
	if err := v.putToken(ctx, e); err != nil {
		return err
	}
	if err := v.device.addSlot(ctx, e.slot, e.Iterations, passphrase, authority); err != nil {
		return err
	}
	if err := v.device.preferSlot(ctx, e.slot); err != nil {
		return err
	}
	if err := v.verify(ctx, e.id); err != nil {
		return err
	}
	e.Keyslots = []string{strconv.Itoa(e.slot)}
	return v.putToken(ctx, e)
}

func (v *Volume) putToken(ctx context.Context, e *enrollment) error {
	text, err := json.Marshal(e.token)
	if err != nil {
		return err
	}
	return v.device.putToken(ctx, e.id, text)
}

// verify unlocks a token's slot using only the stored header and KMS, and then calls Check.
func (v *Volume) verify(ctx context.Context, id int) error {
	h, err := v.device.header(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(h.enrollments, func(e *enrollment) bool { return e.id == id && e.slot != noSlot })
	if i < 0 {
		return errors.New("the header does not contain the token and its key slot")
	}
	key, err := v.unlock(ctx, h, h.enrollments[i])
	defer clear(key)
	if err != nil || v.Check == nil {
		return err
	}
	return v.Check(ctx, key)
}

// removeExcept removes all enrollments whose token is not in keep.
func (v *Volume) removeExcept(ctx context.Context, keep ...int) error {
	h, err := v.device.header(ctx)
	if err != nil {
		return err
	}
	skip := map[int]bool{noSlot: true} // slots that stay or are already gone; several tokens can name one
	for _, e := range h.enrollments {
		if slices.Contains(keep, e.id) {
			skip[e.slot] = true
		}
	}
	for _, e := range h.enrollments {
		if slices.Contains(keep, e.id) {
			continue
		}
		if !skip[e.slot] && e.ownsSlot {
			if err := v.device.removeSlot(ctx, e.slot); err != nil {
				return err
			}
			skip[e.slot] = true
		} else if !skip[e.slot] {
			v.warnf("Token %d names key slot %d, which kmsd did not create. The slot is kept.", e.id, e.slot)
		}
		if err := v.device.removeToken(ctx, e.id); err != nil {
			return err
		}
	}
	return nil
}
