package servicetest_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/service/internal/testhook"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// When the heavy pool is full, RSA key pairs are throttled immediately. Other calls continue,
// including dry runs, which generate no key.
func TestDataKeyPairsUnderLoad(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	empty := testhook.Of(s.Service).FillPool("heavy")
	for _, op := range []string{"GenerateDataKeyPair", "GenerateDataKeyPairWithoutPlaintext"} {
		for _, spec := range []string{"RSA_2048", "RSA_3072", "RSA_4096"} {
			wantAnswer(t, s.Call(t, testkit.Root, op, obj{"KeyId": key, "KeyPairSpec": spec}), "ThrottlingException", throttledText)
			wantCode(t, s.Call(t, testkit.Root, op, obj{"KeyId": key, "KeyPairSpec": spec, "DryRun": true}), "DryRunOperationException")
		}
		for spec := range strings.FieldsSeq("ECC_NIST_P256 ECC_NIST_P384 ECC_NIST_P521 ECC_SECG_P256K1 ECC_NIST_EDWARDS25519 ML_KEM_512 ML_KEM_768 ML_KEM_1024") {
			wantCode(t, s.Call(t, testkit.Root, op, obj{"KeyId": key, "KeyPairSpec": spec}), "")
		}
	}
	wantCode(t, s.Call(t, testkit.Root, "Encrypt", obj{"KeyId": key, "Plaintext": "AA=="}), "")
	empty()
	wantCode(t, s.Call(t, testkit.Root, "GenerateDataKeyPair", obj{"KeyId": key, "KeyPairSpec": "RSA_2048"}), "")
}

// A call that waits to generate a key holds no other slot, waits for a limited time, and releases
// its slots.
func TestDataKeyPairsHoldNoSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		key := s.NewKey(t)
		testhook.Of(s.Service).Limit("read", 1)
		leave := testhook.Of(s.Service).Hold("heavy")
		body := obj{"KeyId": key, "KeyPairSpec": "RSA_2048"}
		made := make(chan testkit.Answer, 1)
		go func() { made <- s.Call(t, testkit.Root, "GenerateDataKeyPair", body) }()
		synctest.Wait()
		wantCode(t, s.Call(t, testkit.Root, "Encrypt", obj{"KeyId": key, "Plaintext": "AA=="}), "")
		wantAnswer(t, <-made, "ThrottlingException", throttledText)
		go func() { made <- s.Call(t, testkit.Root, "GenerateDataKeyPair", body) }()
		synctest.Wait()
		leave()
		wantCode(t, <-made, "")
		for range 2 {
			wantCode(t, s.Call(t, testkit.Root, "GenerateDataKeyPairWithoutPlaintext", body), "")
			wantCode(t, s.Call(t, testkit.Root, "Encrypt", obj{"KeyId": key, "Plaintext": "AA=="}), "")
		}
	})
}
