package luks

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

const (
	testUUID = "6f1c0b7e-52d4-4a39-9c1e-0d8a7b3e5f21"
	keyA     = "arn:aws:kms:us-east-1:123456789012:key/a"
	keyB     = "arn:aws:kms:us-east-1:123456789012:key/b"
	recovery = "recovery passphrase"
)

var errInjected = errors.New("injected failure")

type fakeSlot struct {
	passphrase string
	iterations int
	unbound    bool
}

// A fake is a LUKS2 header and a KMS in memory, whose calls can fail. test/disks uses the real ones.
type fake struct {
	slots  map[int]fakeSlot
	tokens map[int]map[string]any

	refusals map[string]error // of Decrypt, by key
	// fault, if set, is called before and after the effect of each call.
	fault func() error
}

func newFake() *fake {
	return &fake{slots: map[int]fakeSlot{0: {passphrase: recovery, iterations: 1000}}, tokens: map[int]map[string]any{}, refusals: map[string]error{}}
}

// volume returns a Volume whose user enters the passphrase.
func (f *fake) volume(passphrase string) *Volume {
	return &Volume{device: f, kms: f, Passphrase: func(context.Context) ([][]byte, error) { return [][]byte{[]byte(passphrase)}, nil }}
}

func enrolled(t *testing.T) *fake {
	t.Helper()
	f := newFake()
	_, err := f.volume(recovery).Enroll(t.Context(), keyA)
	must(t, err)
	return f
}

func (f *fake) step() error {
	if f.fault == nil {
		return nil
	}
	return f.fault()
}

func (f *fake) apply(effect func()) error {
	if err := f.step(); err != nil {
		return err
	}
	effect()
	return f.step()
}

func (f *fake) lock() (func(), error) { return func() {}, f.step() }

func (f *fake) metadata() []byte {
	slots, bound := map[int]any{}, []string{}
	for _, id := range slices.Sorted(maps.Keys(f.slots)) {
		slots[id] = map[string]any{"kdf": map[string]any{"type": "pbkdf2", "iterations": f.slots[id].iterations}}
		if !f.slots[id].unbound {
			bound = append(bound, strconv.Itoa(id))
		}
	}
	digests := map[int]any{0: map[string]any{"keyslots": bound, "segments": []string{"0"}}}
	text, _ := json.Marshal(map[string]any{"keyslots": slots, "tokens": f.tokens, "digests": digests})
	return text
}

func (f *fake) header(context.Context) (*header, error) {
	if err := f.step(); err != nil {
		return nil, err
	}
	return parseHeader(testUUID, f.metadata())
}

func (f *fake) opens(_ context.Context, slot int, passphrase []byte) (bool, error) {
	return f.slots[slot].passphrase == string(passphrase), f.step()
}

func (f *fake) addSlot(_ context.Context, slot, iterations int, passphrase []byte, authority credential) error {
	if _, used := f.slots[slot]; used || f.slots[authority.slot].passphrase != string(authority.passphrase) {
		return errors.New("the slot is in use, or the passphrase is wrong")
	}
	return f.apply(func() { f.slots[slot] = fakeSlot{passphrase: string(passphrase), iterations: iterations} })
}

func (f *fake) preferSlot(context.Context, int) error { return f.step() }

// removeSlot wipes the key material before it updates the metadata, as cryptsetup does.
func (f *fake) removeSlot(_ context.Context, slot int) error {
	if err := f.apply(func() { f.slots[slot] = fakeSlot{passphrase: "wiped", iterations: f.slots[slot].iterations} }); err != nil {
		return err
	}
	delete(f.slots, slot)
	for _, token := range f.tokens {
		if fmt.Sprint(token["keyslots"]) == fmt.Sprint([]int{slot}) {
			token["keyslots"] = []string{}
		}
	}
	return f.step()
}

func (f *fake) putToken(_ context.Context, id int, text []byte) error {
	var token map[string]any
	if err := json.Unmarshal(text, &token); err != nil {
		return err
	}
	return f.apply(func() { f.tokens[id] = token })
}

func (f *fake) removeToken(_ context.Context, id int) error {
	return f.apply(func() { delete(f.tokens, id) })
}

func (f *fake) GenerateDataKey(_ context.Context, key string, size int, context map[string]string) (kmsclient.DataKey, error) {
	plaintext := make([]byte, size)
	rand.Read(plaintext)
	return kmsclient.DataKey{Plaintext: plaintext, Ciphertext: append(fmt.Append(nil, key, context), plaintext...), KeyARN: key}, f.step()
}

func (f *fake) Decrypt(_ context.Context, key string, ciphertext []byte, context map[string]string) (kmsclient.DataKey, error) {
	if err := errors.Join(f.step(), f.refusals[key]); err != nil {
		return kmsclient.DataKey{}, err
	}
	plaintext, ok := bytes.CutPrefix(ciphertext, fmt.Append(nil, key, context))
	if !ok {
		return kmsclient.DataKey{}, errors.New("invalid ciphertext")
	}
	return kmsclient.DataKey{Plaintext: bytes.Clone(plaintext)}, nil
}

// expect checks the numbers of slots and tokens, and that the recovery passphrase is intact.
func (f *fake) expect(t *testing.T, slots, tokens int) {
	t.Helper()
	if len(f.slots) != slots || len(f.tokens) != tokens || f.slots[0].passphrase != recovery {
		t.Fatalf("want %d slots, %d tokens and the recovery passphrase, got %v and %v", slots, tokens, f.slots, f.tokens)
	}
}

func (f *fake) key(t *testing.T) string {
	t.Helper()
	key, err := f.volume("").Key(t.Context())
	must(t, err)
	return string(key)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}
