package luks

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// failAt makes a step fail, counted from 0. A crash also fails all later steps, so that nothing is
// undone. The result reports whether the step was reached.
func (f *fake) failAt(step int, crash bool) *bool {
	reached := new(bool)
	f.fault = func() error {
		step--
		if step == -1 || step < 0 && crash {
			*reached = true
			return errInjected
		}
		return nil
	}
	return reached
}

// everyFailure calls test with a function that arms a failure, for every step that test reaches.
func everyFailure(t *testing.T, test func(t *testing.T, arm func(*fake))) {
	for _, crash := range []bool{false, true} {
		steps := 0
		for reached := new(true); *reached; steps++ {
			test(t, func(f *fake) { reached = f.failAt(steps, crash) })
		}
		if steps < 8 {
			t.Fatalf("only %d steps were tested", steps)
		}
	}
}

func TestInterruptedEnroll(t *testing.T) {
	t.Parallel()
	everyFailure(t, func(t *testing.T, arm func(*fake)) {
		f := newFake()
		arm(f)
		_, _ = f.volume(recovery).Enroll(t.Context(), keyA)
		f.fault = nil

		// The owner's new passphrase may get the slot that the interrupted run had planned to use.
		added := 1
		for f.slots[added].passphrase != "" {
			added++
		}
		f.slots[added] = fakeSlot{passphrase: "added", iterations: 1000}
		_, err := f.volume(recovery).Enroll(t.Context(), keyA)
		must(t, err)
		f.expect(t, 3, 1)
		f.key(t)
		if f.slots[added].passphrase != "added" {
			t.Fatal("the owner's new passphrase was removed")
		}
	})
}

// TestInterruptedRekey uses a volume that only KMS opens, and interrupts the second run as well.
func TestInterruptedRekey(t *testing.T) {
	t.Parallel()
	everyFailure(t, func(t *testing.T, arm func(*fake)) {
		f := enrolled(t)
		delete(f.slots, 0)
		old := f.key(t)
		for range 2 {
			arm(f)
			_, _ = f.volume("").Rekey(t.Context(), keyB)
			f.fault = nil
			f.key(t)
		}
		_, err := f.volume("").Rekey(t.Context(), keyB)
		must(t, err)
		f.refusals[keyA] = errInjected
		if len(f.slots) != 1 || len(f.tokens) != 1 || f.key(t) == old {
			t.Fatalf("slots %v, tokens %v", f.slots, f.tokens)
		}
	})
}

func TestInterruptedRemove(t *testing.T) {
	t.Parallel()
	everyFailure(t, func(t *testing.T, arm func(*fake)) {
		f := enrolled(t)
		arm(f)
		_, _ = f.volume(recovery).Remove(t.Context())
		f.fault = nil
		_, err := f.volume(recovery).Remove(t.Context())
		must(t, err)
		f.expect(t, 1, 0)
	})
}

func TestEnrollNeedsDecrypt(t *testing.T) {
	t.Parallel()
	f := newFake()
	f.refusals[keyA] = errInjected
	_, err := f.volume(recovery).Enroll(t.Context(), keyA)
	wantError(t, err, "injected")
	f.expect(t, 1, 0)
}

func TestFailedCheckKeepsOldEnrollment(t *testing.T) {
	t.Parallel()
	f := enrolled(t)
	old := f.key(t)
	v := f.volume("")
	v.Check = func(_ context.Context, key []byte) error {
		if f.key(t) != string(key) {
			t.Error("the unlock service would not return the new key")
		}
		return errInjected
	}
	_, err := v.Rekey(t.Context(), keyB)
	wantError(t, err, "was not kept")
	f.expect(t, 2, 1)
	if f.key(t) != old {
		t.Error("the key changed")
	}
	_, err = v.Enroll(t.Context(), keyA)
	wantError(t, err, "injected")
}

func TestEnrollTwice(t *testing.T) {
	t.Parallel()
	f := enrolled(t)
	before := string(f.metadata())
	if result, err := f.volume("").Enroll(t.Context(), keyA); err != nil || result != (Result{testUUID, keyA, 1, true}) {
		t.Errorf("got %+v, %v", result, err)
	}
	_, err := f.volume(recovery).Enroll(t.Context(), keyB)
	wantError(t, err, "already enrolled under "+keyA)
	if string(f.metadata()) != before {
		t.Error("the header changed")
	}
}

func TestRekeyWithoutOldKey(t *testing.T) {
	t.Parallel()
	f := enrolled(t)
	f.refusals[keyA] = &kmsclient.Error{Cause: kmsclient.Unavailable}
	if _, err := f.volume(recovery).Rekey(t.Context(), keyB); kmsclient.CauseOf(err) != kmsclient.Unavailable {
		t.Fatalf("got %v, want no change while KMS is unavailable", err)
	}
	f.refusals[keyA] = &kmsclient.Error{Cause: kmsclient.KeyDisabled}
	_, err := f.volume("wrong").Rekey(t.Context(), keyB)
	wantError(t, err, "not a recovery passphrase")
	_, err = f.volume(recovery).Rekey(t.Context(), keyB)
	must(t, err)
	f.expect(t, 2, 1)
	f.key(t)
}

