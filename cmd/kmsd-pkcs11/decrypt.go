package main

import (
	"bytes"
	"errors"
	"fmt"
)

// errWrongKey is returned if the token's key works but does not decrypt a ciphertext.
var errWrongKey = errors.New("the ciphertext was not encrypted with the token's key")

// decryptChecked decrypts, and tells a wrong ciphertext (errWrongKey) from a failing device.
// Tokens do not agree on the return code for a wrong tag, and some use one that also reports
// device errors. So a ciphertext counts as wrong only if it fails again right after the key has
// passed a self-test, and with a code that is about the data or that a forged tag gets, too.
func (t *token) decryptChecked(c *cipher, key uint, sealed, data []byte) ([]byte, error) {
	text, first := t.decryptOnce(c, key, sealed, data)
	if first == nil {
		return text, nil
	}
	if c == cbc { // it accepts any ciphertext, so the device has failed
		return t.decryptAgain(first, c, key, sealed, data)
	}
	sample, err := t.selfTest(key)
	if err != nil {
		return nil, first
	}
	text, err = t.decryptAgain(first, c, key, sealed, data)
	if code, ok := errors.AsType[rv](err); ok && (code.aboutData() || errors.Is(t.decryptForged(key, sample), code)) {
		return nil, fmt.Errorf("%w: %w", errWrongKey, err)
	}
	return text, err
}

// decryptAgain repeats a decryption, and keeps the first error for the log if it was transient.
func (t *token) decryptAgain(first error, c *cipher, key uint, sealed, data []byte) ([]byte, error) {
	text, err := t.decryptOnce(c, key, sealed, data)
	if err == nil {
		t.warning = first.Error()
	}
	return text, err
}

// A sample is a GCM ciphertext that the token has just made and decrypted.
type sample struct {
	cipher       *cipher
	sealed, data []byte
}

// selfTest checks that the key decrypts what it encrypts with GCM.
func (t *token) selfTest(key uint) (*sample, error) {
	text := make([]byte, keySize)
	c, sealed, err := t.encryptGCM(key, text, text)
	if err != nil {
		return nil, err
	}
	got, err := t.decryptOnce(c, key, sealed, text)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(got, text) {
		return nil, errors.New("the key does not decrypt what it encrypts")
	}
	return &sample{c, sealed, text}, nil
}

// decryptForged returns the token's error for a wrong tag.
func (t *token) decryptForged(key uint, s *sample) error {
	forged := bytes.Clone(s.sealed)
	forged[len(forged)-1] ^= 1
	_, err := t.decryptOnce(s.cipher, key, forged, s.data)
	return err
}
