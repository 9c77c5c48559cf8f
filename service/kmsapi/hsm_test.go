package kmsapi_test

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// memoryToken is an in-memory token that needs no HSM.
type memoryToken struct {
	keys   sync.Map // of cipher.Block, by label
	fault  error
	tasks  int
	longIV bool // as a Luna in FIPS mode
}

func (m *memoryToken) Do(_ context.Context, task pkcs11.Task) ([]byte, error) {
	m.tasks++
	switch key, ok := m.keys.Load(task.Label); {
	case m.fault != nil || task.Op == pkcs11.Check:
		return nil, m.fault
	case task.Op == pkcs11.Random:
		return bytes.Repeat([]byte{0xff}, task.Size), nil
	case task.Op == pkcs11.Make:
		block, err := aes.NewCipher(crypto.Random(32))
		m.keys.Store(task.Label, block)
		return nil, err
	case !ok:
		return nil, pkcs11.NoKey
	case task.Op == pkcs11.Encrypt:
		gcm := gcmOf(key, m.longIV)
		iv := crypto.Random(gcm.NonceSize())
		return gcm.Seal(iv, iv, task.Text, task.Data), nil
	default:
		gcm := gcmOf(key, task.LongIV)
		if text, err := gcm.Open(nil, task.Text[:gcm.NonceSize()], task.Text[gcm.NonceSize():], task.Data); err == nil {
			return text, nil
		}
		return nil, pkcs11.WrongKey
	}
}

func gcmOf(key any, longIV bool) cipher.AEAD {
	size := pkcs11.IVSize
	if longIV {
		size = pkcs11.LongIVSize
	}
	gcm, _ := cipher.NewGCMWithNonceSize(key.(cipher.Block), size)
	return gcm
}

func (m *memoryToken) Discard(label string) { m.keys.Delete(label) }

func (m *memoryToken) has(label string) bool {
	_, ok := m.keys.Load(label)
	return ok
}

const (
	firstCluster, secondCluster, theirCluster = "cluster-aaaaaaaaaaa", "cluster-bbbbbbbbbbb", "cluster-ccccccccccc"

	storePassword = "planted-password"
)

// hsmFixture is a connected store in an HSM.
type hsmFixture struct {
	custom
	token  memoryToken
	toMake obj // the body of CreateKey
}

func storeIn(cluster string) obj {
	return obj{"CustomKeyStoreName": cluster, "CloudHsmClusterId": cluster, "KeyStorePassword": storePassword, "TrustAnchorCertificate": "anchor"}
}

func newHSMFixture(t *testing.T, s *testkit.Solo) *hsmFixture {
	t.Helper()
	h := &hsmFixture{Solo: s}
	ours := kmsapi.Module{Account: testkit.Account, Password: storePassword, Token: &h.token}
	s.Modules = map[string]kmsapi.Module{firstCluster: ours, secondCluster: ours, theirCluster: {Account: testkit.OtherAccount}}
	s.Service = s.NewService()
	h.ref = s.Must(t, "CreateCustomKeyStore", storeIn(firstCluster))
	h.id, h.toMake = h.ref["CustomKeyStoreId"].(string), with(h.ref, obj{"Origin": "AWS_CLOUDHSM"})
	s.Must(t, "ConnectCustomKeyStore", h.ref)
	return h
}

func (h *hsmFixture) makeKey(t *testing.T) string {
	t.Helper()
	return h.Must(t, "CreateKey", h.toMake)["KeyMetadata"].(obj)["KeyId"].(string)
}

func (h *hsmFixture) failsToConnect(t *testing.T, code string) {
	t.Helper()
	h.Must(t, "ConnectCustomKeyStore", h.ref)
	if got := h.described(t); got["ConnectionState"] != "FAILED" || got["ConnectionErrorCode"] != code {
		t.Errorf("got %v, want %s", got, code)
	}
	h.Must(t, "DisconnectCustomKeyStore", h.ref)
}

