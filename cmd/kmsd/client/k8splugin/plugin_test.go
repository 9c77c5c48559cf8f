package k8splugin_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	kmsv2 "k8s.io/kms/apis/v2"

	"github.com/kmsd/kmsd/cmd/kmsd/client/k8splugin"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

const (
	firstKey  = "arn:aws:kms:us-east-1:111122223333:key/first"
	secondKey = "arn:aws:kms:us-east-1:111122223333:key/second"
)

// fakeKMS has one alias. Its ciphertexts list the key, the material, the context and the plaintext.
type fakeKMS struct {
	mu               sync.Mutex
	target, material string
	decryptError     error
}

func (k *fakeKMS) set(target, material string, decryptError error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.target, k.material, k.decryptError = target, material, decryptError
}

func (k *fakeKMS) Encrypt(_ context.Context, _ string, plaintext []byte, ec map[string]string) (kmsclient.DataKey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	ciphertext := strings.Join([]string{k.target, k.material, ec["kmsd:purpose"], string(plaintext)}, "|")
	return kmsclient.DataKey{Ciphertext: []byte(ciphertext), KeyARN: k.target}, nil
}

func (k *fakeKMS) Decrypt(_ context.Context, key string, ciphertext []byte, ec map[string]string) (kmsclient.DataKey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	parts := strings.Split(string(ciphertext), "|")
	if parts[0] != key || parts[2] != ec["kmsd:purpose"] {
		return kmsclient.DataKey{}, errors.New("invalid ciphertext")
	}
	return kmsclient.DataKey{Plaintext: []byte(parts[3]), KeyARN: key, MaterialID: parts[1]}, k.decryptError
}

func socketPath(t *testing.T) string { return filepath.Join(testhost.SocketDir(t), "kms.sock") }

func startPlugin(t *testing.T) (*fakeKMS, kmsv2.KeyManagementServiceClient) {
	t.Helper()
	kms, path := &fakeKMS{target: firstKey, material: "m1"}, socketPath(t)
	l, err := ownersocket.Listen(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	done := make(chan error)
	go func() {
		done <- k8splugin.Serve(t.Context(), l, kms, "alias/k8s", slog.New(slog.NewTextHandler(&log, nil)))
	}()
	conn, err := grpc.NewClient("unix://"+path, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(conn.Close(), <-done); err != nil || strings.Contains(log.String(), "the seed") {
			t.Errorf("the plugin stopped with %v, and logged:\n%s", err, &log)
		}
	})
	return kms, kmsv2.NewKeyManagementServiceClient(conn)
}

func TestKeyIDFollowsTheKey(t *testing.T) {
	t.Parallel()
	kms, plugin := startPlugin(t)
	stored := map[string][]byte{}
	for _, state := range [][2]string{{firstKey, "m1"}, {firstKey, "m2"}, {secondKey, ""}} {
		kms.set(state[0], state[1], nil)
		status, err := plugin.Status(t.Context(), &kmsv2.StatusRequest{})
		if err != nil || status.Healthz != "ok" || status.Version != "v2" || stored[status.KeyId] != nil {
			t.Fatalf("%v: got %v, %v, want a new key ID", state, status, err)
		}
		encrypted, err := plugin.Encrypt(t.Context(), &kmsv2.EncryptRequest{Plaintext: []byte("the seed")})
		if err != nil || encrypted.KeyId != status.KeyId {
			t.Fatalf("got %v, %v, want the key ID %s", encrypted, err, status.KeyId)
		}
		stored[encrypted.KeyId] = encrypted.Ciphertext
	}
	// What an earlier version stored must stay readable.
	stored[firstKey+"#m0"] = []byte(firstKey + "|m0|kubernetes|the seed")
	for keyID, ciphertext := range stored {
		got, err := plugin.Decrypt(t.Context(), &kmsv2.DecryptRequest{KeyId: keyID, Ciphertext: ciphertext})
		if err != nil || string(got.Plaintext) != "the seed" {
			t.Errorf("%s: got %v, %v", keyID, got, err)
		}
	}
}

func TestNothingIsEncryptedThatCannotBeDecrypted(t *testing.T) {
	t.Parallel()
	kms, plugin := startPlugin(t)
	kms.set(firstKey, "m1", errors.New("no permission\nnext step"))
	status, err := plugin.Status(t.Context(), &kmsv2.StatusRequest{})
	if err != nil || status.Healthz != "no permission. next step" || status.KeyId != "" {
		t.Errorf("got %v, %v, want the cause and no key ID", status, err)
	}
	if got, err := plugin.Encrypt(t.Context(), &kmsv2.EncryptRequest{Plaintext: []byte("the seed")}); err == nil {
		t.Errorf("got %v", got)
	}
}

func TestForeignDataIsRefused(t *testing.T) {
	t.Parallel()
	_, plugin := startPlugin(t)
	for want, in := range map[string]*kmsv2.DecryptRequest{
		"another plugin":     {KeyId: firstKey, Ciphertext: []byte(firstKey + "|m1|kubernetes|x")},
		"invalid ciphertext": {KeyId: firstKey + "#m1", Ciphertext: []byte(firstKey + "|m1||a file's data key")},
		"larger than max":    {KeyId: firstKey + "#m1", Ciphertext: make([]byte, 1<<20)},
	} {
		if _, err := plugin.Decrypt(t.Context(), in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
