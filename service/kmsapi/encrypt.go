package kmsapi

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

// symmetricDefault is the only encryption algorithm of symmetric keys, and the default of
// requests.
const symmetricDefault = "SYMMETRIC_DEFAULT"

func algorithmOr(sent string) string {
	if sent == "" {
		return symmetricDefault
	}
	return sent
}

// checkAlgorithm checks that the key's spec has the algorithm of the request. It also
// refuses an encryption context for asymmetric keys, whose algorithms cannot authenticate
// it.
func checkAlgorithm(sent string, key *service.Key, context map[string]string) error {
	if err := checkSpec(awstypes.EncryptionAlgorithm(algorithmOr(sent)), key, key.Spec.EncryptionAlgorithms()); err != nil {
		return err
	}
	if len(context) > 0 && key.Spec.Asymmetric() {
		return invalid("An encryption context is not valid for asymmetric KMS keys.")
	}
	return nil
}

// checkContext enforces the size limit of an encryption context.
func checkContext(context map[string]string) error {
	size := 0
	for k, v := range context {
		size += len(k) + len(v)
	}
	if size > crypto.MaxContext {
		return crypto.ErrContextTooLarge
	}
	return nil
}

// seal encrypts with the key's current material. checkAlgorithm must have accepted the
// algorithm.
func (a *api) seal(ctx context.Context, r *service.Request, key *service.Key, algorithm string, context map[string]string, plaintext []byte) ([]byte, error) {
	if key.Spec.Asymmetric() {
		return a.sealPublic(r, key, awstypes.EncryptionAlgorithm(algorithm), plaintext)
	}
	h, err := a.currentMaterial(r, key)
	if err != nil {
		return nil, err
	}
	defer h.Release()
	return a.sealWith(ctx, r, key, h.Opened(), context, plaintext)
}

// sealWith encrypts with the material of a symmetric key, and then with its external key if it has one.
func (a *api) sealWith(
	ctx context.Context, r *service.Request, key *service.Key, m *crypto.Material, context map[string]string, plaintext []byte,
) ([]byte, error) {
	canonical, err := crypto.CanonicalContext(context)
	if err != nil {
		return nil, err
	}
	encrypt := m.Encrypt
	if r.ViaService() != "" {
		encrypt = m.EncryptBuiltIn
	}
	blob, err := encrypt(nil, canonical, plaintext)
	if err != nil || key.External == nil {
		return blob, err
	}
	return a.sealDouble(ctx, r, key, canonical, blob)
}

// sealPublic encrypts with the public key. The maximum plaintext size depends on the key and the
// algorithm.
func (a *api) sealPublic(r *service.Request, key *service.Key, algorithm awstypes.EncryptionAlgorithm, plaintext []byte) ([]byte, error) {
	h, err := a.publicKey(r, key)
	if err != nil {
		return nil, err
	}
	defer h.Release()
	if most := h.Opened().MaxPlaintext(algorithm); len(plaintext) > most {
		return nil, invalid("Algorithm " + string(algorithm) + " and key spec " + string(key.Spec) +
			" cannot encrypt data larger than " + strconv.Itoa(most) + " bytes.")
	}
	return h.Opened().Encrypt(algorithm, plaintext)
}

// open decrypts a ciphertext. checkAlgorithm must have accepted the algorithm. Every invalid
// ciphertext causes the same error after the same amount of work, unless an XKS proxy rejects it.
// The caller must wipe the plaintext unless it returns it. Only symmetric keys have a material ID.
func (a *api) open(
	ctx context.Context, r *service.Request, key *service.Key, algorithm string, context map[string]string, ciphertext []byte,
) (plaintext []byte, materialID *string, err error) {
	if key.Spec.Asymmetric() {
		plaintext, err = a.openPrivate(r, key, awstypes.EncryptionAlgorithm(algorithm), ciphertext)
		return plaintext, nil, err
	}
	canonical, err := crypto.CanonicalContext(context)
	if err != nil {
		return nil, nil, err
	}
	if key.BlobErr != nil || r.ViaService() != "" && !key.Blob.BuiltIn() {
		return nil, nil, invalidCiphertext(crypto.DummyDecrypt(canonical, ciphertext))
	}
	h, ok, err := a.material(r, key, key.Blob.MaterialID)
	if err != nil {
		return nil, nil, err
	}
	if !ok {
		return nil, nil, invalidCiphertext(crypto.DummyDecrypt(canonical, ciphertext))
	}
	defer h.Release()
	if err := checkCiphertextMaterial(r, key, h.Opened().ID()); err != nil {
		return nil, nil, err
	}
	if key.External != nil {
		plaintext, err = a.openDouble(ctx, r, key, h.Opened(), canonical)
		return plaintext, new(h.Opened().ID()), err
	}
	plaintext, err = h.Opened().Decrypt(nil, canonical, key.Blob)
	if err != nil {
		return nil, nil, invalidCiphertext(err)
	}
	return plaintext, new(h.Opened().ID()), nil
}

