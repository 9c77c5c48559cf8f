// Package k8splugin is a KMS v2 plugin for the Kubernetes API server. The API server encrypts its
// secrets with a seed of its own, and calls the plugin only to encrypt and decrypt that seed.
//
// Trust: anyone who can open the socket can decrypt the seeds, and with them a copy of etcd. The
// plugin's encryption context keeps them from decrypting anything else under the same key.
package k8splugin

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	kmsv2 "k8s.io/kms/apis/v2"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// KMS is the part of kmsclient.Client that the plugin uses.
type KMS interface {
	Encrypt(ctx context.Context, key string, plaintext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error)
	Decrypt(ctx context.Context, key string, ciphertext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error)
}

// encryptionContext is part of the stored format: seeds in etcd decrypt only with it.
var encryptionContext = map[string]string{"kmsd:purpose": "kubernetes"}

const (
	// materialSeparator joins a key's ARN and its material ID into a key ID, which etcd stores.
	materialSeparator = "#"
	// maxRequest is above Kubernetes's limits: 1 KB each for a ciphertext and a key ID, and 32 KB for
	// annotations.
	maxRequest = 64 << 10
)

type plugin struct {
	kmsv2.UnimplementedKeyManagementServiceServer
	kms KMS
	key string
	log *slog.Logger

	mu     sync.Mutex
	logged string // guarded by mu; the last key ID or failure that Status logged
}

// Serve answers the API server on l until ctx is done. It encrypts under key, which is a key ID, an
// alias or an ARN, and decrypts under the key that each ciphertext was made with.
func Serve(ctx context.Context, l net.Listener, kms KMS, key string, log *slog.Logger) error {
	p := &plugin{kms: kms, key: key, log: log}
	server := grpc.NewServer(grpc.MaxRecvMsgSize(maxRequest))
	kmsv2.RegisterKeyManagementServiceServer(server, p)
	defer context.AfterFunc(ctx, server.GracefulStop)()

	var check sync.WaitGroup
	defer check.Wait()
	check.Go(func() { _, _ = p.Status(ctx, nil) }) // logs a wrong setting before the API server asks
	if err := server.Serve(l); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// Status reports the current key ID after a test of both directions. A failure has no key ID, because
// the API server keeps writing with its seed for as long as it sees that seed's key ID.
func (p *plugin) Status(ctx context.Context, _ *kmsv2.StatusRequest) (*kmsv2.StatusResponse, error) {
	_, keyID, err := p.encrypt(ctx, []byte("health check"))
	if err != nil {
		if p.changed(err.Error()) && !errors.Is(err, context.Canceled) {
			p.log.Error("the key cannot be used", "error", err)
		}
		return &kmsv2.StatusResponse{Version: "v2", Healthz: oneLine(err)}, nil
	}
	if p.changed(keyID) {
		p.log.Info("the key is ready", "key_id", keyID)
	}
	return &kmsv2.StatusResponse{Version: "v2", Healthz: "ok", KeyId: keyID}, nil
}

// changed reports whether state differs from the previous one.
func (p *plugin) changed(state string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous := p.logged
	p.logged = state
	return state != previous
}

// Encrypt encrypts a new seed.
func (p *plugin) Encrypt(ctx context.Context, in *kmsv2.EncryptRequest) (*kmsv2.EncryptResponse, error) {
	defer clear(in.Plaintext)
	ciphertext, keyID, err := p.encrypt(ctx, in.Plaintext)
	if err != nil {
		return nil, p.fail("Encrypt", in.Uid, err)
	}
	return &kmsv2.EncryptResponse{Ciphertext: ciphertext, KeyId: keyID}, nil
}

// encrypt also decrypts the result. That proves that the secrets will be readable, and it is the only
// way to learn which key material KMS used.
func (p *plugin) encrypt(ctx context.Context, plaintext []byte) (ciphertext []byte, keyID string, err error) {
	encrypted, err := p.kms.Encrypt(ctx, p.key, plaintext, encryptionContext)
	if err != nil {
		return nil, "", err
	}
	decrypted, err := p.kms.Decrypt(ctx, encrypted.KeyARN, encrypted.Ciphertext, encryptionContext)
	if err != nil {
		return nil, "", err
	}
	clear(decrypted.Plaintext)
	return encrypted.Ciphertext, encrypted.KeyARN + materialSeparator + decrypted.MaterialID, nil
}

// Decrypt decrypts a seed from etcd.
func (p *plugin) Decrypt(ctx context.Context, in *kmsv2.DecryptRequest) (*kmsv2.DecryptResponse, error) {
	key, _, ours := strings.Cut(in.KeyId, materialSeparator)
	if !ours || !strings.HasPrefix(key, "arn:") {
		return nil, p.fail("Decrypt", in.Uid, errors.New("another plugin encrypted this data: keep that plugin in the encryption configuration, under its old name"))
	}
	decrypted, err := p.kms.Decrypt(ctx, key, in.Ciphertext, encryptionContext)
	if err != nil {
		return nil, p.fail("Decrypt", in.Uid, err)
	}
	return &kmsv2.DecryptResponse{Plaintext: decrypted.Plaintext}, nil
}

// fail logs a failed request with the ID that the API server's log shows for it.
func (p *plugin) fail(operation, uid string, err error) error {
	p.log.Error("request failed", "operation", operation, "uid", uid, "error", err)
	code := codes.FailedPrecondition
	if kmsclient.CauseOf(err) == kmsclient.Unavailable {
		code = codes.Unavailable
	}
	return status.Error(code, oneLine(err))
}

// oneLine fits an error into a log line of the API server. gRPC accepts only valid UTF-8.
func oneLine(err error) string {
	return strings.ToValidUTF8(strings.ReplaceAll(err.Error(), "\n", ". "), "?")
}