func TestModuleStore(t *testing.T) {
	t.Parallel()
	h := newHSMFixture(t, testkit.Start(t))
	const update = "UpdateCustomKeyStore"
	h.Must(t, update, with(h.ref, obj{"NewCustomKeyStoreName": "b"}))
	wantJSON(t, h.described(t), `{"CustomKeyStoreId":"`+h.id+`","CustomKeyStoreName":"b","ConnectionState":"CONNECTED","CreationDate":1795521600.345,
		"CustomKeyStoreType":"AWS_CLOUDHSM","CloudHsmClusterId":"cluster-aaaaaaaaaaa","TrustAnchorCertificate":"anchor"}`)
	h.refuses(t, "CreateCustomKeyStore", storeIn(firstCluster), "CloudHsmClusterInUse")
	h.refuses(t, "CreateCustomKeyStore", storeIn(theirCluster), "CloudHsmClusterNotFound")
	h.Must(t, "CreateCustomKeyStore", storeIn(secondCluster))
	h.refuses(t, update, with(h.ref, obj{"NewCustomKeyStoreName": secondCluster}), "CustomKeyStoreNameInUse")
	h.refuses(t, update, with(h.ref, obj{"KeyStorePassword": storePassword}), "CustomKeyStoreInvalidState")
	h.refuses(t, update, with(h.ref, obj{"XksProxyUriPath": "/kms/xks/v1"}), "Validation")
	h.refuses(t, "CreateKey", h.keyBody("k"), "Validation")
	random := with(h.ref, obj{"NumberOfBytes": 3})
	wantJSON(t, h.Must(t, "GenerateRandom", random), `{"Plaintext":"////"}`)

	h.Must(t, "DisconnectCustomKeyStore", h.ref)
	before := h.token.tasks
	h.refuses(t, "GenerateRandom", random, "CustomKeyStoreInvalidState")
	h.refuses(t, "CreateKey", h.toMake, "CustomKeyStoreInvalidState")
	h.refuses(t, update, with(h.ref, obj{"CloudHsmClusterId": secondCluster}), "CloudHsmClusterNotRelated")
	h.refuses(t, update, with(h.ref, obj{"CloudHsmClusterId": theirCluster}), "CloudHsmClusterNotFound")
	h.Must(t, update, with(h.ref, obj{"CloudHsmClusterId": firstCluster, "KeyStorePassword": "planted-guess"}))
	h.failsToConnect(t, "INVALID_CREDENTIALS")
	if h.token.tasks != before || h.CountInAuditLog(t, "planted") != 0 {
		t.Error("the HSM was called, or a password was recorded")
	}
	h.Must(t, "DeleteCustomKeyStore", h.ref)
}

func TestHSMKey(t *testing.T) {
	t.Parallel()
	h := newHSMFixture(t, testkit.Start(t))
	id := h.makeKey(t)
	key := obj{"KeyId": id}
	m := h.Must(t, "DescribeKey", key)["KeyMetadata"].(obj)
	if m["Origin"] != "AWS_CLOUDHSM" || m["CloudHsmClusterId"] != firstCluster || m["CustomKeyStoreId"] != h.id || m["XksKeyConfiguration"] != nil {
		t.Errorf("got %v", m)
	}
	made := h.Must(t, "GenerateDataKey", with(key, obj{"KeySpec": "AES_256"}))
	blob := obj{"CiphertextBlob": h.Must(t, "ReEncrypt", obj{"CiphertextBlob": made["CiphertextBlob"], "DestinationKeyId": id})["CiphertextBlob"]}
	if h.Must(t, "Decrypt", blob)["Plaintext"] != made["Plaintext"] || h.CountInAuditLog(t, `"backingKeyId":"`+id) == 0 {
		t.Error("another plaintext, or no record of the HSM's key")
	}
	h.refuses(t, "Decrypt", with(blob, obj{"EncryptionContext": obj{"a": "b"}}), "InvalidCiphertext")
	raw, _ := base64.StdEncoding.DecodeString(blob["CiphertextBlob"].(string))
	const header = 83
	h.refuses(t, "Decrypt", obj{"CiphertextBlob": slices.Concat(raw[:header], []byte{1, 12, 'm'}, raw[header+2:])}, "InvalidCiphertext")
	for i := header; i < len(raw); i++ {
		changed := slices.Clone(raw)
		changed[i] ^= 1
		h.refuses(t, "Decrypt", obj{"CiphertextBlob": changed}, "InvalidCiphertext")
	}
	h.refuses(t, "EnableKeyRotation", key, "UnsupportedOperation")
	h.refuses(t, "GenerateDataKeyPair", with(key, obj{"KeyPairSpec": "ECC_NIST_P256"}), "UnsupportedOperation")
	h.token.Discard(id)
	h.refuses(t, "Decrypt", blob, "KMSInvalidState")
}

