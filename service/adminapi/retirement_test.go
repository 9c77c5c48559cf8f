package adminapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// retireCurrent rotates a key, retires the material that was current, and returns a ciphertext under that.
func retireCurrent(t *testing.T, s *testkit.Solo, owner testkit.Caller, key string) (blob string) {
	t.Helper()
	before, _ := s.Machine.View().Key(testkit.Region, key)
	blob = s.MustAs(t, owner, "Encrypt", obj{"KeyId": key, "Plaintext": "AA=="})["CiphertextBlob"].(string)
	s.MustAs(t, owner, "RotateKeyOnDemand", obj{"KeyId": key})
	wantOK(t, s.Admin(t, owner, "RetireKeyMaterial", `{"keyId":"`+key+`","keyMaterialIds":["`+before.CurrentMaterial+`"]}`))
	return blob
}

func TestRestoredMaterialStaysRetired(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := s.NewKey(t)
	backup := s.Machine.Snapshot()
	s.Must(t, "RotateKeyOnDemand", obj{"KeyId": key})
	blob := retireCurrent(t, s, testkit.Root, key)
	kept, _ := s.Machine.View().BackupKey(testkit.Region, key)
	rollBack(t, s, backup)

	wantOK(t, s.Admin(t, testkit.Root, "RestoreKey", sealedKey(t, s, kept)))
	if _, refusal := s.Do(t, testkit.Root, "Decrypt", obj{"CiphertextBlob": blob}); refusal == nil || refusal.Code != "KMSInvalidStateException" {
		t.Errorf("decrypting with the restored material: got %v", refusal)
	}
}

func TestPurgeIsNotDoneWhileRetirementsRemain(t *testing.T) {
	t.Parallel()
	s := start(t)
	retireCurrent(t, s, testkit.Other, s.NewKeyOf(t, testkit.Other))
	body := bodyOf(t, "PurgeAccount")
	wantOK(t, s.Admin(t, testkit.Root, "CloseAccount", body))
	for _, done := range []bool{false, true} {
		wantSame(t, s.Admin(t, testkit.Root, "PurgeAccount", body).Body, obj{"done": done})
	}
}