func TestRemoveKeepsLastWayIn(t *testing.T) {
	t.Parallel()
	f := enrolled(t)
	f.slots[2] = fakeSlot{passphrase: "unbound", unbound: true}
	for _, passphrase := range []string{"wrong", "unbound", f.key(t)} {
		_, err := f.volume(passphrase).Remove(t.Context())
		wantError(t, err, "not a recovery passphrase")
	}
	delete(f.slots, 0)
	_, err := f.volume(recovery).Remove(t.Context())
	wantError(t, err, "no recovery passphrase")
	f.key(t)
}

func TestFullHeader(t *testing.T) {
	t.Parallel()
	slots, tokens := enrolled(t), newFake()
	for id := range maxIDs {
		if id > 1 {
			slots.slots[id] = fakeSlot{passphrase: "other"}
		}
		tokens.tokens[id] = map[string]any{"type": "systemd-tpm2"}
	}
	_, err := slots.volume("").Rekey(t.Context(), "")
	wantError(t, err, "all key slots are in use")
	slots.key(t)
	_, err = tokens.volume(recovery).Enroll(t.Context(), keyA)
	wantError(t, err, "all tokens are in use")
	tokens.expect(t, 1, maxIDs)
}

func TestForgedTokens(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change map[string]any
		want   string
	}{
		"recovery slot":            {map[string]any{"keyslots": []string{"0"}, "iterations": 1000}, "does not open key slot 0"},
		"recovery slot, unclaimed": {map[string]any{"keyslots": []string{}, "iterations": 1000}, "not enrolled"},
		"host in the Region":       {map[string]any{"key_arn": "arn:aws:kms:example.com/:123456789012:key/a"}, "no valid key ARN"},
		"alias":                    {map[string]any{"key_arn": "alias/a"}, "no valid key ARN"},
		"long ciphertext":          {map[string]any{"ciphertext": strings.Repeat("AAAA", maxCiphertext)}, "too long"},
		"wrong type":               {map[string]any{"generation": "1"}, "malformed"},
		"other key":                {map[string]any{"key_arn": keyB}, "invalid ciphertext"},
	} {
		t.Run(name, func(t *testing.T) {
			f := enrolled(t)
			maps.Copy(f.tokens[0], test.change)
			_, err := f.volume("").Key(t.Context())
			wantError(t, err, test.want)
			_, err = f.volume(recovery).Rekey(t.Context(), keyB)
			must(t, err)
			f.key(t)
			_, err = f.volume(recovery).Remove(t.Context())
			must(t, err)
			f.expect(t, len(f.slots), 0)
		})
	}
}

func TestForgedTokenCannotChooseTheNewKey(t *testing.T) {
	t.Parallel()
	f := enrolled(t)
	f.tokens[1] = maps.Clone(f.tokens[0])
	maps.Copy(f.tokens[1], map[string]any{"key_arn": keyB, "generation": 2})
	_, err := f.volume(recovery).Rekey(t.Context(), "")
	wantError(t, err, "Name the KMS key with --key")
	f.expect(t, 2, 2)
}

func TestNullCipherGetsNoKey(t *testing.T) {
	t.Parallel()
	f := enrolled(t)
	for _, change := range [][2]string{
		{`{"digests"`, `{"segments":{"0":{"encryption":"cipher_null-ecb"}},"digests"`},
		{`{"kdf"`, `{"area":{"encryption":"cipher_null-ecb"},"kdf"`},
	} {
		h, err := parseHeader(testUUID, []byte(strings.Replace(string(f.metadata()), change[0], change[1], 1)))
		must(t, err)
		_, _, err = f.volume("").unlockAny(t.Context(), h)
		wantError(t, err, "null cipher")
	}
}

func TestDuplicateTokenKeepsSlot(t *testing.T) {
	t.Parallel()
	f := enrolled(t)
	f.tokens[5] = maps.Clone(f.tokens[0])
	_, err := f.volume("").Enroll(t.Context(), keyA)
	must(t, err)
	f.expect(t, 2, 1)
	f.key(t)
}

func TestNotEnrolled(t *testing.T) {
	t.Parallel()
	v := newFake().volume(recovery)
	_, keyErr := v.Key(t.Context())
	_, rekeyErr := v.Rekey(t.Context(), keyA)
	removed, removeErr := v.Remove(t.Context())
	if !errors.Is(keyErr, errNotEnrolled) || !errors.Is(rekeyErr, errNotEnrolled) || removed || removeErr != nil {
		t.Errorf("got %v, %v, %v, %v", keyErr, rekeyErr, removed, removeErr)
	}
}

func FuzzHeader(f *testing.F) {
	seed := newFake()
	if _, err := seed.volume(recovery).Enroll(f.Context(), keyA); err != nil {
		f.Fatal(err)
	}
	f.Add(seed.metadata())
	f.Fuzz(func(t *testing.T, metadata []byte) {
		h, err := parseHeader(testUUID, metadata)
		if err != nil {
			return
		}
		for _, e := range h.enrollments {
			if n := h.slots[e.slot].KDF.Iterations; e.ownsSlot && (n < minIterations || n > maxIterations) {
				t.Errorf("token %d owns a slot with %d iterations", e.id, n)
			}
		}
		if e, err := h.plan(wrappedKey{}); err == nil {
			if _, used := h.slots[e.slot]; used {
				t.Errorf("slot %d is in use", e.slot)
			}
		}
	})
}
