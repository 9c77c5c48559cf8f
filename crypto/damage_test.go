package crypto_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func wantDamaged(t *testing.T, what string, out []byte, err error) {
	t.Helper()
	if out != nil || !errors.Is(err, crypto.ErrDamaged) {
		t.Errorf("%s: got %d bytes, %v; want ErrDamaged", what, len(out), err)
	}
}

func TestDamagedMaterialFailsAndIsOpenedAgain(t *testing.T) {
	t.Parallel()
	for _, damage := range []func(*crypto.Material){(*crypto.Material).DamageSecret, (*crypto.Material).DamagePrefix} {
		c, o, key := crypto.NewMaterialCache(4, 4), &opener{t: t}, crypto.MaterialKey{KeyID: uuidKey}
		h := get(t, c, o, key)
		blob := encrypt(t, h.Opened(), nil, planted)
		damage(h.Opened())
		out, err := h.Opened().Encrypt(nil, nil, planted)
		wantDamaged(t, "Encrypt", out, err)
		out, err = decrypt(h.Opened(), nil, blob)
		wantDamaged(t, "Decrypt", out, err)
		h.Release()
		h = get(t, c, o, key)
		if out, err := decrypt(h.Opened(), nil, blob); err != nil || !bytes.Equal(out, planted) || o.unwiped() != 1 {
			t.Errorf("after the damage: %v, with %d materials in memory", err, o.unwiped())
		}
		h.Release()
	}
}

func TestDamagedMACKeyFails(t *testing.T) {
	t.Parallel()
	key, err := crypto.OpenMACKey(awstypes.HMAC256, bytes.Clone(planted))
	if err != nil {
		t.Fatal(err)
	}
	key.Damage(bytes.Clone(planted))
	out, err := key.MAC(awstypes.HMAC256.MacAlgorithms()[0], planted)
	wantDamaged(t, "MAC", out, err)
}

func TestDamagedPrivateKeysFail(t *testing.T) {
	t.Parallel()
	for _, spec := range asymmetricSpecs {
		if len(spec.EncryptionAlgorithms()) > 0 {
			continue // crypto/rsa verifies its own signatures
		}
		t.Run(string(spec), func(t *testing.T) {
			key := openFixture(t, spec)
			_, ciphertext, notKEM := key.Public().Encapsulate()
			_, notECDH := key.DeriveSharedSecret(key.Public().DER())
			key.Damage()
			if algorithms := spec.SigningAlgorithms(); len(algorithms) > 0 {
				out, err := key.Sign(algorithms[0], awstypes.MessageRaw, planted)
				wantDamaged(t, "Sign", out, err)
			}
			if notECDH == nil {
				out, err := key.DeriveSharedSecret(key.Public().DER())
				wantDamaged(t, "DeriveSharedSecret", out, err)
			}
			if notKEM == nil {
				out, err := key.Decapsulate(ciphertext)
				wantDamaged(t, "Decapsulate", out, err)
			}
		})
	}
}

func TestDamagedPublicKeysFail(t *testing.T) {
	t.Parallel()
	key := parsePublic(t, awstypes.RSA2048, fixture(t, awstypes.RSA2048).Public)
	key.Damage()
	out, err := key.Encrypt(awstypes.RSAESOAEPSHA256, planted)
	wantDamaged(t, "Encrypt", out, err)
	key = parsePublic(t, awstypes.MLKEM768, fixture(t, awstypes.MLKEM768).Public)
	key.Damage()
	_, out, err = key.Encapsulate()
	wantDamaged(t, "Encapsulate", out, err)
}

func TestDamagedKeyringTermFails(t *testing.T) {
	t.Parallel()
	k := newKeyring(t, cluster, 1)
	record, entry := seal(t, k, "purpose", "id", planted), sealEntry(t, k, header, planted)
	if err := k.Verify(); err != nil {
		t.Fatal(err)
	}
	k.Damage()
	wantDamaged(t, "Verify", nil, k.Verify())
	out, err := k.Seal("purpose", "id", planted)
	wantDamaged(t, "Seal", out, err)
	out, err = k.Open("purpose", "id", record)
	wantDamaged(t, "Open", out, err)
	out, err = k.SealEntry(header, planted)
	wantDamaged(t, "SealEntry", out, err)
	_, out, err = k.OpenEntry(entry)
	wantDamaged(t, "OpenEntry", out, err)
	_, err = k.SealStream(io.Discard, 1)
	wantDamaged(t, "SealStream", nil, err)
	wantDamaged(t, "Rewrap", nil, panicOf(func() { k.Rewrap(crypto.NewRoot()) }))
}

func TestDamagedRootKeyFails(t *testing.T) {
	t.Parallel()
	k := crypto.NewKeyring(cluster, crypto.NewRoot())
	terms := wrap(t, k, 1)
	load(t, k, terms)
	root := k.Root()
	box := root.Seal("purpose", "id", planted)
	root.Damage()
	_, err := k.At(terms)
	wantDamaged(t, "At", nil, err)
	out, err := root.Open("purpose", "id", box)
	wantDamaged(t, "Open", out, err)
	wantDamaged(t, "Seal", nil, panicOf(func() { root.Seal("purpose", "id", planted) }))
	wantDamaged(t, "Bytes", nil, panicOf(func() { root.Bytes() }))
}

func panicOf(f func()) (err error) {
	defer func() { err, _ = recover().(error) }()
	f()
	return nil
}
