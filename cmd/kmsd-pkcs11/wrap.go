package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
)

// A wrapped seal key has this layout:
//
//	id of the cipher 1 ‖ IV ‖ ciphertext
//
// CBC, the fallback for tokens without usable GCM, is not authenticated. That is safe here: the
// seal uses the unwrapped key for AES-GCM, and there is no padding that could act as an oracle.

const keySize = 32 // in bytes

// do handles a seal's request. The name of the seal's key can match several keys, because PKCS #11
// has no atomic create-if-absent: nodes that find no key at the same time each create their own.
// Any of them can wrap, and all are tried for unwrapping.
func do(r *pkcs11.Request) ([]byte, error) {
	t, err := open(r.Key, r.PIN)
	if err != nil {
		return nil, err
	}
	keys, err := t.keys(r.Key, r.Create)
	if err != nil {
		return nil, err
	}
	if r.Wrap != nil {
		return t.wrap(keys, r.Wrap)
	}
	secret, err := t.unwrap(keys, r.Open)
	if t.warning != "" {
		fmt.Fprintln(os.Stderr, "kmsd-pkcs11: the HSM failed once, and the retry succeeded:", t.warning)
	}
	return secret, err
}

// wrap uses the first key that works: another node may still be creating one of them.
func (t *token) wrap(keys []uint, secret []byte) (wrapped []byte, err error) {
	if len(secret) != keySize {
		return nil, errors.New("the key to wrap is not 32 bytes long")
	}
	for _, key := range keys {
		if wrapped, err = t.wrapWith(key, secret); err == nil {
			break
		}
	}
	return wrapped, err
}

func (t *token) wrapWith(key uint, secret []byte) ([]byte, error) {
	c, sealed, gcmErr := t.encryptGCM(key, secret, nil)
	if gcmErr == nil {
		return append([]byte{c.id}, sealed...), nil
	}
	iv := cbcIV(secret)
	out, err := t.encryptOnce(cbc.with(iv, nil), key, secret)
	if err == nil && len(out) != len(secret) {
		err = fmt.Errorf("the HSM encrypted %d bytes to %d", len(secret), len(out))
	}
	if err != nil {
		return nil, fmt.Errorf("with GCM: %w; with CBC: %w", gcmErr, err)
	}
	return slices.Concat([]byte{cbc.id}, iv, out), nil
}

// cbcIV derives the IV from the secret, so that unwrap can recognize the right key among several.
// It is as unpredictable as a random IV, because each secret is random and is wrapped once.
func cbcIV(secret []byte) []byte {
	sum := sha256.Sum256(slices.Concat([]byte("kmsd/pkcs11-cbc-iv/v1"), secret))
	return sum[:cbc.iv]
}

func (t *token) unwrap(keys []uint, wrapped []byte) ([]byte, error) {
	if len(wrapped) == 0 || ciphers[wrapped[0]] == nil {
		return nil, errors.New("the key was wrapped in a format that this version does not support")
	}
	c, sealed := ciphers[wrapped[0]], wrapped[1:]
	if len(sealed) != c.iv+keySize+c.tag {
		return nil, errors.New("the wrapped key has the wrong length")
	}
	var failure error
	for _, key := range keys {
		secret, err := t.decryptChecked(c, key, sealed, nil)
		// Stored data may have a random IV, so only a choice among several keys depends on it.
		if err == nil && c == cbc && len(keys) > 1 && !bytes.Equal(cbcIV(secret), sealed[:c.iv]) {
			err = errSeveralKeys
		}
		if err == nil {
			return secret, nil
		}
		if failure == nil || errors.Is(failure, errWrongKey) { // a key that failed otherwise may be the right one
			failure = err
		}
	}
	return nil, failure
}