// openPrivate decrypts with the private key. Asymmetric ciphertexts do not identify their key.
func (a *api) openPrivate(r *service.Request, key *service.Key, algorithm awstypes.EncryptionAlgorithm, ciphertext []byte) ([]byte, error) {
	h, err := a.privateKey(r, key)
	if err != nil {
		return nil, err
	}
	defer h.Release()
	plaintext, err := h.Opened().Decrypt(algorithm, ciphertext)
	if err != nil {
		return nil, asymmetricDecryptError(key)
	}
	return plaintext, nil
}

// invalidCiphertext is the error for every ciphertext that cannot be decrypted.
func invalidCiphertext(cause error) error {
	if errors.Is(cause, crypto.ErrDamaged) { // the node is at fault, and a retry succeeds
		return cause
	}
	return &awstypes.Error{Code: awstypes.CodeInvalidCiphertext}
}

// checkSource is checkAlgorithm for ciphertexts. A request for an asymmetric key without an
// algorithm, which means SYMMETRIC_DEFAULT, is refused like a wrong ciphertext.
func checkSource(algorithm string, key *service.Key, context map[string]string, ciphertext []byte) error {
	if algorithm == symmetricDefault && key.Spec.Asymmetric() && ciphertext != nil {
		return asymmetricDecryptError(key)
	}
	return checkAlgorithm(algorithm, key, context)
}

// asymmetricDecryptError is the error for a ciphertext that an asymmetric key cannot decrypt.
func asymmetricDecryptError(key *service.Key) error {
	if key.BlobErr == nil {
		return service.ErrIncorrectKey // the ciphertext identifies a different key
	}
	return invalidCiphertext(nil)
}

func (a *api) encrypt(ctx context.Context, r *service.Request, in *wire.EncryptRequest) (*wire.EncryptResponse, error) {
	key, algorithm := &r.Keys[0], algorithmOr(in.EncryptionAlgorithm)
	if err := checkAlgorithm(algorithm, key, in.EncryptionContext); err != nil {
		return nil, err
	}
	blob, err := a.seal(ctx, r, key, algorithm, in.EncryptionContext, in.Plaintext)
	if err != nil {
		return nil, err
	}
	r.Record.Additional.OptString("keyMaterialId", shownMaterial(key))
	return &wire.EncryptResponse{CiphertextBlob: blob, KeyId: &key.ARN, EncryptionAlgorithm: algorithm}, nil
}

// shownMaterial returns the ID of the material that seal uses. Only responses for symmetric keys
// include it.
func shownMaterial(key *service.Key) *string {
	if key.Spec.Asymmetric() {
		return nil
	}
	return &key.CurrentMaterial
}

// ignoreCiphertext is the DryRunModifier that leaves the ciphertext out of a dry
// run.
const ignoreCiphertext = "IGNORE_CIPHERTEXT"

// checkCiphertext checks the rules for the ciphertext of Decrypt and ReEncrypt that are not
// in the model.
func checkCiphertext(blob []byte, dryRun *bool, modifiers []string, keyID *string, keyMember string) error {
	if len(modifiers) > 0 && (!isTrue(dryRun) || keyID == nil) {
		return invalid("DryRunModifiers can be specified only together with DryRun and " + keyMember + ".")
	}
	if blob == nil && !slices.Contains(modifiers, ignoreCiphertext) {
		return invalid("1 validation error detected: Value at 'ciphertextBlob' failed to satisfy constraint: Member must not be null")
	}
	return nil
}

// checkKeyNamed requires a key ID for asymmetric algorithms, whose ciphertexts do not identify
// their key.
func checkKeyNamed(algorithm string, keyID *string, keyMember string) error {
	if keyID == nil && algorithmOr(algorithm) != symmetricDefault {
		return invalid(keyMember + " must not be null")
	}
	return nil
}

func checkDecrypt(in *wire.DecryptRequest) error {
	if err := checkCiphertext(in.CiphertextBlob, in.DryRun, in.DryRunModifiers, in.KeyId, "KeyId"); err != nil {
		return err
	}
	if err := checkKeyNamed(in.EncryptionAlgorithm, in.KeyId, "KeyId"); err != nil {
		return err
	}
	return checkContext(in.EncryptionContext)
}

// decryptBlob is the ciphertext, unless a dry run leaves it out.
func decryptBlob(in *wire.DecryptRequest) []byte {
	if slices.Contains(in.DryRunModifiers, ignoreCiphertext) {
		return nil
	}
	return in.CiphertextBlob
}

