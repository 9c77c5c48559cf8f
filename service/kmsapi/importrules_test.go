package kmsapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// An import enables a disabled key, and no related key. A late retry does not enable it again.
func TestImportEnablesDisabledKey(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newPrimary(t, s, obj{"Origin": "EXTERNAL"})
	body := wrapped(t, s, key, "RSAES_OAEP_SHA_256", "RSA_2048", generation(1))
	s.Must(t, "ImportKeyMaterial", body)
	replicate(t, s, key, inOtherRegion.Region)
	wantOutcome(t, importIn(t, s, inOtherRegion.Region, key, generation(1), nil), success)
	s.MustAs(t, inOtherRegion, "DisableKey", obj{"KeyId": key})
	for _, want := range []string{"Enabled", "Disabled"} {
		s.Must(t, "DisableKey", obj{"KeyId": key})
		s.MustAs(t, testkit.Root.As("one call"), "ImportKeyMaterial", body)
		wantMaterials(t, s, testkit.Region, key, want, "CURRENT IMPORTED")
		wantMaterials(t, s, inOtherRegion.Region, key, "Disabled", "CURRENT IMPORTED")
	}
}

func TestDeleteUnknownMaterial(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newKeyOf(t, s, imported)
	first, pending := crypto.MaterialID(key, generation(1)), crypto.MaterialID(key, generation(2))
	remove := func(who testkit.Caller, id string) testkit.Answer {
		return s.Call(t, who, "DeleteImportedKeyMaterial", obj{"KeyId": key, "KeyMaterialId": id})
	}
	unknown := func(id string) outcome {
		return validation("The key material " + id + " is not associated with " + testkit.ARN(key) + ".")
	}
	wantOutcome(t, remove(testkit.Root, first), unknown(first))
	wantOutcome(t, importIn(t, s, testkit.Region, key, generation(1), nil), success)
	for _, id := range []string{pending, first[:32] + strings.Repeat("0", 32)} {
		wantOutcome(t, remove(testkit.Root, id), unknown(id))
	}
	wantMaterials(t, s, testkit.Region, key, "Enabled", "CURRENT IMPORTED")

	// A deleted pending material is forgotten, but an SDK's retries of the deletion succeed.
	wantOutcome(t, importIn(t, s, testkit.Region, key, generation(2), obj{"ImportType": "NEW_KEY_MATERIAL"}), success)
	for range 3 {
		wantOutcome(t, remove(testkit.Root.As("one call"), pending), success)
	}
	wantOutcome(t, remove(testkit.Root.As("another call"), pending), unknown(pending))
	for range 2 {
		wantOutcome(t, remove(testkit.Root, first), success)
	}
	wantMaterials(t, s, testkit.Region, key, "PendingImport", "CURRENT PENDING_IMPORT")
}

// HMAC keys neither accept nor show the id of their material, not even in repeated answers and in records.
func TestMaterialIDOfHMACKey(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newImportKey(t, s, "HMAC_256", "GENERATE_VERIFY_MAC")
	body := wrapped(t, s, key, "RSAES_OAEP_SHA_256", "RSA_2048", generation(1))
	for range 2 {
		a := s.Call(t, testkit.Root.As("one call"), "ImportKeyMaterial", body)
		wantJSON(t, a.Body, `{"KeyId":"`+testkit.ARN(key)+`"}`)
		wantJSON(t, s.Record(t, a)["responseElements"], `{"keyId":"`+testkit.ARN(key)+`"}`)
	}
	named := obj{"KeyId": key, "KeyMaterialId": crypto.MaterialID(key, generation(1))}
	wantOutcome(t, s.Call(t, testkit.Root, "DeleteImportedKeyMaterial", named),
		validation("KeyMaterialId is valid only for symmetric encryption keys."))
	s.Lost = once(awstypes.ErrOutcomeUnknown)
	wantJSON(t, s.Must(t, "DeleteImportedKeyMaterial", obj{"KeyId": key}), `{"KeyId":"`+testkit.ARN(key)+`"}`)
}

// Ed25519 keys must be in DER. The public key is refused as soon as the material expires.
func TestImportEd25519(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newImportKey(t, s, "ECC_NIST_EDWARDS25519", "SIGN_VERIFY")
	der, _, err := crypto.GenerateKey(awstypes.ECCNistEdwards25519)
	if err != nil {
		t.Fatal(err)
	}
	body := func(material []byte) obj {
		return with(wrapped(t, s, key, "RSA_AES_KEY_WRAP_SHA_256", "RSA_2048", material),
			obj{"ExpirationModel": "KEY_MATERIAL_EXPIRES", "ValidTo": s.Now().Add(time.Minute).Unix()})
	}
	ber := append([]byte{0x30, 0x81}, der[1:]...) // the length in its long form
	wantOutcome(t, s.Call(t, testkit.Root, "ImportKeyMaterial", body(ber)), outcome{"InvalidCiphertextException", ""})
	s.Must(t, "ImportKeyMaterial", body(der))
	s.Must(t, "GetPublicKey", obj{"KeyId": key})
	s.Advance(time.Minute)
	wantOutcome(t, s.Call(t, testkit.Root, "GetPublicKey", obj{"KeyId": key}), pendingImport(testkit.ARN(key)))
}

// TestImportEverySpec has the other combinations with a wrapping key of 2,048 bits.
func TestWrappingsThatAreRefused(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newImportKey(t, s, "RSA_2048", "SIGN_VERIFY")
	for algorithm, want := range map[string]outcome{
		"RSAES_PKCS1_V1_5":   validation("WrappingAlgorithm RSAES_PKCS1_V1_5 is no longer supported."),
		"SM2PKE":             unsupported("WrappingAlgorithm SM2PKE is not supported in this region"),
		"RSAES_OAEP_SHA_256": validation("WrappingAlgorithm RSAES_OAEP_SHA_256 with WrappingKeySpec RSA_4096 is not supported for key material of KeySpec RSA_2048."),
	} {
		body := obj{"KeyId": key, "WrappingAlgorithm": algorithm, "WrappingKeySpec": "RSA_4096"}
		wantOutcome(t, s.Call(t, testkit.Root, "GetParametersForImport", body), want)
	}
}