// Ciphertexts with both IV sizes decrypt, whichever size the HSM currently generates.
func TestHSMWithLongIVs(t *testing.T) {
	t.Parallel()
	h := newHSMFixture(t, testkit.Start(t))
	encrypt := obj{"KeyId": h.makeKey(t), "Plaintext": "AAEC"}
	short := h.Must(t, "Encrypt", encrypt)["CiphertextBlob"]
	h.token.longIV = true
	for _, blob := range []any{short, h.Must(t, "Encrypt", encrypt)["CiphertextBlob"]} {
		if got := h.Must(t, "Decrypt", obj{"CiphertextBlob": blob})["Plaintext"]; got != "AAEC" {
			t.Errorf("got %v", got)
		}
	}
}

func TestHSMFails(t *testing.T) {
	t.Parallel()
	h := newHSMFixture(t, testkit.Start(t))
	blob := obj{"CiphertextBlob": h.NewBlob(t, h.makeKey(t))}
	away := outcome{"KMSInvalidStateException", "KMS cannot communicate with your CloudHSM cluster"}
	for fault, code := range map[error]string{pkcs11.ErrLate: "NETWORK_ERRORS", pkcs11.WrongPIN: "USER_LOCKED_OUT", pkcs11.Locked: "USER_LOCKED_OUT",
		errors.New("unplugged"): "INSUFFICIENT_CLOUDHSM_HSMS"} {
		h.token.fault = fault
		wantOutcome(t, h.Call(t, testkit.Root, "Decrypt", blob), away)
		h.refuses(t, "CreateKey", h.toMake, "CloudHsmClusterInvalidConfiguration")
		h.refuses(t, "CreateCustomKeyStore", storeIn(secondCluster), "CloudHsmClusterNotActive")
		h.refuses(t, "GenerateRandom", with(h.ref, obj{"NumberOfBytes": 3}), "CustomKeyStoreInvalidState")
		h.Must(t, "DisconnectCustomKeyStore", h.ref)
		h.failsToConnect(t, code)
		h.token.fault = nil
		h.Must(t, "ConnectCustomKeyStore", h.ref)
		h.Must(t, "Decrypt", blob)
	}
	h.token.fault = pkcs11.DeviceError
	h.refuses(t, "Decrypt", blob, "KeyUnavailable")
	h.refuses(t, "CreateKey", h.toMake, "CloudHsmClusterInvalidConfiguration")
	h.token.fault = pkcs11.ErrOverloaded
	h.refuses(t, "Decrypt", blob, "Throttling")
	h.Modules[firstCluster] = h.Modules[theirCluster]
	wantOutcome(t, h.Call(t, testkit.Root, "Decrypt", blob), away)
	h.Must(t, "DisconnectCustomKeyStore", h.ref)
	h.failsToConnect(t, "CLUSTER_NOT_FOUND")
}

func TestHSMCreatesNoKeyBeyondTheQuota(t *testing.T) {
	t.Parallel()
	h := newHSMFixture(t, testkit.StartWith(t, &fsm.Config{KeysPerRegion: 1}))
	h.makeKey(t)
	before := h.token.tasks
	if h.refuses(t, "CreateKey", h.toMake, "LimitExceeded"); h.token.tasks != before {
		t.Error("the HSM was called")
	}
}