func (a *api) decrypt(ctx context.Context, r *service.Request, in *wire.DecryptRequest) (*wire.DecryptResponse, error) {
	key, algorithm := &r.Keys[0], algorithmOr(in.EncryptionAlgorithm)
	if err := checkSource(algorithm, key, in.EncryptionContext, decryptBlob(in)); err != nil {
		return nil, err
	}
	recipient, err := recipientOf(r, in.Recipient)
	if err != nil {
		return nil, err
	}
	blob := decryptBlob(in)
	if blob == nil {
		return &wire.DecryptResponse{}, nil
	}
	plaintext, materialID, err := a.open(ctx, r, key, algorithm, in.EncryptionContext, blob)
	if err != nil {
		return nil, err
	}
	r.Record.Additional.OptString("keyMaterialId", materialID)
	plaintext, sealed, err := sealFor(recipient, plaintext)
	return &wire.DecryptResponse{
		Plaintext: plaintext, CiphertextForRecipient: sealed, KeyId: &key.ARN,
		EncryptionAlgorithm: algorithm, KeyMaterialId: omitForRecipient(recipient, materialID),
	}, err
}

func checkReEncrypt(in *wire.ReEncryptRequest) error {
	if err := checkCiphertext(in.CiphertextBlob, in.DryRun, in.DryRunModifiers, in.SourceKeyId, "SourceKeyId"); err != nil {
		return err
	}
	if err := checkKeyNamed(in.SourceEncryptionAlgorithm, in.SourceKeyId, "SourceKeyId"); err != nil {
		return err
	}
	if err := checkContext(in.SourceEncryptionContext); err != nil {
		return err
	}
	return checkContext(in.DestinationEncryptionContext)
}

func reEncryptBlob(in *wire.ReEncryptRequest) []byte {
	if slices.Contains(in.DryRunModifiers, ignoreCiphertext) {
		return nil
	}
	return in.CiphertextBlob
}

func reEncryptParams(in *wire.ReEncryptRequest, p *audit.Params) {
	p.String("sourceEncryptionAlgorithm", algorithmOr(in.SourceEncryptionAlgorithm))
	p.Map("sourceEncryptionContext", in.SourceEncryptionContext)
	p.OptString("sourceKeyId", in.SourceKeyId)
	p.String("destinationKeyId", in.DestinationKeyId)
	p.String("destinationEncryptionAlgorithm", algorithmOr(in.DestinationEncryptionAlgorithm))
	p.Map("destinationEncryptionContext", in.DestinationEncryptionContext)
}

// reEncrypt works between any two kinds of keys. Source errors take precedence over destination
// errors if they can be detected without cryptography.
func (a *api) reEncrypt(ctx context.Context, r *service.Request, in *wire.ReEncryptRequest) (*wire.ReEncryptResponse, error) {
	from, to := &r.Keys[0], &r.Keys[1]
	fromAlgorithm, toAlgorithm := algorithmOr(in.SourceEncryptionAlgorithm), algorithmOr(in.DestinationEncryptionAlgorithm)
	if err := checkSource(fromAlgorithm, from, in.SourceEncryptionContext, reEncryptBlob(in)); err != nil {
		return nil, err
	}
	if err := checkAlgorithm(toAlgorithm, to, in.DestinationEncryptionContext); err != nil {
		return nil, err
	}
	blob := reEncryptBlob(in)
	if blob == nil {
		return &wire.ReEncryptResponse{}, nil
	}
	var held *crypto.Material // the destination's material, acquired before waiting for the source's proxy
	if from.External != nil && !to.Spec.Asymmetric() {
		h, err := a.currentMaterial(r, to)
		if err != nil {
			return nil, err
		}
		defer h.Release()
		held = h.Opened()
	}
	plaintext, fromMaterial, err := a.open(ctx, r, from, fromAlgorithm, in.SourceEncryptionContext, blob)
	if err != nil {
		return nil, err
	}
	defer crypto.Wipe(plaintext)
	var sealed []byte
	if held != nil {
		sealed, err = a.sealWith(ctx, r, to, held, in.DestinationEncryptionContext, plaintext)
	} else {
		sealed, err = a.seal(ctx, r, to, toAlgorithm, in.DestinationEncryptionContext, plaintext)
	}
	if err != nil {
		return nil, err
	}
	toMaterial := shownMaterial(to)
	r.Record.Additional.OptString("sourceKeyMaterialId", fromMaterial)
	r.Record.Additional.OptString("destinationKeyMaterialId", toMaterial)
	return &wire.ReEncryptResponse{
		CiphertextBlob: sealed, SourceKeyId: &from.ARN, KeyId: &to.ARN,
		SourceEncryptionAlgorithm: fromAlgorithm, DestinationEncryptionAlgorithm: toAlgorithm,
		SourceKeyMaterialId: fromMaterial, DestinationKeyMaterialId: toMaterial,
	}, nil
}
