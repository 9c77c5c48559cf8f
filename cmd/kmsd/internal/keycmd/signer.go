package keycmd

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const createSigningKey = "Create one: kmsd key create NAME --type signing"

// A callSender sends calls like a kmsclient.Client.
type callSender interface {
	Call(ctx context.Context, action string, in input, out any) error
}

// A signer is a crypto.Signer whose private key stays in KMS.
type signer struct {
	ctx    context.Context
	client callSender
	arn    string
	public crypto.PublicKey
}

func newSigner(ctx context.Context, client *kmsclient.Client, name string) (*signer, error) {
	key, err := fetchPublicKey(ctx, client, name)
	if err != nil {
		return nil, err
	}
	public, _ := x509.ParsePKIXPublicKey(key.PublicKey) // it fails for secp256k1
	switch public.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
		if key.KeyUsage == awstypes.SignVerify {
			return &signer{ctx, client, key.KeyId, public}, nil
		}
	}
	return nil, fmt.Errorf("%q is %s for %s, which this command cannot use\n%s",
		name, key.KeySpec, key.KeyUsage, createSigningKey)
}

// Public implements crypto.Signer.
func (s *signer) Public() crypto.PublicKey { return s.public }

// id returns the key's ID, which all replicas of a multi-Region key share.
func (s *signer) id() string { return path.Base(s.arn) }

// Sign implements crypto.Signer. It refuses options that KMS cannot honor.
func (s *signer) Sign(_ io.Reader, data []byte, opts crypto.SignerOpts) ([]byte, error) {
	m, err := messageFor(s.public, data, opts)
	if err != nil {
		return nil, err
	}
	return m.sign(s.ctx, s.client, s.arn)
}

func messageFor(public crypto.PublicKey, data []byte, opts crypto.SignerOpts) (message, error) {
	hash, scheme := opts.HashFunc(), "ECDSA"
	switch public.(type) {
	case ed25519.PublicKey:
		if o, ok := opts.(*ed25519.Options); hash != 0 || ok && o.Context != "" {
			return message{}, errors.New("an Ed25519 key signs only whole messages, without a context")
		}
		if len(data) > maxRawMessage {
			return message{}, fmt.Errorf("an Ed25519 key signs at most 4,096 bytes, and this has %d: use a P-256 key", len(data))
		}
		return message{awstypes.Ed25519SHA512, awstypes.MessageRaw, data}, nil
	case *rsa.PublicKey:
		scheme = "RSASSA_PKCS1_V1_5"
	}
	if hash != crypto.SHA256 && hash != crypto.SHA384 && hash != crypto.SHA512 {
		return message{}, fmt.Errorf("KMS signs with SHA-256, SHA-384 and SHA-512, and not with %v", hash)
	}
	if pss, ok := opts.(*rsa.PSSOptions); ok {
		if pss.SaltLength != rsa.PSSSaltLengthEqualsHash && pss.SaltLength != hash.Size() {
			return message{}, errors.New("with PSS, KMS always uses a salt as long as the digest")
		}
		scheme = "RSASSA_PSS"
	}
	return message{awstypes.SigningAlgorithm(fmt.Sprint(scheme, "_SHA_", 8*hash.Size())), awstypes.MessageDigest, data}, nil
}

func (m message) sign(ctx context.Context, client callSender, arn string) ([]byte, error) {
	var out struct{ Signature []byte }
	err := client.Call(ctx, "kms:Sign", input{"KeyId": arn, "SigningAlgorithm": m.algorithm, "MessageType": m.kind, "Message": m.data}, &out)
	return out.Signature, err
}
