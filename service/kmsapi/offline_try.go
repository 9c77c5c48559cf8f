package kmsapi

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

var (
	trialMessage = []byte("kmsd offline trial")
	errMismatch  = errors.New("the operation and its inverse disagree")
)

// TryOffline performs a key's cryptographic operation and its inverse with each generation of its
// material, whatever the key's policy and state. It returns ErrNoMaterial if the state has none. It
// never calls a custom key store.
func TryOffline(keyring *crypto.Keyring, v *fsm.View, key *fsm.Key) error {
	if key.External != nil {
		return ErrNoMaterial
	}
	result := ErrNoMaterial
	for from, more := uint32(0), true; more; {
		var page []*fsm.Material
		page, more = v.Materials(key.MaterialOwner(), from, 100)
		for _, m := range page {
			from = m.Seq + 1
			if !m.Present() {
				continue
			}
			result = tryMaterial(keyring, key, m)
			if result != nil {
				return fmt.Errorf("the material %s of %s: %w", m.ID, key.ARN(), result)
			}
		}
	}
	if result != nil && key.Origin != awstypes.OriginExternal { // only imported material can be deleted
		return fmt.Errorf("%s has lost its material", key.ARN())
	}
	return result
}

func tryMaterial(keyring *crypto.Keyring, key *fsm.Key, m *fsm.Material) error {
	secret, err := keyring.Open(MaterialPurpose, materialName(m.KeyID, m.ID), m.Sealed)
	if err != nil {
		return err
	}
	switch {
	case key.Spec.Asymmetric():
		return tryKeyPair(key, secret, m.Public)
	case key.Usage == awstypes.GenerateVerifyMac:
		return tryMAC(key.Spec, secret)
	}
	return trySymmetric(m.KeyID, secret)
}

func trySymmetric(keyID string, secret []byte) error {
	material, err := crypto.OpenMaterial(keyID, secret)
	if err != nil {
		return err
	}
	defer material.Wipe()
	context, err := crypto.CanonicalContext(nil)
	if err != nil {
		return err
	}
	ciphertext, err := material.Encrypt(nil, context, trialMessage)
	if err != nil {
		return err
	}
	blob, err := crypto.ParseBlob(ciphertext)
	if err != nil {
		return err
	}
	plaintext, err := material.Decrypt(nil, context, blob)
	return wantEqual(plaintext, trialMessage, err)
}

func tryMAC(spec awstypes.KeySpec, secret []byte) error {
	key, err := crypto.OpenMACKey(spec, secret)
	if err != nil {
		return err
	}
	defer key.Wipe()
	algorithm := spec.MacAlgorithms()[0]
	mac, err := key.MAC(algorithm, trialMessage)
	if err != nil {
		return err
	}
	return key.VerifyMAC(algorithm, trialMessage, mac)
}

// tryKeyPair uses the stored public key, which is the one that clients have.
func tryKeyPair(key *fsm.Key, secret, der []byte) error {
	private, err := crypto.OpenPrivateKey(key.Spec, secret, der)
	if err != nil {
		return err
	}
	defer private.Wipe()
	public, err := crypto.ParsePublicKey(key.Spec, der)
	if err != nil {
		return err
	}
	switch key.Usage {
	case awstypes.SignVerify:
		return trySigning(private, public)
	case awstypes.KeyAgreement:
		return tryAgreement(private, der)
	case awstypes.EncapsulateDecapsulate:
		return tryEncapsulation(private, public)
	}
	return tryEncryption(private, public)
}

func trySigning(private *crypto.PrivateKey, public *crypto.PublicKey) error {
	algorithm := private.Spec().SigningAlgorithms()[0]
	signature, err := private.Sign(algorithm, awstypes.MessageRaw, trialMessage)
	if err != nil {
		return err
	}
	return public.Verify(algorithm, awstypes.MessageRaw, trialMessage, signature)
}

func tryEncryption(private *crypto.PrivateKey, public *crypto.PublicKey) error {
	algorithm := private.Spec().EncryptionAlgorithms()[0]
	ciphertext, err := public.Encrypt(algorithm, trialMessage)
	if err != nil {
		return err
	}
	plaintext, err := private.Decrypt(algorithm, ciphertext)
	return wantEqual(plaintext, trialMessage, err)
}

func tryEncapsulation(private *crypto.PrivateKey, public *crypto.PublicKey) error {
	sent, ciphertext, err := public.Encapsulate()
	if err != nil {
		return err
	}
	received, err := private.Decapsulate(ciphertext)
	return wantEqual(received, sent, err)
}

func tryAgreement(private *crypto.PrivateKey, der []byte) error {
	peerSecret, peerPublic, err := crypto.GenerateKey(private.Spec())
	if err != nil {
		return err
	}
	peer, err := crypto.OpenPrivateKey(private.Spec(), peerSecret, peerPublic)
	if err != nil {
		return err
	}
	defer peer.Wipe()
	theirs, err := peer.DeriveSharedSecret(der)
	if err != nil {
		return err
	}
	ours, err := private.DeriveSharedSecret(peerPublic)
	return wantEqual(ours, theirs, err)
}

func wantEqual(got, want []byte, err error) error {
	if err == nil && !bytes.Equal(got, want) {
		return errMismatch
	}
	return err
}