func TestHSMKeyOfAClosedAccountIsDestroyed(t *testing.T) {
	t.Parallel()
	s, token := testkit.Start(t), new(memoryToken)
	s.Modules = map[string]kmsapi.Module{theirCluster: {Account: testkit.OtherAccount, Password: storePassword, Token: token}}
	s.Service = s.NewService()
	store := s.MustAs(t, testkit.Other, "CreateCustomKeyStore", storeIn(theirCluster))
	s.MustAs(t, testkit.Other, "ConnectCustomKeyStore", store)
	id := s.MustAs(t, testkit.Other, "CreateKey", with(store, obj{"Origin": "AWS_CLOUDHSM"}))["KeyMetadata"].(obj)["KeyId"].(string)
	s.Apply(t, fsm.CloseAccount{ID: testkit.OtherAccount})
	if a := s.Admin(t, testkit.Root, "DeleteAccountKeys", `{"accountId":"`+testkit.OtherAccount+`"}`); a.Refusal != nil || !token.has(id) {
		t.Fatalf("got %v; the HSM has the key: %t", a.Refusal, token.has(id))
	}
	s.Advance(31 * 24 * time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	var led sync.WaitGroup
	defer led.Wait()
	defer cancel()
	led.Go(func() { s.Service.Lead(ctx, 0) })
	if !testkit.Eventually(func() bool { return !token.has(id) }) {
		t.Error("the HSM still has the key")
	}
}

// The HSM key is destroyed only after the deletion was applied, and only in a connected store.
func TestHSMKeyDeletion(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"applied", "lost", "disconnected"} {
		h := newHSMFixture(t, testkit.Start(t))
		id, other := h.makeKey(t), h.makeKey(t)
		h.Must(t, "ScheduleKeyDeletion", obj{"KeyId": id})
		if name == "disconnected" {
			h.Must(t, "DisconnectCustomKeyStore", h.ref)
		}
		var lost atomic.Bool
		if name == "lost" {
			h.Fault = func(fsm.Command) error { lost.Store(true); return awstypes.ErrOutcomeUnknown }
		}
		h.Advance(32 * 24 * time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		var led sync.WaitGroup
		led.Go(func() { h.Service.Lead(ctx, 0) })
		ended := testkit.Eventually(func() bool {
			return lost.Load() || !h.token.has(id) || name == "disconnected" && len(h.Events(t, "DeleteKey")) > 0
		})
		cancel()
		led.Wait()
		if !ended || h.token.has(id) != (name != "applied") || !h.token.has(other) {
			t.Errorf("%s: ended %t; the HSM has the key: %t, the other one: %t", name, ended, h.token.has(id), h.token.has(other))
		}
	}
}

func TestRehearsalChangesNothingInHSM(t *testing.T) {
	t.Parallel()
	h := newHSMFixture(t, testkit.Start(t))
	inherited := h.makeKey(t)
	h.RestoreAsRehearsal(t)
	h.Apply(t, fsm.ResumeDue{})
	if _, refusal := h.Do(t, testkit.Root, "CreateKey", h.toMake); refusal == nil || refusal.Code != awstypes.CodeUnsupportedOperation {
		t.Errorf("CreateKey: %v", refusal)
	}
	h.NewBlob(t, inherited)
	h.Must(t, "ScheduleKeyDeletion", obj{"KeyId": inherited})
	h.Advance(32 * 24 * time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	var led sync.WaitGroup
	led.Go(func() { h.Service.Lead(ctx, 0) })
	ended := testkit.Eventually(func() bool { return len(h.Events(t, "DeleteKey")) == 1 })
	cancel()
	led.Wait()
	if !ended || !h.token.has(inherited) {
		t.Errorf("ended %t; the HSM has the key: %t", ended, h.token.has(inherited))
	}
}

// A restored cluster destroys only the keys that it has made itself. The cluster that the backup is
// of may still use the others.
func TestRestoredClusterKeepsHSMKeys(t *testing.T) {
	t.Parallel()
	h := newHSMFixture(t, testkit.Start(t))
	inherited := h.makeKey(t)
	h.RestoreFromBackup(t)
	h.Apply(t, fsm.ResumeDue{})
	own := h.makeKey(t)
	h.Must(t, "ScheduleKeyDeletion", obj{"KeyId": inherited, "PendingWindowInDays": 7})
	h.Must(t, "ScheduleKeyDeletion", obj{"KeyId": own})
	h.Advance(32 * 24 * time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	var led sync.WaitGroup
	led.Go(func() { h.Service.Lead(ctx, 0) })
	ended := testkit.Eventually(func() bool { return len(h.Events(t, "DeleteKey")) == 2 && !h.token.has(own) })
	cancel()
	led.Wait()
	if !ended || !h.token.has(inherited) {
		t.Errorf("ended %t; the HSM has the key out of the backup: %t", ended, h.token.has(inherited))
	}
}

func TestHSMKeyStaysWhileASiteIsUnreachable(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s.MayBeTakenOver = func() bool { cancel(); return true }
	h := newHSMFixture(t, s)
	key := h.makeKey(t)
	h.Must(t, "ScheduleKeyDeletion", obj{"KeyId": key})
	h.Advance(32 * 24 * time.Hour)
	h.Service.Lead(ctx, 0)
	if h.Machine.Snapshot().Keys() != 0 || !h.token.has(key) {
		t.Error("want the KMS key deleted, and its HSM key kept")
	}
}
