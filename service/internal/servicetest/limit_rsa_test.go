package servicetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/service/internal/testhook"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// RSA operations wait only for each other. They share no slots with key generation or symmetric
// cryptography.
func TestRSAStarvesNobody(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	sym := s.NewKey(t)
	rsa := s.Must(t, "CreateKey", obj{"KeySpec": "RSA_2048", "KeyUsage": "ENCRYPT_DECRYPT"})["KeyMetadata"].(obj)["KeyId"].(string)
	const oaep = "RSAES_OAEP_SHA_256"
	sealed := s.Must(t, "Encrypt", obj{"KeyId": rsa, "Plaintext": "AA==", "EncryptionAlgorithm": oaep})["CiphertextBlob"]
	calls := []struct {
		op, pool string
		body     obj
	}{
		{"Encrypt", "rsa", obj{"KeyId": rsa, "Plaintext": "AA==", "EncryptionAlgorithm": oaep}},
		{"Decrypt", "rsa", obj{"KeyId": rsa, "CiphertextBlob": sealed, "EncryptionAlgorithm": oaep}},
		{"ReEncrypt", "rsa", obj{"SourceKeyId": rsa, "CiphertextBlob": sealed, "SourceEncryptionAlgorithm": oaep, "DestinationKeyId": sym}},
		{"ReEncrypt", "rsa", obj{"CiphertextBlob": s.NewBlob(t, sym), "DestinationKeyId": rsa, "DestinationEncryptionAlgorithm": oaep}},
		{"Encrypt", "read", obj{"KeyId": sym, "Plaintext": "AA=="}},
		{"GenerateDataKey", "read", obj{"KeyId": sym, "KeySpec": "AES_256"}},
	}
	for _, full := range []string{"rsa", "read", "heavy", "write"} {
		empty := testhook.Of(s.Service).FillPool(full)
		for _, c := range calls {
			want := ""
			if c.pool == full {
				want = "ThrottlingException"
			}
			wantCode(t, s.Call(t, testkit.Root, c.op, c.body), want)
		}
		empty()
	}
}

// A slow call that finds its pool full runs on a spare CPU, but only while no other call needs that.
func TestSlowCallsBorrowAnIdleCPU(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		key := keyID(s.Call(t, testkit.Root, "CreateKey", obj{"KeySpec": "ECC_NIST_P384", "KeyUsage": "SIGN_VERIFY"}))
		sign := obj{"KeyId": key, "Message": "AA==", "SigningAlgorithm": "ECDSA_SHA_384"}
		testhook.Of(s.Service).FillPool("rsa")
		testhook.Of(s.Service).SetSpareCPUs(1)
		for _, other := range []string{"ListKeys", "CreateKey"} {
			time.Sleep(2 * time.Second)
			wantCode(t, s.AdminAnonymous(t, "GetAuthority", ``), "NotFoundException") // reserves no CPU
			wantCode(t, s.Call(t, testkit.Root, "Sign", sign), "")
			wantCode(t, s.Call(t, testkit.Root, "Sign", sign), "") // the first has released the slot

			wantCode(t, s.Call(t, testkit.Other, other, `{}`), "")
			wantCode(t, s.Call(t, testkit.Root, "Sign", sign), "ThrottlingException")
			time.Sleep(time.Second)
			wantCode(t, s.Call(t, testkit.Root, "Sign", sign), "ThrottlingException")
		}
	})
}
